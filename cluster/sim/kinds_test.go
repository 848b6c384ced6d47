package sim

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// TestKinds adds clients with token buckets and fixed windows to the runs of TestSeeds and TestRestarts. It
// runs a tenth of the seeds.
func TestKinds(t *testing.T) {
	runSeeds(t, max(1, *seeds/10), func(seed uint64, lines int) Result {
		o := optionsOf(seed)
		o.Lines, o.Engine, o.Kinds, o.TwoVersions = lines, true, true, newBaseVersion != nil
		o.Slow = hasSlowNodes(seed)
		if seed%7 == 0 {
			return RunRestarts(seed, o)
		}
		return Run(seed, o)
	})
}

const (
	burst        = 20                    // units
	refillTime   = 50 * time.Millisecond // of one unit
	fixedLimit   = 60                    // units
	fixedPeriod  = 3 * time.Second
	maxFixedSkew = 50 * time.Millisecond // of a node's wall clock
	// boundaryMargin is how near to a boundary a unit may count in either period.
	boundaryMargin = 250*time.Millisecond + 2*maxFixedSkew
)

// kindClients have token buckets and fixed windows. They keep their buckets from filling for much
// longer than a history is kept, so that summaries replace its entries, on holders, copies and disks.
//
// Before each decision it compares the node's count with two textbook counts: one of the units that every
// holder must know, and one of all that any node has admitted. Its methods may be called on nil.
type kindClients struct {
	w    *world
	keys []*kindKey
	skew []time.Duration // by node
}

type kindKey struct {
	limiter.Key
	tier     *limiter.Tier
	reserves bool     // half of its requests are reservations
	units    []*entry // in the order of their decisions
}

// scheduleKinds lets clients ask until the given moment.
func (w *world) scheduleKinds(until moment) {
	k := &kindClients{w: w}
	w.kinds = k
	for range w.nodes {
		k.skew = append(k.skew, w.between(-maxFixedSkew, maxFixedSkew))
	}
	for i := range 4 {
		key := &kindKey{
			Partition: limiter.PartitionID(w.rand.IntN(w.partitions)), ID: limiter.IdentityOf(uint64(i+2)<<40, uint64(i+1)<<60),
			tier: todayKindTiers[[]string{"bucket", "fixed"}[i%2]], reserves: i >= 2,
		}
		k.keys = append(k.keys, key)
		k.keepAsking(key, until)
	}
}

// keepAsking sends a little more than the key's limit, and pauses for 3 of every 15 seconds.
func (k *kindClients) keepAsking(key *kindKey, until moment) {
	w := k.w
	if w.now >= until {
		return
	}
	if time.Duration(w.now)%(15*time.Second) > 3*time.Second {
		k.request(key).send()
	}
	w.schedule(w.now.add(w.between(0, 3*refillTime)), func() { k.keepAsking(key, until) })
}

// tableOf sets the wall clock of a node's table, and returns that. It is nil if the node runs the release
// before, which only has to accept the changes.
func (k *kindClients) tableOf(n *node) *limiter.Table {
	e, ok := n.store.(todayEngine)
	if !ok {
		return nil
	}
	e.SetWallClock(n.local(), time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(k.w.now)+k.skew[n.index]))
	return e.Table
}

// request returns a check, or a reservation that is settled later.
func (k *kindClients) request(key *kindKey) *call {
	w, call := k.w, new(k.w.newCall(key.Partition))
	w.leases.lastID++
	id, cost, reserves := w.leases.lastID, limiter.Cost(1+w.rand.IntN(3)), key.reserves && w.chance(0.5)
	call.decide = func(n *node, read instant, readAt moment) bool {
		table := k.tableOf(n)
		if table == nil {
			return false
		}
		_, states := table.Explain(key.Key, key.tier, 0, read)
		if states == nil {
			return false
		}
		k.checkCount(n, key, int(states[0].Used), readAt)
		a := limiter.Acquisition{Key: key.Key, Tier: key.tier, Run: limiter.RunHashOf(id, 0), TTL: maxTTL, Nonce: id, Cost: &cost, NoSlot: true}
		var g limiter.Grant
		if reserves {
			g, _ = table.Acquire(&a, read)
		} else {
			g.Granted = table.Check(key.Key, key.tier, cost, read).Allowed
		}
		if g.Granted != (states[0].Remaining >= uint32(cost)) {
			w.fail("%s answers %v to %d units of %s, of which %d remain", n.name, g.Granted, cost, key.tier.Name(), states[0].Remaining)
		}
		if !g.Granted {
			return true
		}
		units := key.record(n, int(cost), readAt)
		call.whenReplicated(n, func(safe bool) {
			if confirmAll(units, safe); safe && reserves {
				ref := limiter.LeaseRef{Key: a.Key, Run: a.Run, Nonce: g.Nonce, NoSlot: true}
				w.schedule(w.now.add(w.between(0, maxTTL/2)), k.settlement(key, ref, units).send)
			}
		})
		return true
	}
	return call
}

// settlement returns a call that settles the reservation of units.
func (k *kindClients) settlement(key *kindKey, ref limiter.LeaseRef, units []*entry) *call {
	w := k.w
	call, cost := new(w.newCall(key.Partition)), w.rand.IntN(len(units)+3)
	call.decide = func(n *node, read instant, readAt moment) bool {
		table := k.tableOf(n)
		if table == nil {
			return false
		}
		released, settled, err := table.SettleMeters(ref, new(limiter.Cost(cost)), nil, read)
		if err != nil {
			return false
		}
		more, less := key.record(n, cost-len(units), readAt), units[min(cost, len(units)):]
		for _, e := range more {
			if e.forced = true; key.tier.Kind().Fixed {
				e.at = units[0].at // it belongs to the period of the reservation
			}
		}
		for _, e := range less {
			e.returned = true
		}
		call.whenReplicated(n, func(safe bool) {
			confirmAll(more, safe && released && settled)
			for _, e := range less {
				if safe && settled && e.at >= w.ledger.inexactUntil { // otherwise the other side of a split may have it
					e.freedAt, e.returnUncopied = w.now, len(n.machine.RegisteredCopies(key.Partition)) == 0
				}
			}
		})
		return true
	}
	return call
}

func (key *kindKey) record(n *node, count int, at moment) (units []*entry) {
	for range count {
		units = append(units, &entry{at: at, decided: n.w.now, node: n, life: n.life})
	}
	key.units = append(key.units, units...)
	return units
}

func confirmAll(units []*entry, safe bool) {
	for _, e := range units {
		e.answered = safe
	}
}

// checkCount fails the run unless used, the node's count as of the moment read, is within the bounds.
func (k *kindClients) checkCount(n *node, key *kindKey, used int, read moment) {
	if k.w.base != nil {
		return // a policy with these windows is not applied until all nodes are upgraded
	}
	bounds := k.bucketBounds
	if key.tier.Kind().Fixed {
		bounds = k.fixedBounds
	}
	if least, most := bounds(key, read); used < least || used > most {
		k.w.fail("%s counts %d units of %s in partition %d, want %d to %d (reservations: %t)",
			n.name, used, key.tier.Name(), key.Partition, least, most, key.reserves)
	}
}

func (k *kindClients) late() time.Duration { return max(expirySlack, k.w.net.maxLateExpiry()) }

// mayCount reports whether a node may still count a unit.
func (k *kindClients) mayCount(e *entry) bool {
	return e.freedAt == 0 || e.mayStay || e.decided < k.w.ledger.inexactUntil
}

func (k *kindClients) bucketBounds(key *kindKey, read moment) (least, most int) {
	var surely, possibly []moment
	for _, e := range key.units {
		if k.w.ledger.mustCount(e) {
			surely = append(surely, e.at)
		}
		if k.mayCount(e) {
			possibly = append(possibly, e.decided.add(k.late()))
		}
	}
	ceiling := burst
	if key.reserves {
		ceiling *= 2
	}
	// The nodes' clocks run at slightly different speeds.
	return textbookDebt(surely, burst, k.w.now.add(refillTime)), textbookDebt(possibly, ceiling, read)
}

// textbookDebt returns how many units a bucket lacks at the moment now, rounded up, if one was taken at each
// of the moments. Those may be later than now.
func textbookDebt(taken []moment, ceiling int, now moment) int {
	slices.Sort(taken)
	var fullAt moment
	for _, at := range taken {
		fullAt = min(max(fullAt, at).add(refillTime), at.add(time.Duration(ceiling)*refillTime))
	}
	return int(math.Ceil(float64(max(fullAt.since(now), 0)) / float64(refillTime)))
}

func (k *kindClients) fixedBounds(key *kindKey, read moment) (least, most int) {
	periodOf := func(at moment) moment { return at - at%moment(fixedPeriod) }
	earliest, latest := periodOf(read.add(-maxFixedSkew)), periodOf(k.w.now.add(boundaryMargin))
	for _, e := range key.units {
		if k.w.ledger.mustCount(e) && e.at >= latest.add(boundaryMargin) {
			least++
		}
		// A refund ends with the period on the clock of the node that granted it, which may be ahead of this one's.
		tooLate := periodOf(e.freedAt.add(maxFixedSkew)) > periodOf(e.at.add(-maxFixedSkew))
		if (k.mayCount(e) || tooLate) && e.decided >= earliest.add(-boundaryMargin-k.late()) {
			most++
		}
	}
	return min(least, fixedLimit), most
}

// entries returns the units of a partition, or of all for a negative p.
func (k *kindClients) entries(p int) (all []*entry) {
	for i := 0; k != nil && i < len(k.keys); i++ {
		if key := k.keys[i]; p < 0 || p == int(key.Partition) {
			all = append(all, key.units...)
		}
	}
	return all
}
