package client_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

// This batch would fit into one message without its idempotency keys.
func TestBatchLargerThanAMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := fakelimiter.Start(t, grpc.MaxRecvMsgSize(8<<20))
		limiter.Units = 31_000
		checks := slices.Repeat([]client.CheckRequest{{Key: strings.Repeat("k", 256)}}, int(limiter.Units))
		results, err := newClient(t, limiter).CheckBatch(t.Context(), checks)
		if calls := len(limiter.Calls("CheckBatch")); err != nil || calls != 2 {
			t.Fatalf("got %v after %d calls, want 2 calls", err, calls)
		}
		for i, r := range results {
			if !r.Decision.Allowed || int(r.Decision.Remaining) != len(checks)-1-i {
				t.Fatalf("check %d: %+v", i, r)
			}
		}
	})
}
