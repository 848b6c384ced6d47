package rpc

import (
	"strconv"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A batch may take longer than a permit lasts. Its decisions count as long as the node gets the next permit in time.
func TestABatchThatTakesLongerThanAPermit(t *testing.T) {
	const lasts = limiter.Instant(250 * time.Millisecond)
	for _, test := range []struct {
		name   string
		permit func(now limiter.Instant) (until limiter.Instant)
		want   codes.Code
	}{
		{"the node keeps its permits", func(now limiter.Instant) limiter.Instant { return now + lasts }, codes.OK},
		{"they end", func(limiter.Instant) limiter.Instant { return lasts }, codes.Unavailable},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, r := newConfig(t, small, limiter.Config{MaxKeys: 10_000, Shared: true})
			permit := func(now limiter.Instant) {
				for p := range limiter.PartitionID(partitions) {
					r.table.Permit(p, test.permit(now))
				}
			}
			permit(0)
			r.serve(t, c)
			r.clock.before = func() {
				r.clock.mu.Lock()
				defer r.clock.mu.Unlock()
				r.clock.now = r.clock.now.Add(10 * time.Millisecond)
				permit(r.clock.now)
			}
			batch := new(sluicev1.CheckBatchRequest)
			for i := range 100 * cluster.TurnCalls {
				batch.Checks = append(batch.Checks, &sluicev1.CheckRequest{Key: strconv.Itoa(i)})
			}
			answer, err := r.CheckBatch(t.Context(), batch)
			if status.Code(err) != test.want {
				t.Fatalf("CheckBatch failed with %v, want %v", err, test.want)
			}
			for i, result := range answer.GetResults() {
				if !result.GetDecision().GetAllowed() {
					t.Fatalf("check %d: %v", i, result)
				}
			}
		})
	}
}
