package limiter

import (
	"math/rand/v2"
	"testing"
	"time"
)

func bucketSpec(units uint32, per time.Duration, burst uint32, more ...Window) TierSpec {
	refill := Rate{units, per}
	return TierSpec{Name: "t", Windows: append([]Window{refill.Bucket(burst)}, more...), Kind: Kind{Refill: refill}}
}

func fixedSpec(limit uint32, per time.Duration, more ...Window) TierSpec {
	return TierSpec{Name: "t", Windows: append([]Window{{limit, per}}, more...), Kind: Kind{Fixed: true}}
}

func tierOfSpec(t failer, spec TierSpec) *Tier {
	t.Helper()
	tier, err := NewTier(spec)
	if err != nil {
		t.Fatal(err)
	}
	return tier
}

// A kindRig has one key on a holder and a copy, whose clocks have different origins.
type kindRig struct {
	t            testing.TB
	tier         *Tier
	key          Key
	holder, copy *Table
	now          Instant       // the holder's
	shift        time.Duration // from the holder's instants to the copy's
	wall         time.Time
	runs         uint64
}

func newKindRig(t testing.TB, spec TierSpec) *kindRig {
	r := &kindRig{
		t: t, tier: tierOfSpec(t, spec), key: Key{ID: Identity{7, 7}}, now: Instant(100 * oneDay),
		shift: 12_345_677 * time.Millisecond, wall: time.Date(2027, time.March, 10, 0, 0, 0, 0, time.UTC),
	}
	r.holder, r.copy = r.newTable(r.now), r.newTable(r.now.Add(r.shift))
	r.holder.Permit(0, forEver)
	r.holder.Record(0, true)
	return r
}

func (r *kindRig) newTable(now Instant) *Table {
	table := sharedTable(r.t, Config{Tier: func(string) *Tier { return r.tier }})
	table.SetWallClock(now, r.wall)
	return table
}

func (r *kindRig) pass(d time.Duration) { r.now, r.wall = r.now.Add(d), r.wall.Add(d) }

// follow brings the copy up to date.
func (r *kindRig) follow() {
	r.t.Helper()
	if c := r.holder.Take(0); c.Last > 0 {
		if err := r.copy.Apply(0, c.Bytes, r.shift, r.now.Add(r.shift)); err != nil {
			r.t.Fatal(err)
		}
	}
}

// handOff makes the copy the holder. The new copy begins with a snapshot.
func (r *kindRig) handOff() {
	r.t.Helper()
	r.follow()
	old := r.now
	r.holder, r.copy = r.copy, r.newTable(old)
	r.now, r.shift = r.now.Add(r.shift), -r.shift
	r.holder.Permit(0, forEver)
	r.holder.Record(0, true)
	snapshot, _ := r.holder.Snapshot(nil, 0, 0)
	if err := r.copy.Install(0, snapshot, r.shift, old); err != nil {
		r.t.Fatal(err)
	}
}

func (r *kindRig) check(cost Cost) Decision { return r.holder.Check(r.key, r.tier, cost, r.now) }

// peek decides cost without counting it.
func (r *kindRig) peek(cost Cost) Decision {
	decisions, _ := r.holder.CheckAll([]KeyCheck{{Key: r.key, Tier: r.tier, Cost: cost, Peek: true}}, r.now)
	return decisions[0].Decision
}

func (r *kindRig) take(cost Cost) Decision {
	r.t.Helper()
	d := r.check(cost)
	if !d.Allowed {
		r.t.Fatalf("at %v: %d units are denied: %+v", r.wall, cost, d)
	}
	return d
}

func (r *kindRig) wantRemaining(units uint32) {
	r.t.Helper()
	if d := r.check(0); d.Remaining != units {
		r.t.Fatalf("at %v: %d units remain, want %d", r.wall, d.Remaining, units)
	}
}

func (r *kindRig) wantWait(cost Cost, wait time.Duration) {
	r.t.Helper()
	if d := r.peek(cost); d.RetryAfter != wait {
		r.t.Fatalf("at %v: %d units wait for %v, want %v", r.wall, cost, d.RetryAfter, wait)
	}
}

func (r *kindRig) tryReserve(cost Cost) (LeaseRef, Decision) {
	r.t.Helper()
	r.runs++
	a := Acquisition{Key: r.key, Tier: r.tier, Run: RunHash{r.runs, 0}, TTL: MaxTTL, Nonce: r.runs, Cost: &cost, NoSlot: true}
	g, err := r.holder.Acquire(&a, r.now)
	if err != nil {
		r.t.Fatal(err)
	}
	return LeaseRef{Key: r.key, Run: a.Run, Nonce: g.Nonce, NoSlot: true}, g.Decision
}

func (r *kindRig) reserve(cost Cost) LeaseRef {
	r.t.Helper()
	ref, d := r.tryReserve(cost)
	if !d.Allowed {
		r.t.Fatalf("at %v: %d units can't be reserved: %+v", r.wall, cost, d)
	}
	return ref
}

// settle reports whether the lease was still live.
func (r *kindRig) settle(ref LeaseRef, cost Cost) bool {
	r.t.Helper()
	released, settled, err := r.holder.SettleMeters(ref, &cost, nil, r.now)
	if err != nil || released != settled {
		r.t.Fatalf("released %t, settled %t, %v", released, settled, err)
	}
	return released
}

func (r *kindRig) history() history {
	p := &r.holder.partitions[0]
	return p.history(p.find(r.key.ID))
}

// A kindOracle is the textbook version of a bucket or a fixed window, for the key of a kindRig.
type kindOracle interface {
	// decide returns the decision for cost, and counts nothing.
	decide(cost Cost) Decision
	// count counts an allowed request, and returns a function that corrects its cost.
	count(cost Cost) (settle func(real Cost))
	// changeTier is called when the rig has got another tier.
	changeTier()
	// typicalGap is the time in which the tier allows one unit.
	typicalGap() time.Duration
}

// A kindTrial does random things to a rig and an oracle, and compares each decision.
type kindTrial struct {
	*kindRig
	oracle kindOracle
	random *rand.Rand
	specs  []TierSpec
	open   []openLease
	// Each is the chance in 1,000 of such a step. Some trials have none, so that histories can get long.
	reserves, changes int
	load              float64 // how many requests come for each that the tier allows
	largestCost       uint32
	afterStep         func() // may be nil
}

type openLease struct {
	ref    LeaseRef
	cost   Cost
	settle func(real Cost)
}

func (k *kindTrial) run(steps int) {
	k.reserves, k.changes = k.random.IntN(2)*300, k.random.IntN(2)*4
	if k.changes > 0 { // a new tier reads the old one's ticks, so both nodes must have the same
		k.shift = k.shift.Round(1 << 21 * time.Millisecond)
		k.copy = k.newTable(k.now.Add(k.shift))
		k.holder.partitions[0].raiseLargest(MaxLimit, k.now) // as the policy of a node would
	}
	for step := range steps {
		if step%200 == 0 {
			k.load = []float64{0.3, 0.95, 1.05, 3}[k.random.IntN(4)]
			k.largestCost = []uint32{1, 3, k.tier.Limit()/8 + 1, k.tier.Limit() + 1}[k.random.IntN(4)]
		}
		gap := float64(k.oracle.typicalGap()) * float64(k.largestCost+1) / 2 / k.load
		k.pass(min(time.Duration(k.random.ExpFloat64()*gap), oneDay))
		k.step()
		if k.afterStep != nil {
			k.afterStep()
		}
	}
}

func (k *kindTrial) step() {
	cost := 1 + Cost(k.random.Uint32N(k.largestCost))
	switch n := k.random.IntN(1000); {
	case n < 5:
		k.handOff()
	case n < 50:
		k.follow()
	case n < 60:
		k.holder.Sweep(k.now, 1000)
	case n < 60+k.changes:
		k.changeTier()
	case n < 100:
		k.retry(cost)
	case n < 100+k.reserves/2 && len(k.open) > 0:
		k.settleOne()
	case n < 100+k.reserves && len(k.open) < 8:
		want := k.oracle.decide(cost)
		ref, got := k.tryReserve(cost)
		if settle := k.compare(cost, got, want); settle != nil {
			k.open = append(k.open, openLease{ref, cost, settle})
		}
	default:
		want := k.oracle.decide(cost)
		k.compare(cost, k.check(cost), want)
	}
}

// compare counts an allowed cost in the oracle, and compares got with what the oracle says.
func (k *kindTrial) compare(cost Cost, got, want Decision) (settle func(Cost)) {
	k.t.Helper()
	if want.Allowed {
		settle = k.oracle.count(cost)
		after := k.oracle.decide(1)
		want.Remaining, want.Reset = after.Remaining, after.Reset
		want.ResetAt, want.FixedReset = after.ResetAt, after.FixedReset
	}
	k.wantSame(cost, got, want)
	return settle
}

func (k *kindTrial) wantSame(cost Cost, got, want Decision) {
	k.t.Helper()
	got.Permit, got.EarlyRetryAfter, want.Exactness = 0, 0, Exact
	if got != want {
		k.t.Fatalf("%+v %+v at %v, cost %d:\n got %+v\nwant %+v", k.tier.Windows(), k.tier.Kind(), k.wall, cost, got, want)
	}
}

// retry checks that a denied cost passes after exactly its RetryAfter.
func (k *kindTrial) retry(cost Cost) {
	k.t.Helper()
	d := k.peek(cost)
	if k.wantSame(cost, d, k.oracle.decide(cost)); d.RetryAfter == 0 {
		return
	}
	if k.pass(d.RetryAfter - time.Millisecond); k.peek(cost).Allowed {
		k.t.Fatalf("at %v: %d units pass a millisecond before their wait of %v has ended", k.wall, cost, d.RetryAfter)
	}
	if k.pass(time.Millisecond); !k.peek(cost).Allowed {
		k.t.Fatalf("at %v: %d units are denied after their wait of %v", k.wall, cost, d.RetryAfter)
	}
}

func (k *kindTrial) settleOne() {
	i := k.random.IntN(len(k.open))
	l := k.open[i]
	k.open = append(k.open[:i], k.open[i+1:]...)
	real := Cost(k.random.Uint32N(uint32(l.cost)*3/2 + 2))
	if k.random.IntN(20) == 0 {
		real = Cost(k.random.Uint32N(min(4*k.tier.Limit(), MaxLimit)))
	}
	if k.settle(l.ref, real) {
		l.settle(real)
	}
}

func (k *kindTrial) changeTier() {
	for len(k.open) > 0 {
		k.settleOne()
	}
	k.tier = tierOfSpec(k.t, k.specs[k.random.IntN(len(k.specs))])
	k.largestCost = min(k.largestCost, k.tier.Limit()+1)
	k.check(0)
	k.oracle.changeTier()
}
