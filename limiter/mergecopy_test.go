package limiter

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A mergeRig has a holder that merges between decisions, and its copy.
type mergeRig struct {
	t              failer
	r              *rand.Rand
	holder, copied *Table
	now            Instant
	tiers          []*Tier
	applied        uint64 // the last change that the copy has
}

func newMergeRig(t failer, seed uint64) *mergeRig {
	m := &mergeRig{
		t: t, r: rand.New(rand.NewPCG(seed, 1)), now: Instant(100 * 24 * time.Hour),
		holder: sharedTable(t, Config{}), copied: sharedTable(t, Config{}),
	}
	for _, windows := range [][]Window{{{20, time.Minute}}, {{50, time.Minute}, {5, time.Second}}, {{300, 10 * time.Minute}}} {
		tier, err := NewTier(TierSpec{Name: "t", Windows: windows, Concurrent: 3})
		if err != nil {
			t.Fatal(err)
		}
		m.tiers = append(m.tiers, tier)
	}
	m.holder.Permit(0, forEver)
	m.holder.Record(0, true)
	m.holder.Check(m.key(), m.tiers[2], 0, m.now) // so that both keep as much
	return m
}

func (m *mergeRig) key() Key { return spreadKey(m.r.Uint64N(40)) }

func spreadKey(n uint64) Key { return Key{0, Identity{n, n * 0x9e3779b97f4a7c15}} }

// decide asks the holder.
func (m *mergeRig) decide() {
	m.now = m.now.Add(time.Duration(m.r.IntN(2000)) * time.Millisecond)
	k, tier := m.key(), m.tiers[m.r.IntN(3)]
	switch m.r.IntN(6) {
	case 0:
		_, _ = m.holder.Acquire(&Acquisition{Key: k, Tier: tier, Run: RunHash{m.r.Uint64N(5), 0}, TTL: MinTTL, Nonce: m.r.Uint64N(3)}, m.now)
	case 1:
		_, _ = m.holder.Reset(k, m.now)
	case 2:
		m.holder.Prolong(0, time.Second, m.now)
	default:
		m.holder.Check(k, tier, Cost(m.r.IntN(4)), m.now)
	}
}

// merge merges what a third table admitted, as a snapshot or as changes.
func (m *mergeRig) merge() {
	other := sharedTable(m.t, Config{})
	other.Permit(0, forEver)
	other.Record(0, true)
	var pieces []Piece
	for range 1 + m.r.IntN(150) {
		at := m.now.Add(-time.Duration(m.r.IntN(50_000)) * time.Millisecond)
		k, tier := m.key(), m.tiers[m.r.IntN(3)]
		other.Check(k, tier, 1, at)
		if m.r.IntN(10) == 0 {
			_, _ = other.Acquire(&Acquisition{Key: k, Tier: tier, Run: RunHash{m.r.Uint64N(5), 0}, TTL: MinTTL, Nonce: 9}, at)
			if piece := take(other); len(piece.Bytes) > 0 { // denials change nothing, and nodes keep no empty piece
				pieces = append(pieces, piece)
			}
		}
	}
	var state []byte
	if len(pieces) == 0 || m.r.IntN(2) == 0 {
		state, _ = other.Snapshot(nil, 0, 0)
		pieces = nil
	}
	d, err := m.holder.Decode(state, pieces, 0, m.now)
	if err != nil {
		m.t.Fatal(err)
	}
	defer d.Release()
	for budget := 1 << m.r.IntN(14); ; m.decide() {
		batch, err := m.holder.Merge(0, d, budget, m.now)
		if err != nil {
			m.t.Fatal(err)
		}
		m.follow(batch.Before)
		m.follow(batch.Batch)
		if batch.Done {
			return
		}
	}
}

// follow brings changes of the holder into its copy.
func (m *mergeRig) follow(c Changes) {
	if c.Last == 0 {
		return
	}
	if c.First != m.applied+1 {
		m.t.Fatalf("change %d follows %d", c.First, m.applied)
	}
	m.applied = c.Last
	if err := m.copied.ApplyFrom(0, c.Bytes, c.First, c.First, 0, m.now); err != nil {
		m.t.Fatal(err)
	}
}

// A copy of a holder that has merged gives the same answers as the holder, and both count their keys.
func TestACopyHasWhatItsHolderMerged(t *testing.T) {
	inOneGoroutine(t)
	rapid.Check(t, func(rt *rapid.T) {
		m := newMergeRig(rt, rapid.Uint64().Draw(rt, "seed"))
		for range 200 {
			switch m.r.IntN(30) {
			case 0:
				m.merge()
			case 1:
				m.follow(m.holder.Take(0))
			default:
				m.decide()
			}
		}
		m.follow(m.holder.Take(0))
		m.copied.Permit(0, forEver)
		for n := range uint64(40) {
			for _, tier := range m.tiers {
				if got, want := m.copied.Check(spreadKey(n), tier, 0, m.now), m.holder.Check(spreadKey(n), tier, 0, m.now); got != want {
					rt.Fatalf("the copy answers %+v, want %+v", got, want)
				}
			}
		}
		for _, table := range []*Table{m.holder, m.copied} {
			for range 2 { // the first sweep may begin in the middle
				table.Sweep(m.now, 1000)
			}
			if table.Keys() != table.KeysOf(0) || table.Keys() != m.holder.Keys() {
				rt.Fatalf("%d keys are counted, there are %d and should be %d", table.Keys(), table.KeysOf(0), m.holder.Keys())
			}
		}
		for _, table := range []*Table{m.holder, m.copied} {
			if table.Clear(0); table.Keys() != 0 {
				rt.Fatalf("%d keys are counted in an empty table", table.Keys())
			}
		}
	})
}

// Batches keep to their budget, and together have each key once. Each is spread over all hashes, or its keys would crowd in the copy.
func TestAMergeGoesInBatches(t *testing.T) {
	const keys = 5000
	tier, now := mustTier(t, Window{10, time.Minute}), Instant(100*24*time.Hour)
	holder, other, copied := sharedTable(t, Config{}), sharedTable(t, Config{MaxKeys: keys}), sharedTable(t, Config{})
	holder.Permit(0, forEver)
	other.Permit(0, forEver)
	holder.Record(0, true)
	holder.Check(spreadKey(0), tier, 1, now)
	for n := range uint64(keys) {
		other.Check(spreadKey(n), tier, 2, now)
	}
	state, _ := other.Snapshot(nil, 0, 0)
	d, err := holder.Decode(state, nil, 0, now)
	if err != nil {
		t.Fatal(err)
	}
	holder.Take(0)
	const each, budget = 100, 100 * (keyWork + 1)
	for n, done := 1, false; !done; n++ {
		batch, err := holder.Merge(0, d, budget, now)
		if err != nil || batch.Before.Last != 0 || batch.Work > budget+keyWork {
			t.Fatalf("batch %d has changes up to %d before it and work %d, %v", n, batch.Before.Last, batch.Work, err)
		}
		if err := copied.Apply(0, batch.Batch.Bytes, 0, now); err != nil {
			t.Fatal(err)
		}
		upper := 0
		copied.partitions[0].forEach(func(r *record) { upper += int(r.id.lo >> 63) })
		if done = batch.Done; copied.Keys() != n*each || upper < n*each/3 || upper > 2*n*each/3 {
			t.Fatalf("after %d batches the copy has %d keys, %d in the upper half of all hashes", n, copied.Keys(), upper)
		}
	}
	if found := holder.Find("0", 2*keys); holder.Keys() != keys || len(found) != keys {
		t.Errorf("%d keys are counted and %d found, want %d", holder.Keys(), len(found), keys)
	}
	if got, _ := copied.Snapshot(nil, 0, 0); !bytes.Equal(got, state) {
		t.Errorf("the batches make a state of %d bytes that is not the merged one of %d", len(got), len(state))
	}
}

// What the holder has admitted itself is no part of a batch, even of one without units: another holder that has merged the same
// would skip it.
func TestOwnHitIsNoPartOfABatchOfLeases(t *testing.T) {
	holder, other := sharedTable(t, Config{}), sharedTable(t, Config{})
	tier, now := goldenTier(t, TierSpec{Name: "t", Windows: []Window{{Limit: 10, Per: time.Minute}}, Concurrent: 1}), Instant(time.Hour)
	holder.Permit(0, forEver)
	other.Permit(0, forEver)
	holder.Record(0, true)
	if _, err := other.Acquire(&Acquisition{Key: spreadKey(1), Tier: tier, Run: RunHash{1, 0}, TTL: MinTTL, Nonce: 9}, now); err != nil {
		t.Fatal(err)
	}
	state, _ := other.Snapshot(nil, 0, 0)
	d, err := holder.Decode(state, nil, 0, now)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Release()
	holder.Check(spreadKey(0), tier, 3, now)
	_, own := holder.Capture(0, Scope{})
	merged, err := holder.Merge(0, d, 1, now)
	if err != nil || merged.Before.Last != own || merged.Batch.First != own+1 {
		t.Errorf("changes up to %d are the holder's and those from %d on the batch's (%v), want %d and %d", merged.Before.Last, merged.Batch.First, err, own, own+1)
	}
}
