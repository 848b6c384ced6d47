package sim

import (
	"testing"
	"time"

	"github.com/overten/sluice/internal/timezone"
	"github.com/overten/sluice/limiter"
)

// TestCalendars adds clients with calendar windows to the runs of TestSeeds and TestRestarts. It runs a
// tenth of the seeds.
func TestCalendars(t *testing.T) {
	runSeeds(t, max(1, *seeds/10), func(seed uint64, lines int) Result {
		o := optionsOf(seed)
		o.Lines, o.Engine, o.Calendar, o.TwoVersions = lines, true, true, newBaseVersion != nil
		o.Slow = hasSlowNodes(seed)
		if seed%7 == 0 {
			return RunRestarts(seed, o)
		}
		return Run(seed, o)
	})
}

const (
	allowance    = 150             // units in a period
	periodLength = 6 * time.Second // of a day or month, in the simulation's time
	maxClockSkew = 3 * time.Second
)

// A calendar has clients that use up allowances, on nodes whose wall clocks disagree and jump. Days pass
// fast enough for several boundaries in a run. Two of three runs have a time zone. Its methods may be called on nil.
//
// After each decision it checks, for the key's windows and for its meter:
//   - The period is not before the node's own, nor before one that has units, nor after that of every clock.
//   - It counts all units that clients got in it, and no others. So no period is granted twice.
//   - A request is denied only if it doesn't fit.
type calendar struct {
	w       *world
	tier    *limiter.Tier
	day     time.Duration   // how long a day takes
	first   time.Time       // the date at moment 0
	stopped moment          // the clocks stand still from then on, so that the last period outlasts all merges
	skew    []time.Duration // by node
	latest  limiter.Date    // the end of the latest period that a clock has shown

	units   [][]*periodUnit // by partition
	crashed bool            // a node may have taken units with it that it hadn't merged yet
	periods map[limiter.Date]bool
}

// periodEnds are the ends of the current periods of the meter and of the key. They differ if a merge has
// brought the next period of only one so far.
type periodEnds [2]limiter.Date

// A periodUnit is a unit, and the ends of the periods in which it was taken.
type periodUnit struct {
	entry
	ends            periodEnds
	reserved        bool // by a reservation
	refundConfirmed bool // a node has said that the settlement counts, perhaps during a split
}

// scheduleCalendar lets clients ask until the given moment. The clocks stop at stopped.
func (w *world) scheduleCalendar(stopped, until moment) {
	c := &calendar{
		w: w, day: periodLength / 30, first: time.Date(2027, 12, 1+w.rand.IntN(60), 12, 0, 0, 0, time.UTC), stopped: stopped,
		skew: make([]time.Duration, len(w.nodes)), units: make([][]*periodUnit, w.partitions), periods: map[limiter.Date]bool{},
	}
	windows := []limiter.Window{{Limit: allowance, Per: limiter.CalendarMonth}}
	if w.chance(0.25) {
		windows[0].Per, c.day = limiter.CalendarDay, periodLength
	}
	zone, _ := timezone.Load([]string{"UTC", "America/Santiago", "Pacific/Kiritimati"}[w.rand.IntN(3)])
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "plan", Windows: windows, Meters: []limiter.MeterSpec{{Name: "tokens", Windows: windows}}, Zone: zone})
	if err != nil {
		panic(err) // of constants
	}
	c.tier, w.calendar = tier.RenewingOn([]int{1, 17, 31}[w.rand.IntN(3)]), c
	for i := range c.skew {
		c.skew[i] = w.between(-maxClockSkew, maxClockSkew)
	}
	var step func()
	step = func() {
		if w.chance(0.01) {
			c.skew[w.anyNode().index] = w.between(-maxClockSkew, maxClockSkew)
		}
		if w.now < until {
			c.request(limiter.PartitionID(w.rand.IntN(min(w.partitions, 2)))).send()
			w.schedule(w.now.add(w.between(0, 60*time.Millisecond)), step)
		}
	}
	w.schedule(w.now, step)
}

func calendarKey(p limiter.PartitionID) limiter.Key {
	return limiter.Key{Partition: p, ID: limiter.IdentityOf(1<<40, 1<<63)}
}

// tableOf sets the wall clock of a node's table, and returns the table and the end of the clock's period.
// The table is nil if the node runs the release before, which only has to carry the counts.
func (c *calendar) tableOf(n *node, now instant) (*limiter.Table, limiter.Date) {
	e, ok := n.store.(todayEngine)
	if !ok {
		return nil, 0
	}
	noon := c.first.AddDate(0, 0, int((time.Duration(min(c.w.now, c.stopped))+c.skew[n.index]+maxClockSkew)/c.day))
	e.SetWallClock(now, c.localTime(noon))
	end := noon.AddDate(0, 0, 1)
	for c.day < periodLength && end.Day() != c.tier.RenewsOn() && (c.tier.RenewsOn() < 31 || end.AddDate(0, 0, 1).Day() != 1) {
		end = end.AddDate(0, 0, 1)
	}
	own := limiter.Date(end.Unix() / 86400)
	c.latest = max(c.latest, own)
	return e.Table, own
}

// localTime returns a time on the same date as noon, but in the tier's zone. In UTC it has another date.
func (c *calendar) localTime(noon time.Time) time.Time {
	zone := c.tier.Zone()
	if zone == nil {
		return noon
	}
	hour := 23
	if _, offset := noon.In(zone).Zone(); offset > 0 {
		hour = 2
	}
	return time.Date(noon.Year(), noon.Month(), noon.Day(), hour, 0, 0, 0, zone)
}

// request returns a check, or a reservation that is mostly settled later.
func (c *calendar) request(p limiter.PartitionID) *call {
	w, call := c.w, new(c.w.newCall(p))
	w.leases.lastID++
	id, cost, reserves := w.leases.lastID, limiter.Cost(1+w.rand.IntN(4)), w.chance(0.5)
	call.decide = func(n *node, read instant, readAt moment) bool {
		table, own := c.tableOf(n, read)
		if table == nil {
			return false
		}
		ends, fits := c.checkCounts(n, table, p, own, cost, read)
		if ends == (periodEnds{}) {
			return false
		}
		meters := limiter.Meters{{Name: "tokens", Cost: cost}}
		a := limiter.Acquisition{Key: calendarKey(p), Tier: c.tier, Run: limiter.RunHashOf(id, 0), TTL: maxTTL, Nonce: id, Cost: &cost, NoSlot: true, Meters: &meters}
		var g limiter.Grant
		if reserves {
			g, _ = table.Acquire(&a, read)
		} else {
			g.Granted = table.CheckMeters(limiter.KeyCheck{Key: a.Key, Tier: c.tier, Cost: cost}, meters, read).Allowed
		}
		if g.Granted != fits {
			w.fail("%s answers %v to %d units of partition %d", n.name, g.Granted, cost, p)
		}
		if !g.Granted {
			return true
		}
		units := c.record(n, p, ends, int(cost), readAt)
		for _, u := range units {
			u.reserved = reserves
		}
		call.whenReplicated(n, func(safe bool) {
			if c.confirm(units, safe); safe && reserves {
				ref := limiter.LeaseRef{Key: a.Key, Run: a.Run, Nonce: g.Nonce, NoSlot: true}
				w.schedule(w.now.add(w.between(0, maxTTL)), c.settlement(ref, units).send)
			}
		})
		return true
	}
	return call
}

// settlement returns a call that settles the reservation of units.
func (c *calendar) settlement(ref limiter.LeaseRef, units []*periodUnit) *call {
	w, p := c.w, ref.Key.Partition
	call, cost := new(w.newCall(p)), w.rand.IntN(len(units)+3)
	call.deadline = call.deadline.add(maxTTL)
	call.decide = func(n *node, read instant, readAt moment) bool {
		table, _ := c.tableOf(n, read)
		if table == nil {
			return false
		}
		released, settled, err := table.SettleMeters(ref, new(limiter.Cost(cost)), limiter.Meters{{Name: "tokens", Cost: limiter.Cost(cost)}}, read)
		if err != nil || !released && !w.leases.inexact() { // otherwise a merge may count it
			return err == nil
		}
		more, less := c.record(n, p, units[0].ends, cost-len(units), readAt), units[min(cost, len(units)):]
		for _, u := range less {
			u.returned = true
		}
		call.whenReplicated(n, func(safe bool) {
			c.confirm(more, safe && released && settled)
			for _, u := range less {
				u.refundConfirmed = safe && settled
				if safe && settled && u.at >= w.ledger.inexactUntil { // otherwise the other side of a split may have it
					u.freedAt, u.returnUncopied = w.now, len(n.machine.RegisteredCopies(p)) == 0
				}
			}
		})
		return true
	}
	return call
}

func (c *calendar) record(n *node, p limiter.PartitionID, ends periodEnds, count int, at moment) (units []*periodUnit) {
	for range count {
		units = append(units, &periodUnit{at: at, node: n, life: n.life, ends: ends})
	}
	c.units[p], c.periods[ends[1]] = append(c.units[p], units...), true
	return units
}

func (c *calendar) confirm(units []*periodUnit, safe bool) {
	for _, u := range units {
		u.answered = safe
	}
}

// checkCounts compares what a node counts with what clients got. It returns the ends of the current
// periods, or zero if the node may not decide, and whether cost fits.
func (c *calendar) checkCounts(n *node, table *limiter.Table, p limiter.PartitionID, own limiter.Date, cost limiter.Cost, now instant) (ends periodEnds, fits bool) {
	fits = true
	for i, tier := range []*limiter.Tier{c.tier.Meter("tokens"), c.tier} {
		key := calendarKey(p)
		if tier != c.tier {
			key = key.Meter("tokens")
		}
		_, states := table.Explain(key, tier, 0, now)
		if states == nil {
			return periodEnds{}, false
		}
		s, end := states[0], states[0].End
		ends[i], fits = end, fits && s.Remaining >= uint32(cost)
		least, most, newest := c.bounds(p, i, end)
		if end < max(own, newest) || end > c.latest || int(s.Used) < least || int(s.Used) > most {
			c.w.fail("%s counts %d units of %s in partition %d until %v, want %d to %d until %v at least",
				n.name, s.Used, tier.Ref(), p, end.Time(), least, most, max(own, newest).Time())
		}
	}
	return ends, fits
}

// bounds returns how many units the period that ends on the given date must have, how many it may have,
// and the end of the latest period that must have any. count is an index of periodEnds.
func (c *calendar) bounds(p limiter.PartitionID, count int, end limiter.Date) (least, most int, newest limiter.Date) {
	l := &c.w.ledger
	merged := !c.crashed && c.w.restarts == nil && c.w.now.since(c.stopped) > settleTime // so even the units of a split count
	for _, u := range c.units[p] {
		required := l.mustCount(&u.entry) || merged && u.answered && !u.returned
		if required {
			newest = max(newest, u.ends[count])
		}
		if u.ends[count] == end && required {
			least++
		}
		refunded := u.freedAt > 0 || merged && u.refundConfirmed && c.w.base == nil
		if u.ends[count] == end && !refunded {
			most++
		}
	}
	return least, most, newest
}

// entries returns the units of a partition, or of all for a negative p.
func (c *calendar) entries(p int) (all []*entry) {
	for i := 0; c != nil && i < len(c.units); i++ {
		for _, u := range c.units[i] {
			if p < 0 || p == i {
				all = append(all, &u.entry)
			}
		}
	}
	return all
}

func (c *calendar) noteCrash() {
	if c != nil {
		c.crashed = true
	}
}

// noteLateDisk allows that the reservations are lost which a disk may have as open.
func (c *calendar) noteLateDisk() {
	for p := 0; c != nil && p < len(c.units); p++ {
		for _, u := range c.units[p] {
			u.mayBeLost = u.mayBeLost || u.reserved && c.w.restarts.ended.since(u.at) < maxTTL+time.Second
		}
	}
}

// periodCount returns in how many periods units were taken.
func (c *calendar) periodCount() int {
	if c == nil {
		return 0
	}
	return len(c.periods)
}
