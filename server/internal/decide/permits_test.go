package decide

import (
	"context"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

// lateCluster confirms decisions if it still holds their partitions.
type lateCluster struct {
	cluster.Alone
	holds bool
	asked []limiter.PartitionID
}

func (l *lateCluster) Confirm(_ context.Context, partitions []limiter.PartitionID, _, _ limiter.Instant) bool {
	l.asked = partitions
	return l.holds
}

// newLateService returns a Service whose permits end at the instant 1.
func newLateService(t *testing.T, now *limiter.Instant, late *lateCluster) *Service {
	t.Helper()
	return newService(t, now, func(c *Config) {
		var err error
		if c.Table, err = limiter.NewTable(limiter.Config{Partitions: 7, MaxKeys: 10, Shared: true}); err != nil {
			t.Fatal(err)
		}
		for p := range limiter.PartitionID(7) {
			c.Table.Permit(p, 1)
		}
		late.Table, c.Cluster = c.Table, late
	})
}

func TestDecisionsAfterTheirPermitMustBeConfirmed(t *testing.T) {
	ways := map[metrics.Method]func(*Call, []Item, []Result) error{
		metrics.Check:    func(c *Call, items []Item, results []Result) error { return c.Each(items[:1], results[:1]) },
		metrics.CheckAll: (*Call).Together,
	}
	for method, decide := range ways {
		for holds, want := range map[bool]codes.Code{true: codes.OK, false: codes.Unavailable} {
			var now limiter.Instant
			late := &lateCluster{holds: holds}
			s := newLateService(t, &now, late)
			c := s.Begin(t.Context(), method, "")
			now = limiter.Instant(time.Millisecond)
			items, results := []Item{{Key: "a"}, {Key: "b"}, {Key: "c"}}, make([]Result, 3)
			if err := decide(&c, items, results); status.Code(err) != want || err == nil && !results[0].Allowed {
				t.Errorf("%v, confirmed %t: %+v, %v", method, holds, results[0], err)
			}
			if method == metrics.Check {
				items = items[:1]
			}
			var partitions []limiter.PartitionID
			for _, item := range items {
				partitions = append(partitions, policy.KeyOf(&s.Hasher, item.Key, "").Partition)
			}
			if slices.Sort(partitions); !slices.Equal(late.asked, slices.Compact(partitions)) {
				t.Errorf("%v: partitions %v were confirmed, want %v", method, late.asked, partitions)
			}
		}
	}
}
