package limiter

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"
)

// encoded encodes a state one item after the other, as simply as possible, to compare Capture with it.
func encoded(s *state, base Instant) []byte {
	b := binary.AppendUvarint(binary.AppendUvarint([]byte{formatSnapshot}, uint64(base)), uint64(s.largest))
	if s.doubts != nil {
		for _, d := range s.doubts {
			if d.exactness != 0 {
				b = d.append(append(b, 1), base)
			}
		}
	}
	b = append(b, 0)
	appendLease := func(b []byte, l Lease, set *leaseSet) []byte {
		if !l.hasCost() {
			return l.append(append(b, snapLease), base)
		}
		l.Taken.Kept = l.Taken.Kept || l.Acquired <= set.resetAt
		return l.appendTaken(l.append(append(b, snapCostedLease), base))
	}
	s.forEach(func(r *record) {
		h := s.history(r)
		var p timeline
		h.copyTo(&p, 0)
		set := s.sets.get(r)
		if len(p.entries) == 0 && set == nil {
			return
		}
		b = p.append(appendIdentity(append(b, 1), r.id), base)
		if set != nil {
			b = appendEnded(b, set.ended, base)
			for held := range set.live.liveAt(beforeAll) {
				b = appendLease(b, set.live.current(held), set)
			}
			for _, dead := range set.tombstones.all {
				b = dead.append(append(b, 2), base)
			}
		}
		b = append(b, 0)
	})
	return append(b, 0)
}

// leaseCount returns how many leases and tombstones a Capture has.
func (c *Capture) leaseCount() (n int) {
	for _, set := range c.sets {
		n += len(set.ended) + len(set.live) + len(set.tombstones)
	}
	return n
}

// A Capture is encoded while the table goes on changing, and has the state of the moment in which it was taken.
func TestCapturesAreOfTheirMoment(t *testing.T) {
	tier, err := NewTier(TierSpec{Name: "some", Windows: []Window{{Limit: 50, Per: time.Minute}}, Concurrent: 200})
	if err != nil {
		t.Fatal(err)
	}
	const p = PartitionID(1)
	table := sharedTable(t, Config{})
	table.Permit(p, forEver)
	now := Instant(100 * 24 * time.Hour)
	table.Doubt(p, Recovering, now, false) // so that leases which are not known are adopted
	key := func(r *rand.Rand) Key { return Key{p, IdentityOf(r.Uint64N(20), 0x9e3779b97f4a7c15*r.Uint64N(20))} }
	change := func(r *rand.Rand, refs []LeaseRef) []LeaseRef {
		now := now.Add(time.Duration(r.Int64N(int64(time.Second))))
		k, run := key(r), r.Uint64N(300)
		ref := LeaseRef{Key: k, Run: RunHashOf(run, 0), Nonce: r.Uint64()}
		if len(refs) > 0 && r.IntN(2) == 0 {
			ref = refs[r.IntN(len(refs))]
		}
		switch r.IntN(8) {
		case 0:
			table.Check(k, tier, Cost(r.IntN(3)), now)
		case 1, 2:
			id := fmt.Sprintf("run %d of some length", run)
			g, err := table.Acquire(&Acquisition{Key: k, Tier: tier, Run: ref.Run, RunID: id, TaskID: id, TTL: MaxTTL, Nonce: ref.Nonce}, now)
			if err == nil && g.Granted {
				refs = append(refs, LeaseRef{Key: k, Run: ref.Run, Nonce: g.Nonce})
			}
		case 3:
			if _, err := table.Renew(ref, MaxTTL, tier, now); err == nil {
				refs = append(refs, ref)
			}
		case 4:
			if _, _, err := table.SettleMeters(ref, nil, nil, now); err != nil {
				t.Error(err)
			}
		case 5:
			table.Sweep(now, 100)
		case 6:
			if _, err := table.Reset(k, now); err != nil {
				t.Error(err)
			}
		default:
			table.Prolong(p, time.Duration(r.IntN(1000)), now)
		}
		return refs
	}
	r, refs, leases := rand.New(rand.NewPCG(1, 1)), []LeaseRef(nil), 0
	var encoding sync.WaitGroup
	var most sync.Mutex // guards leases
	for round := range 300 {
		for range 20 {
			refs = change(r, refs)
		}
		state, base := &table.partitions[p].state, table.partitions[p].clock
		want := encoded(state, base)
		captured, _ := table.Capture(p, Scope{})
		encoding.Go(func() {
			for range 3 {
				if got := captured.AppendTo([]byte("before")); !bytes.Equal(got, append([]byte("before"), want...)) {
					t.Errorf("%d bytes were captured that are not the %d of the state", len(got)-6, len(want))
				}
			}
			n := captured.leaseCount()
			if captured.Size() < len(want) || captured.Size() > len(want)+80*(len(captured.records)+n+1) {
				t.Errorf("a state of %d bytes and %d leases is said to have %d", len(want), n, captured.Size())
			}
			most.Lock()
			leases = max(leases, n)
			most.Unlock()
		})
		if round%10 == 0 { // half-way through, the state may be replaced
			switch round / 10 % 3 {
			case 0:
				table.Clear(p)
			case 1:
				if err := table.Install(p, want, 0, base); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	encoding.Wait()
	if leases < 50 {
		t.Errorf("there were %d leases at most: not what is to be tested", leases)
	}
}

// A Capture has long histories as they were, also when other keys have got their chunks.
func TestACaptureOutlivesTheChunksOfItsState(t *testing.T) {
	table, tier := sharedTable(t, Config{}), mustTier(t, Window{Limit: 5000, Per: time.Hour})
	table.Permit(0, forEver)
	now, r := Instant(100*24*time.Hour), rand.New(rand.NewPCG(1, 2))
	fill := func() {
		for range 20_000 {
			now = now.Add(time.Duration(r.IntN(8000)) * time.Microsecond)
			table.Check(randomKey(r.IntN(1+r.IntN(200))), tier, Cost(1+r.IntN(100)/99), now)
		}
	}
	fill()
	want := encoded(&table.partitions[0].state, now)
	c, _ := table.Capture(0, Scope{})
	table.Clear(0)
	fill()
	if got := c.AppendTo(nil); !bytes.Equal(got, want) || c.Size() < len(want) || len(c.chunks.pages) < 10 {
		t.Errorf("%d bytes of %d pages, said to be %d, are not the %d of the state", len(got), len(c.chunks.pages), c.Size(), len(want))
	}
}

// A decoded state gives its memory back if it is released, and keeps it if it is used.
func TestDecodedStatesAreReleased(t *testing.T) {
	from, to := sharedTable(t, Config{}), sharedTable(t, Config{})
	tier := mustTier(t, Window{Limit: 100, Per: time.Minute})
	now := Instant(100 * 24 * time.Hour)
	from.Permit(0, forEver)
	for i := range uint64(500) {
		from.Check(Key{0, IdentityOf(i, i*0x9e3779b97f4a7c15)}, tier, 1, now)
	}
	state, _ := from.Snapshot(nil, 0, 0)
	_, empty := to.Memory()
	for _, used := range []bool{false, true} {
		d, err := to.Decode(state, nil, 0, now)
		if err != nil {
			t.Fatal(err)
		}
		if _, now := to.Memory(); now <= empty {
			t.Errorf("a decoded state takes %d bytes", now-empty)
		}
		if used {
			to.Replace(0, d, now)
		}
		d.Release()
		if keys := to.Keys(); used != (keys == 500) {
			t.Errorf("there are %d keys, replaced: %t", keys, used)
		}
		if _, now := to.Memory(); used != (now > empty) {
			t.Errorf("%d bytes are in use, replaced: %t", now-empty, used)
		}
	}
}
