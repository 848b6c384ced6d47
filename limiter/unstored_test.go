package limiter

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

const smallLeaseMemory = 1 << 20

// newDryRunTest returns a test with a shadow tier and little memory for leases, and the tier's enforced twin.
func newDryRunTest(t *testing.T) (b *leaseTest, enforced *Tier) {
	plenty := []Window{{1_000_000, time.Hour}}
	spec := TierSpec{Windows: plenty, Concurrent: 10, Meters: []MeterSpec{{Name: "tokens", Windows: plenty}}}
	enforced = newLeaseTest(t, spec).tier
	spec.Shadow = true
	b = newLeaseTest(t, spec)
	b.table, _ = NewTable(Config{Partitions: 7, MaxKeys: 100_000, MaxLeaseMemory: smallLeaseMemory})
	return b, enforced
}

func TestADryRunDeniesNobodyForLackOfLeaseMemory(t *testing.T) {
	for _, keys := range []int{1, 50, 10_000} {
		b, enforced := newDryRunTest(t)
		for run := range 10_000 {
			a := b.acquisition(fmt.Sprint("dry", run%keys), fmt.Sprint(run), time.Minute)
			a.NoSlot, a.Meters = run%3 == 0, new(tokens(1))
			g, ref := b.acquire(a)
			ref.NoSlot = a.NoSlot
			if _, err := b.table.Renew(ref, time.Minute, b.tier, b.now); !g.Granted || g.ExpiresIn != time.Minute || err != nil {
				t.Fatalf("%d keys, run %d: %+v, and its renewal: %v", keys, run, g, err)
			}
		}
		_, reported := b.table.LastLeaseMemoryFull()
		if used := b.table.LeaseMemory(); used > smallLeaseMemory*2/3 || reported {
			t.Errorf("%d keys take %d bytes, and denials are reported: %t", keys, used, reported)
		}
		b.tier = enforced
		for run := range 500 {
			b.granted(fmt.Sprint("customer", run/10), fmt.Sprint(run), time.Minute)
		}
		for range 10 {
			b.table.Sweep(b.now.Add(2*time.Minute), 1<<20)
		}
		if used := b.table.LeaseMemory(); used != 0 {
			t.Errorf("%d keys: %d bytes are left after all leases have expired", keys, used)
		}
	}
}

func TestAnUnstoredRunIsRenewedAndReleased(t *testing.T) {
	b, enforced := newDryRunTest(t)
	finished := b.granted("k", "finished", time.Hour/6)
	b.release(finished, b.now)
	b.table.SetMaxLeaseMemory(1)
	a := b.acquisition("k", "unstored", time.Minute)
	a.Cost, a.Meters = new(Cost(5)), new(tokens(5))
	g, ref := b.acquire(a)
	if !g.Granted || g.Reason != ReasonNone || g.Exactness != Degraded || g.InUse != 1 || b.inUse("k") != 0 {
		t.Fatalf("%+v, and %d slots are taken", g, b.inUse("k"))
	}

	b.table.SetMaxLeaseMemory(smallLeaseMemory)
	for _, tier := range []*Tier{b.tier, b.tier, enforced} {
		b.now = b.now.Add(50 * time.Second)
		b.table.Sweep(b.now, 1<<20)
		if left, err := b.table.Renew(ref, time.Minute, tier, b.now); left != time.Minute || err != nil {
			t.Fatalf("a renewal: %v, %v", left, err)
		}
	}
	if _, err := b.table.Renew(finished, time.Minute, b.tier, b.now); !errors.Is(err, ErrGone) {
		t.Errorf("the renewal of a released lease: %v", err)
	}
	if released, settled, _ := b.table.SettleMeters(ref, new(Cost(9)), tokens(9), b.now); !released || !settled {
		t.Errorf("released: %t, settled: %t", released, settled)
	}
	left := tokens(0)
	d := b.table.CheckMeters(KeyCheck{Key: a.Key, Tier: enforced}, left, b.now)
	if d.Remaining != d.Limit || left[0].Remaining != left[0].Limit {
		t.Errorf("%d requests and %d tokens are left", d.Remaining, left[0].Remaining)
	}
	if _, err := b.table.Renew(ref, time.Minute, b.tier, b.now.Add(time.Minute)); !errors.Is(err, ErrGone) {
		t.Errorf("a renewal after the TTL: %v", err)
	}
}

func TestAFullMemoryRenewsNoExpiredLeaseOfAnEnforcedTier(t *testing.T) {
	b, enforced := newDryRunTest(t)
	b.tier = enforced
	ref := b.granted("k", "run", time.Minute)
	b.table.SetMaxLeaseMemory(1)
	if _, err := b.table.Renew(ref, time.Minute, enforced, b.now.Add(time.Minute)); !errors.Is(err, ErrGone) {
		t.Error(err)
	}
}
