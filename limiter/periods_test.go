package limiter

import (
	"testing"
	"time"
)

// A call may bring limits whose periods no policy lists. A node that has never decided such a call, and takes over from a copy
// or from its files, counts no hit of the shorter windows for too long.
func TestACopyServesPeriodsThatOnlyCallsBring(t *testing.T) {
	const gap, limit = 9 * time.Second, 1_000_000
	tier := mustTier(t, Window{limit, time.Hour}, Window{limit, MaxPer})
	holder, follower, restarted := sharedTable(t, Config{}), sharedTable(t, Config{}), sharedTable(t, Config{})
	minute := mustTier(t, Window{limit, time.Minute})
	key, now := Key{ID: Identity{1, 1}}, Instant(3*MaxPer)
	for _, table := range []*Table{holder, follower, restarted} {
		table.SetPeriods([]time.Duration{time.Minute, MaxPer})
		table.Permit(0, forEver)
	}
	holder.Record(0, true)
	expect := func(who string, table *Table) {
		t.Helper()
		_, states := table.Explain(key, tier, 0, now)
		used, want := int(states[0].Used), 2*int(time.Hour/gap)
		if used < want || used > want+2*int(time.Hour/maxLate/gap)+2 {
			t.Fatalf("%s counts %d units in the last hour, want %d", who, used, want)
		}
	}
	var read *Decoded
	for i := range 20 * time.Hour / gap {
		now = now.Add(gap)
		holder.Check(key, tier, 1, now)
		holder.Check(key, minute, 1, now)
		if i == 10*time.Hour/gap {
			state, _ := holder.Snapshot(nil, 0, 0)
			var err error
			if read, err = restarted.Decode(state, nil, 0, now); err != nil {
				t.Fatal(err)
			}
		}
		c := holder.Take(0)
		if err := follower.ApplyFrom(0, c.Bytes, c.First, c.First, 0, now); err != nil {
			t.Fatal(err)
		}
		if read != nil && i > 10*time.Hour/gap {
			if _, err := read.ApplyFrom(c.Bytes, c.First, c.First, 0, now); err != nil {
				t.Fatal(err)
			}
		}
		if i > time.Hour/gap {
			expect("the holder", holder)
			expect("a copy", follower)
		}
	}
	restarted.Replace(0, read, now)
	expect("a restarted node", restarted)
}
