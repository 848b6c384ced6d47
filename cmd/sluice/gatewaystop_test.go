package main

import (
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/internal/racetest"
)

func TestStoppingGatewaySettlesWithinItsDrainTimeout(t *testing.T) {
	for _, tt := range []struct {
		drainLeft, outage time.Duration
		tokens            uint32
	}{
		{20 * time.Second, 15 * time.Second, 130},
		{10 * time.Second, 15 * time.Second, 32_000},
		{0, 2 * time.Second, 130},
	} {
		racetest.Bubble(t, func(t *testing.T) {
			nodes := clienttest.New(t)
			limiter := nodes.Client(client.WithTimeout(client.DefaultTimeout))
			g, err := limiter.Acquire(t.Context(), client.AcquireRequest{Key: "k", Meters: client.Meter("tokens", 32_000)})
			if err != nil {
				t.Fatal(err)
			}
			nodes.SetDown(true)
			defer time.AfterFunc(tt.outage, func() { nodes.SetDown(false) }).Stop()
			_ = g.Lease.SettleMeters(t.Context(), nil, client.Meter("tokens", 130))
			finishSettlements(t.Context(), limiter, time.Now().Add(tt.drainLeft))
			if used := nodes.MeterUsed("k", "tokens"); used != tt.tokens {
				t.Errorf("%v left to drain, an outage of %v: %d tokens count, want %d", tt.drainLeft, tt.outage, used, tt.tokens)
			}
		})
	}
}
