package limiter

import (
	"math/rand/v2"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A state that was stored, with all changes since, decides like the holder that they came from.
func TestAStoredStateDecidesLikeTheHolder(t *testing.T) {
	inOneGoroutine(t)
	rapid.Check(t, func(rt *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 1))
		p := newHolderAndCopy(rt, r, gridShift*time.Duration(r.IntN(100)-50), stepTiers)
		for range r.IntN(200) {
			p.step()
			p.ask(false)
		}
		var states [2][]byte
		var first [2]uint64
		var changes [2][]Changes
		for i := range states {
			states[i], first[i] = p.holder.Snapshot(nil, PartitionID(i), 0)
		}
		for range r.IntN(300) {
			p.step()
			p.ask(false)
			for i := range changes {
				if r.IntN(100) == 0 { // it has changes that are taken later
					states[i], first[i] = p.holder.Snapshot(nil, PartitionID(i), 0)
					changes[i] = nil
				}
				if c := p.holder.Take(PartitionID(i)); c.Last > first[i] {
					changes[i] = append(changes[i], c)
				}
			}
		}
		now := p.now.Add(p.add)
		for i := range PartitionID(2) {
			d, err := p.copy.Decode(states[i], nil, p.shift, now)
			if err != nil {
				rt.Fatal(err)
			}
			for _, c := range changes[i] {
				if last, err := d.ApplyFrom(c.Bytes, c.First, first[i]+1, p.shift, now); err != nil || last != c.Last {
					rt.Fatalf("changes %d to %d: %d, %v", c.First, c.Last, last, err)
				}
			}
			p.copy.Replace(i, d, now)
			p.holder.Permit(i, forEver)
			p.copy.Permit(i, forEver)
		}
		for range 200 {
			p.step()
			p.ask(true)
		}
	})
}
