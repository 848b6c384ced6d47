package sim

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// TestSetUsage adds an operator who sets monthly counts to the runs of TestRestarts. It runs a twentieth
// of the seeds.
func TestSetUsage(t *testing.T) {
	runSeeds(t, max(1, *seeds/20), func(seed uint64, lines int) Result {
		return RunRestarts(seed, Options{Lines: lines, SetUsage: true, TwoVersions: newBaseVersion != nil})
	})
}

// A disk from outside a split has the units of lapsed reservations, but not their leases.
func TestAnOutdatedDiskGetsNoLapsedReservations(t *testing.T) {
	for _, seed := range []uint64{110, 173} {
		if r := RunRestarts(seed, Options{SetUsage: true}); r.Err != nil {
			t.Error(r)
		}
	}
}

const (
	busyCounts  = 6    // of each partition: they get requests, and are set one by one
	largeImport = 1100 // counts of one partition, which is more than a section remembers resets

	largeImportEvery = 4 // seeds
)

// setDate is the date of all wall clocks in runs that set counts.
var setDate = time.Date(2028, 3, 10, 12, 0, 0, 0, time.UTC)

// An operator sets monthly counts of keys and meters, lower, higher and to 0, while clients add to them.
// Unlike a real one, it doesn't wait for missing disks, as if it had run sluice forget. Its methods may
// be called on nil.
//
// Whenever all nodes have been up for long enough to merge their disks, each count must be the last
// value that was set plus the units since. If that value may be lost, an earlier one is accepted too.
type operator struct {
	w      *world
	tier   *limiter.Tier
	counts int // of each partition

	changes [][]*countChange // by partition, in the order in which they were made
	checked int              // how many counts were compared with a value that was set before a restart
}

// A countChange is an import, a single count that was set, or a request.
type countChange struct {
	entry
	first int      // the number of the count that it changes
	set   []uint32 // the new values of the counts from first on; nil for a request, which adds one unit
}

// scheduleOperator must be called before any node starts.
func (w *world) scheduleOperator(large bool) {
	windows := []limiter.Window{{Limit: limiter.MaxLimit, Per: limiter.CalendarMonth}}
	if w.chance(0.5) {
		windows[0].Limit = 10_000 // its ticks are milliseconds
	}
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "plan", Windows: windows})
	if err != nil {
		panic(err) // of constants
	}
	o := &operator{w: w, tier: tier, counts: busyCounts, changes: make([][]*countChange, w.partitions)}
	if large {
		o.counts, w.meters.maxKeys = largeImport, 10*largeImport
	}
	w.operator = o
	o.repeat(100*time.Millisecond, func(p partitionID) { o.send(p, w.rand.IntN(busyCounts), nil) })
	o.repeat(2*time.Second, func(p partitionID) { o.send(p, w.rand.IntN(busyCounts), o.someValues(1)) })
	o.repeat(10*time.Second, func(p partitionID) { o.send(p, 0, o.someValues(o.counts)) })
	o.repeat(2*time.Second, o.check)
}

// repeat calls do for some partition at random intervals of up to longest.
func (o *operator) repeat(longest time.Duration, do func(partitionID)) {
	w := o.w
	w.schedule(w.now.add(w.between(0, longest)), func() {
		do(partitionID(w.rand.IntN(w.partitions)))
		o.repeat(longest, do)
	})
}

func (o *operator) someValues(n int) []uint32 {
	values := make([]uint32, n)
	for i := range values {
		values[i] = uint32(o.w.rand.IntN(5) * 1000)
	}
	return values
}

// countKey returns the key of a count. Every other one is a meter of the key before it.
func countKey(p partitionID, count int) limiter.Key {
	n := uint64(count/2 + 1)
	k := limiter.Key{Partition: p, ID: limiter.IdentityOf(n<<41, n*0x9e3779b97f4a7c15)}
	if count%2 == 1 {
		return k.Meter("tokens")
	}
	return k
}

// tableOf returns nil if the node may not decide, or runs the release before.
func (o *operator) tableOf(n *node, p partitionID) *limiter.Table {
	e, ok := n.store.(todayEngine)
	if !ok || !n.mayDecide(int(p)) {
		return nil
	}
	e.SetWallClock(n.local(), setDate)
	return e.Table
}

// send makes a countChange. Counts are not set during a split, as the manual says.
func (o *operator) send(p partitionID, first int, set []uint32) {
	w, call := o.w, new(o.w.newCall(p))
	call.decide = func(n *node, _ instant, _ moment) bool {
		table := o.tableOf(n, p)
		if table == nil || set != nil && w.now < w.ledger.inexactUntil {
			return false
		}
		if set == nil && !table.Check(countKey(p, first), o.tier, 1, n.local()).Allowed {
			return false
		}
		for i, used := range set {
			update := limiter.UsageUpdate{Key: countKey(p, first+i), Per: limiter.CalendarMonth, RenewsOn: 1, Used: used}
			if _, err := table.SetUsage(update, n.local()); err != nil {
				if i > 0 {
					w.fail("%s can't set count %d of partition %d: %v", n.name, first+i, p, err)
				}
				return false
			}
		}
		if set != nil {
			w.logf("%s sets %d counts of partition %d from number %d on: %v", n.name, len(set), p, first, set[:min(len(set), busyCounts)])
		}
		c := &countChange{entry{at: w.now, node: n, life: n.life, mayBeLost: w.now < w.ledger.inexactUntil}, first, set}
		o.changes[p] = append(o.changes[p], c)
		call.whenReplicated(n, func(safe bool) { c.answered = safe })
		return true
	}
	call.send()
}

// mayMergeAfter reports whether a node's disk may have been merged after the given moment, or still will be.
func (o *operator) mayMergeAfter(at moment) bool {
	return slices.ContainsFunc(o.w.nodes, func(n *node) bool { return !n.up || n.draining || at.since(n.wokeAt) < lateMergeTime })
}

// check compares the counts of a partition with their bounds, unless a disk may still have to be merged.
func (o *operator) check(p partitionID) {
	w := o.w
	if w.now < w.ledger.inexactUntil || o.mayMergeAfter(w.now) {
		return
	}
	for _, n := range w.nodes {
		table := o.tableOf(n, p)
		for count := 0; table != nil && count < o.counts; count++ {
			u, err := table.Usage(limiter.UsageQuery{Key: countKey(p, count), Tier: o.tier}, n.local())
			if err != nil {
				break
			}
			least, most, setAt := o.bounds(p, count)
			if got := int(u.Windows[0].Used); got < least || got > most {
				w.fail("%s has %d in count %d of partition %d, want %d to %d as set at %v", n.name, got, count, p, least, most, time.Duration(setAt))
			}
			if setAt != never && setAt < w.restarts.ended {
				o.checked++
			}
		}
	}
}

// bounds returns the least and the most that a count may be, and when it was last set for certain.
func (o *operator) bounds(p partitionID, count int) (least, most int, setAt moment) {
	least = math.MaxInt
	sure, all := 0, 0 // requests since the change
	for _, c := range slices.Backward(o.changes[p]) {
		isSure := c.answered && !c.mayBeLost
		switch {
		case c.set == nil && c.first == count:
			if all++; isSure {
				sure++
			}
		case c.first <= count && count < c.first+len(c.set):
			used := int(c.set[count-c.first])
			least, most = min(least, used+sure), max(most, used+all)
			if !isSure {
				continue
			}
			return least, most, c.at
		}
	}
	return 0, max(most, all), never
}

// entries returns the changes of all partitions.
func (o *operator) entries() (all []*entry) {
	for p := 0; o != nil && p < len(o.changes); p++ {
		for _, c := range o.changes[p] {
			all = append(all, &c.entry)
		}
	}
	return all
}

// noteLoss allows that all changes so far are lost.
func (o *operator) noteLoss() {
	for _, e := range o.entries() {
		e.mayBeLost = true
	}
}

// noteRestart allows that the changes are lost which no disk has. had is restarts.had.
func (o *operator) noteRestart(had map[*node][]moment) {
	for p := 0; o != nil && p < len(o.changes); p++ {
		until := never
		for _, complete := range had {
			until = max(until, complete[p])
		}
		for _, c := range o.changes[p] {
			c.mayBeLost = c.mayBeLost || c.at > until
		}
	}
}

// outdateADisk may kill a node some time before the others end, so that its disk lacks the last
// counts. An import often follows.
func (o *operator) outdateADisk() {
	if o == nil || o.w.chance(0.4) || o.w.upCount() < 2 || !o.w.allCopied() {
		return
	}
	w := o.w
	if n := w.anyNode(); n.up {
		n.kill()
		for p := range partitionID(w.partitions) {
			if w.chance(0.7) {
				w.schedule(w.now.add(w.between(0, time.Second)), func() { o.send(p, 0, o.someValues(o.counts)) })
			}
		}
		w.run(w.now.add(w.between(time.Second, 4*time.Second)))
	}
}

func (o *operator) checkedCounts() int {
	if o == nil {
		return 0
	}
	return o.checked
}
