package limiter

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// gridShift is a multiple of the tick of every tier in stepTiers. A copy whose clock is shifted by it has
// ticks that begin and end with those of the holder, so both give the same answers. With another shift the
// ticks of limits above 10,000 lie elsewhere.
const gridShift = 2_592_000 * time.Millisecond

// sharedTable returns a table of two partitions that may be decided for only once they are permitted.
func sharedTable(t failer, c Config) *Table {
	t.Helper()
	c.Partitions, c.Shared = 2, true
	if c.MaxKeys == 0 {
		c.MaxKeys = 1000
	}
	table, err := NewTable(c)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// pair is a table that decides and one that follows it.
type holderAndCopy struct {
	t            failer
	r            *rand.Rand
	holder, copy *Table
	shift        time.Duration // what the copy is given
	add          time.Duration // what that is, rounded
	now          Instant       // the holder's
	tiers        []*Tier
	refs         []LeaseRef
	copied       bool
	followed     Instant    // when the copy was last up to date
	decided      [2]Instant // when each partition was last, or its leases prolonged
}

// newHolderAndCopy returns two tables. The holder is permitted and recorded; the copy's clock is shift ahead
// of the holder's.
func newHolderAndCopy(t failer, r *rand.Rand, shift time.Duration, tiers []*Tier) *holderAndCopy {
	p := &holderAndCopy{t: t, r: r, holder: sharedTable(t, Config{}), copy: sharedTable(t, Config{}), shift: shift, tiers: tiers}
	p.add = shift.Truncate(time.Millisecond)
	if shift > p.add {
		p.add += time.Millisecond
	}
	p.now = Instant(100 * 24 * time.Hour)
	for i := range PartitionID(2) {
		p.holder.Permit(i, forEver)
		p.holder.Record(i, true)
	}
	return p
}

func (p *holderAndCopy) key() Key {
	n := p.r.Uint64N(3)
	return Key{PartitionID(n % 2), Identity{n, n << 60}}
}

// follow brings the copy up to date.
func (p *holderAndCopy) follow() {
	p.t.Helper()
	for i := range PartitionID(2) {
		c := p.holder.Take(i)
		if !p.copied {
			b, last := p.holder.Snapshot(nil, i, 0)
			if last < c.Last {
				p.t.Fatalf("a snapshot up to change %d after change %d was taken", last, c.Last)
			}
			if err := p.copy.Install(i, b, p.shift, p.now.Add(p.add)); err != nil {
				p.t.Fatal(err)
			}
			continue
		}
		if c.Last == 0 {
			continue
		}
		p.copy.ExpectChanges(i, c.Bytes)
		if err := p.copy.Apply(i, c.Bytes, p.shift, p.now.Add(p.add)); err != nil {
			p.t.Fatal(err)
		}
	}
	p.copied, p.followed = true, p.now
}

// ask has both sides answer the same, or the holder alone.
func (p *holderAndCopy) ask(both bool) {
	p.t.Helper()
	key, tier := p.key(), p.tiers[p.r.IntN(len(p.tiers))]
	cost := Cost(p.r.IntN(3))
	if p.r.IntN(6) == 0 {
		cost = Cost(p.r.Uint32N(tier.Limit() + 1))
	}
	a := &Acquisition{
		Key: key, Tier: tier, Run: RunHash{p.r.Uint64N(6), 0}, TaskID: "task", RunID: "run",
		TTL: MinTTL * time.Duration(1+p.r.IntN(20)), Nonce: p.r.Uint64(),
	}
	if p.r.IntN(2) == 0 {
		a.Cost = &cost
		a.NoSlot = cost > 0 && p.r.IntN(2) == 0
	}
	var real *Cost // of a run that is released
	if p.r.IntN(4) > 0 {
		real = new(Cost(p.r.IntN(3)))
		if p.r.IntN(4) == 0 {
			*real = Cost(p.r.Uint32N(2 * tier.Limit()))
		}
	}
	var ref LeaseRef
	if len(p.refs) > 0 {
		ref = p.refs[p.r.IntN(len(p.refs))]
	}
	kind := p.r.IntN(40)
	idle := min(p.now.Sub(p.decided[key.Partition]), 5*time.Minute)
	if kind < 28 || kind == 37 || kind == 38 {
		p.decided[key.Partition] = p.now
	} else {
		p.decided = [2]Instant{p.now, p.now}
	}
	var granted Grant
	do := func(table *Table, now Instant) any {
		switch {
		case kind < 25:
			return table.Check(key, tier, cost, now)
		case kind < 28:
			d, states := table.Explain(key, tier, cost, now)
			for i := range states { // how many units beyond a full window are kept does not matter
				states[i].Used = min(states[i].Used, states[i].Limit)
			}
			return []any{d, states}
		case kind < 33:
			g, err := table.Acquire(a, now)
			granted = g
			return []any{g, err}
		case kind < 35:
			left, err := table.Renew(ref, a.TTL, nil, now)
			return []any{left, err}
		case kind < 37:
			ok, settled, err := table.SettleMeters(ref, real, nil, now)
			return []any{ok, settled, err}
		case kind < 38:
			found, err := table.Reset(key, now)
			return []any{found, err}
		case kind < 39:
			table.Prolong(key.Partition, idle, now)
		default:
			table.Sweep(now, 3)
		}
		return nil
	}
	want := do(p.holder, p.now)
	if granted.Granted {
		p.refs = append(p.refs, LeaseRef{Key: key, Run: a.Run, Nonce: granted.Nonce, NoSlot: a.NoSlot})
	}
	if !both {
		return
	}
	if got := do(p.copy, p.now.Add(p.add)); !reflect.DeepEqual(got, want) {
		p.t.Fatalf("request %d of %v with %s, cost %d, shift %v:\n copy   %+v\n holder %+v", kind, key, tier.Name(), cost, p.shift, got, want)
	}
}

// step moves the time on.
func (p *holderAndCopy) step() {
	gap := time.Duration(p.r.Int64N(int64(3 * time.Millisecond)))
	switch p.r.IntN(20) {
	case 0:
		gap = time.Duration(p.r.Int64N(int64(2 * time.Minute)))
	case 1, 2, 3:
		gap = time.Duration(p.r.Int64N(int64(time.Second)))
	case 4:
		if p.r.IntN(20) == 0 {
			gap = time.Duration(p.r.Int64N(int64(40 * 24 * time.Hour)))
		}
	}
	p.now = p.now.Add(gap)
}

// A copy that got a snapshot and every change since decides like the holder, once it is permitted.
func TestCopyDecidesLikeTheHolder(t *testing.T) {
	inOneGoroutine(t)
	fine := make([]*Tier, 0, len(stepTiers))
	for _, tier := range stepTiers {
		if tier.maxLimit <= fineLimit {
			fine = append(fine, tier)
		}
	}
	rapid.Check(t, func(rt *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 1))
		tiers, shift := fine, time.Duration(r.Int64N(int64(200*time.Hour)))-100*time.Hour
		if r.IntN(2) == 0 {
			tiers, shift = stepTiers, gridShift*time.Duration(r.IntN(100)-50)
		}
		if r.IntN(2) == 0 { // a few tiers, so that histories fill
			tiers = []*Tier{tiers[r.IntN(len(tiers))], tiers[r.IntN(len(tiers))], tiers[r.IntN(len(tiers))]}
		}
		p := newHolderAndCopy(rt, r, shift, tiers)
		for range r.IntN(200) {
			p.step()
			p.ask(false)
		}
		for range r.IntN(300) {
			p.step()
			p.ask(false)
			if r.IntN(5) == 0 {
				p.copied = p.copied && r.IntN(20) > 0
				p.follow()
			}
			if r.IntN(10) == 0 && p.copied && p.now.Sub(p.followed) < copyGrace {
				p.copy.Sweep(p.now.Add(p.add), 3)
			}
		}
		p.follow()
		p.follow()
		for i := range PartitionID(2) {
			p.holder.Permit(i, 0)
			p.holder.Permit(i, forEver)
			p.copy.Permit(i, forEver)
		}
		for range 200 {
			p.step()
			p.ask(true)
		}
		for range 2 { // the first may begin in the middle
			p.holder.Sweep(p.now, 1000)
			p.copy.Sweep(p.now.Add(p.add), 1000)
		}
		if a, b := p.holder.Keys(), p.copy.Keys(); a != b || b != p.copy.KeysOf(0)+p.copy.KeysOf(1) {
			rt.Fatalf("the holder has %d keys, the copy %d", a, b)
		}
	})
}

// Hits never expire early on a copy, whatever the shift is and even if it changes from one delivery to the
// next, and a run that cost less returns no units of others. They expire late by no more than two ticks, a millisecond and
// the error of the shifts.
func TestCopyNeverForgetsEarly(t *testing.T) {
	type hit struct {
		at    Instant
		units uint64
		of    LeaseRef // zero: it was no reservation
	}
	rapid.Check(t, func(rt *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 1))
		tier := stepTiers[r.IntN(len(stepTiers))]
		offset := time.Duration(r.Int64N(int64(time.Hour)))
		p := newHolderAndCopy(rt, r, 0, []*Tier{tier})
		key := Key{0, Identity{1, 1}}
		var hits []hit
		cost := func() Cost { return Cost(1 + r.Uint32N(1+tier.Limit()/uint32(1+r.IntN(50)))) }
		follow := func() {
			late := time.Duration(r.Int64N(int64(3 * time.Millisecond)))
			p.shift, p.add = offset+late, offset // the true time there is offset later
			p.follow()
			if r.IntN(3) == 0 {
				p.copy.Sweep(p.now.Add(offset), 10)
			}
		}
		check := func(table *Table, now Instant) {
			c, ref := cost(), LeaseRef{}
			var allowed bool
			if r.IntN(3) == 0 {
				a := &Acquisition{Key: key, Tier: tier, Run: RunHash{r.Uint64(), 1}, RunID: "r", TTL: MaxTTL, Nonce: r.Uint64(), Cost: &c, NoSlot: true}
				g, err := table.Acquire(a, now)
				if err != nil {
					rt.Fatal(err)
				}
				allowed, ref = g.Granted, LeaseRef{Key: key, Run: a.Run, Nonce: g.Nonce, NoSlot: true}
			} else {
				allowed = table.Check(key, tier, c, now).Allowed
			}
			for i, w := range tier.Windows() {
				used, mayUse := uint64(0), uint64(0)
				for _, h := range hits {
					if h.at.Add(w.Per) > p.now {
						used += h.units
					}
					if h.at.Add(w.Per+time.Duration(2*tier.quantum+5)*time.Millisecond) > p.now {
						mayUse += h.units
					}
				}
				if allowed && used+uint64(c) > uint64(w.Limit) {
					rt.Fatalf("window %d holds %d of %d and %d more were admitted", i, used, w.Limit, c)
				}
				if !allowed && mayUse+uint64(c) > uint64(w.Limit) {
					return
				}
			}
			if !allowed && uint32(c) <= tier.Limit() {
				rt.Fatalf("cost %d was denied though no window is full", c)
			}
			if allowed {
				hits = append(hits, hit{p.now, uint64(c), ref})
			}
		}
		settle := func(table *Table, now Instant) {
			if len(hits) == 0 {
				return
			}
			h := &hits[len(hits)-1-r.IntN(min(len(hits), 30))]
			real := Cost(r.Uint64N(h.units + 1))
			_, settled, err := table.SettleMeters(h.of, &real, nil, now)
			if err != nil {
				rt.Fatal(err)
			}
			if settled && h.at.Add(tier.Longest()) > p.now {
				h.units, h.of = uint64(real), LeaseRef{}
			}
		}
		gap := func() {
			p.now = p.now.Add(time.Duration(r.Int64N(tier.longest*int64(time.Millisecond)/int64(1+r.IntN(100)) + 1)))
		}
		for range r.IntN(200) {
			gap()
			check(p.holder, p.now)
			if r.IntN(3) == 0 {
				settle(p.holder, p.now)
			}
			if r.IntN(4) == 0 {
				follow()
			}
		}
		follow()
		follow()
		p.copy.Permit(0, forEver)
		for range 100 {
			gap()
			check(p.copy, p.now.Add(offset))
			if r.IntN(3) == 0 {
				settle(p.copy, p.now.Add(offset))
			}
		}
	})
}
