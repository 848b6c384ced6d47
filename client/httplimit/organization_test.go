package httplimit_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

var acme = client.CheckRequest{Key: "acme", Tier: "@organization"}

// withAlso returns a Config whose runs reserve 100 tokens, also of these further keys.
func withAlso(also ...client.CheckRequest) httplimit.Config {
	cfg := config()
	cfg.Meters = func(*http.Request) client.Meters { return client.Meter("tokens", 100) }
	cfg.Also = func(*http.Request) []client.CheckRequest { return also }
	return cfg
}

func TestAWorkerGetsTheOrganizationsLease(t *testing.T) {
	for name, otherProcess := range map[string]bool{"Attach": true, "TakeLease": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := clienttest.New(t)
				l.LimitRuns("acme", 1)
				var lease *client.Lease
				h := limited(t, l.Client(), withAlso(client.CheckRequest{Key: "route"}, acme), func(w http.ResponseWriter, r *http.Request) {
					if otherProcess {
						lease = l.Client().Attach(httplimit.LeaseFromContext(r.Context()).ID(), 0)
						w.WriteHeader(http.StatusAccepted)
					} else {
						lease = httplimit.TakeLease(r.Context())
					}
				})
				serve(h, request("POST"))
				time.Sleep(2 * client.DefaultTTL)
				message := wantError(t, serve(h, request("POST")), 429, contract.RateLimitExceeded)
				if want := "The organization of this API key has as many concurrent runs as its tier allows. Please wait until one of them has finished."; message != want {
					t.Errorf("message %q", message)
				}
				if err := lease.SettleMeters(t.Context(), nil, client.Meter("tokens", 9000)); err != nil {
					t.Fatal(err)
				}
				for key, want := range map[string]uint32{apiKey: 9000, "acme": 9000, "route": 100} {
					if got := l.MeterUsed(key, "tokens"); got != want || len(l.Runs(key)) > 0 {
						t.Errorf("%s has %d tokens and the runs %v, want %d and none", key, got, l.Runs(key), want)
					}
				}
			})
		})
	}
}

func TestAnOrganizationKeepsMetersOfItsOwn(t *testing.T) {
	l, own := clienttest.New(t), acme
	own.Meters = client.Meter("tokens", 5)
	serve(limited(t, l.Client(), withAlso(own), func(_ http.ResponseWriter, r *http.Request) {
		httplimit.SetMeter(r.Context(), "tokens", 9000)
	}), request("POST"))
	if got := l.MeterUsed("acme", "tokens"); got != 5 || len(l.Runs("acme")) > 0 {
		t.Errorf("%d tokens, runs %v", got, l.Runs("acme"))
	}
}

func TestLoseRunsEndsAPairedLease(t *testing.T) {
	l := clienttest.New(t)
	serve(limited(t, l.Client(), withAlso(acme), func(_ http.ResponseWriter, r *http.Request) {
		l.LoseRuns(apiKey)
		if httplimit.LeaseFromContext(r.Context()).Err() == nil {
			t.Error("the lease is not lost")
		}
	}), request("POST"))
}

func TestADenialNamesTheKeyOrItsOrganization(t *testing.T) {
	for key, who := range map[string]string{apiKey: "This API key", "acme": "The organization of this API key"} {
		l := clienttest.New(t)
		h := limited(t, l.Client(), withAlso(acme), nil)
		for _, method := range []string{"GET", "POST"} {
			l.Deny(key, time.Minute)
			if got := wantError(t, serve(h, request(method)), 429, contract.RateLimitExceeded); got != who+" has reached its rate limit. Please wait a moment and try again." {
				t.Errorf("%s: %s", method, got)
			}
			l.Refuse(key, client.KeySuspended)
			if got := wantError(t, serve(h, request(method)), 403, contract.Forbidden); got != who+" is suspended." {
				t.Errorf("%s: %s", method, got)
			}
		}
	}
}
