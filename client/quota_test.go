package client_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

func TestARememberedDenialIsOnlyForItsQuota(t *testing.T) {
	for name, ask := range map[string]func(*testing.T, *client.Client, string) (cached bool){
		"Check": func(t *testing.T, c *client.Client, quota string) bool {
			d, _ := c.Check(t.Context(), client.CheckRequest{Key: "k", Quota: quota})
			return d.Cached
		},
		"CheckAll": func(t *testing.T, c *client.Client, quota string) bool {
			all, _ := c.CheckAll(t.Context(), client.CheckRequest{Key: "other"}, client.CheckRequest{Key: "k", Quota: quota})
			return len(all.Each) == 2 && all.Each[1].Cached
		},
		"Acquire": func(t *testing.T, c *client.Client, quota string) bool {
			g, _ := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", Quota: quota, RequestCost: client.Cost(1)})
			return g.Decision.Cached
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				limiter.Wait = time.Hour
				c := newClient(t, limiter, failOpen)
				exhaust(t, c, "k")
				if ask(t, c, "requests=5") || !ask(t, c, "requests=5") || ask(t, c, "requests=6") {
					t.Error("a denial must be repeated for the same quota, and for no other")
				}
				setOutage(limiter, unavailable)
				pass(time.Minute)
				if !ask(t, c, "requests=6") || ask(t, c, "requests=7") {
					t.Error("in an outage, a denial must hold for the same quota, and for no other")
				}
			})
		})
	}
}
