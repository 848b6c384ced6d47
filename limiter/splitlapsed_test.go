package limiter

import (
	"testing"
	"time"
)

func TestALapsedLeaseIsSettledOnlyWhileItsSplitLasts(t *testing.T) {
	r := newSplitRig(t)
	first, second := r.reserve(r.near, nearKey), r.reserve(r.near, nearKey)
	r.split(true)
	later := r.reserve(r.near, nearKey)
	r.wait(2 * MaxTTL)
	r.want(r.near, nearKey, 3*splitEstimate, 0)
	r.settle(r.near, first, 7, true)
	r.settle(r.near, first, 7, true)
	r.settle(r.near, later, 7, true)
	r.near.EndSplit(0, r.near.Splits(0)[0].Number, r.now)
	r.settle(r.near, second, 7, false)
	r.want(r.near, nearKey, splitEstimate+2*7, 0)
	r.wait(2 * MaxTTL)
	if n := r.near.LeaseMemory(); n != 0 {
		t.Errorf("leases take %d bytes after the split", n)
	}
}

func TestARepeatedReleaseOfALapsedLeaseDoesNotConfirmAFailedMeter(t *testing.T) {
	r := newSplitRig(t)
	ref := r.reserve(r.near, nearKey)
	r.split(true)
	r.tier = nil // so a meter that the lease hasn't reserved can't count
	for range 3 {
		r.wait(2 * MaxTTL)
		for range 2 {
			if _, settled, _ := r.near.SettleMeters(ref, nil, Meters{{Name: "images", Cost: 3}}, r.now); settled {
				t.Error("the release says that the meter counts")
			}
			r.wait(time.Second)
		}
	}
}

// Only the meter is limited for long, so the key's own record goes once its lease has expired.
func TestALapsedLeaseIsSettledInAFullTable(t *testing.T) {
	for _, cost := range []Cost{7, splitEstimate + 7} {
		r := newSplitRig(t)
		windows, meters := []Window{{MaxLimit, time.Second}}, []MeterSpec{{"tokens", []Window{{MaxLimit, time.Hour}}}}
		r.tier = goldenTier(t, TierSpec{Name: "t", Windows: windows, Concurrent: 1, Meters: meters})
		ref := r.reserve(r.near, nearKey)
		r.split(true)
		r.wait(2 * MaxTTL)
		for i := uint64(3); r.near.Keys() < splitMaxKeys; i++ {
			r.near.Check(Key{ID: IdentityOf(i<<41, i<<50)}, r.tier, 1, r.now)
		}
		for range 2 {
			_, settled, err := r.near.SettleMeters(ref, nil, tokens(cost), r.now)
			if r.must(err); !settled || r.near.Keys() != splitMaxKeys {
				t.Errorf("settled is %v, and the table has %d keys", settled, r.near.Keys())
			}
		}
		for _, table := range []*Table{r.near, r.merge(r.far, r.near, true)} {
			usage, err := table.Usage(UsageQuery{Key: nearKey, Tier: r.tier}, r.now)
			if r.must(err); usage.Meters[0][0].Used != uint32(cost) {
				t.Errorf("the meter counts %d tokens, want %d", usage.Meters[0][0].Used, cost)
			}
		}
	}
}

func TestALapsedLeaseReturnsNothingToACorrectedCount(t *testing.T) {
	r := newSplitRig(t)
	reset, set := r.reserve(r.near, nearKey), r.reserve(r.near, farKey)
	r.split(true)
	r.wait(2 * MaxTTL)
	for _, key := range []Key{nearKey, nearKey.Meter("tokens")} {
		_, err := r.near.Reset(key, r.now)
		r.must(err)
	}
	r.wait(time.Second)
	r.use(r.near, nearKey, 5000)
	r.settle(r.near, reset, 7, false)
	r.want(r.near, nearKey, 5000, 0)

	_, err := r.near.SetUsage(UsageUpdate{Key: farKey, Per: CalendarMonth, RenewsOn: 1, Used: 5000}, r.now)
	r.must(err)
	r.settle(r.near, set, 7, true)
	if usage, _ := r.near.Usage(UsageQuery{Key: farKey, Tier: r.tier}, r.now); usage.Windows[0].Used != 5000 || usage.Windows[1].Used != 7 {
		t.Errorf("the month and the hour are %+v, want 5000 and 7", usage.Windows)
	}
}
