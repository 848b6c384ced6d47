package limiter

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// A meter is a further count of a key, such as its tokens, with windows of its own. Its history is a record like that of a key, in the
// key's partition. So one lock covers a key and its meters, and copies, files and merges need not know what a meter is.
//
// What a lease takes of a meter is a reservation in the meter's record, with the lease's run and nonce: see meterlease.go.

// Bounds of a tier with meters.
const (
	MaxTierMeters = 64
	MaxLimitsName = 256 // bytes of its name, in place of MaxTierName: limits that a call brings are their own name
)

// A MeterSpec says what a tier allows of one meter.
type MeterSpec struct {
	Name    string
	Windows []Window // one to MaxWindows
}

// A Meter is one meter in a call. The caller sets Name and Cost, and perhaps MinCost with
// HasMinCost. The table sets the rest.
type Meter struct {
	Name string
	Cost Cost // 0: the meter must have room for one unit, and nothing is taken
	// With HasMinCost, an acquisition may lower Cost as far as MinCost, but not below 1, to suit the
	// meter's limit and what is left of it. MinCost must not be above Cost. A check must not set it.
	MinCost Cost

	// Decision is what this meter says by itself, also of a shadow tier. Its cost was counted only if the call as a whole was allowed. A meter
	// that the tier lacks counts nothing, and has a Limit of 0. It allows all, unless the tier excludes it.
	Decision
	Reserved   uint32        // with ReasonRateLimited: the estimates that leases may give back to the window with the longest wait
	HasMinCost bool          // see MinCost
	Fitted     bool          // the table has applied MinCost, and Cost is the result
	Shadow     bool          // the caller has passed the Decision to Shade
	Windows    []WindowState // if the call asked for them, or a window or meter denied it
}

// Meters are the meters that a call names, each once. The call takes its cost and those of all meters, or nothing. Beside meters a cost of 0
// leaves the tier's windows out: they are reported, but neither count nor deny the call.
type Meters []Meter

// list returns the meters; ms may be nil.
func (ms *Meters) list() Meters {
	if ms == nil {
		return nil
	}
	return *ms
}

// allow reports whether no meter denies the call.
func (ms Meters) allow() bool {
	for i := range ms {
		if !ms[i].Allowed {
			return false
		}
	}
	return true
}

// join makes d, which is what the tier's windows say, the decision of the whole call, in place. With no meters d stays. The
// meters must have been decided. If one denies, d is a denial. Of several denials by windows and meters, an excluded meter
// prevails, else one that no wait helps, else the one with the longest wait; each prevails over the lack of a slot. Exactness becomes the least sure of all.
// Limit and Remaining stay.
func (ms Meters) join(d *Decision) {
	earliest := cmp.Or(d.EarlyRetryAfter, d.RetryAfter)
	for i := range ms {
		m := &ms[i]
		earliest = max(earliest, cmp.Or(m.EarlyRetryAfter, m.RetryAfter))
		d.Exactness, d.FullRetryAfter = max(d.Exactness, m.Exactness), max(d.FullRetryAfter, m.FullRetryAfter)
		if !m.Allowed && (d.Allowed || d.Reason == ReasonConcurrencyLimited || m.Reason == ReasonNotInPlan || d.RetryAfter > 0 && (m.RetryAfter == 0 || m.RetryAfter > d.RetryAfter)) {
			if d.Allowed, d.Reason, d.RetryAfter = false, m.Reason, m.RetryAfter; m.RetryAfter > 0 {
				d.Reset, d.ResetDate, d.ResetAt, d.FixedReset = m.RetryAfter, m.ResetDate, m.ResetAt, m.FixedReset
			}
		}
	}
	if d.RetryAfter != min(d.FullRetryAfter, PendingWait) { // a limit denies the call whatever becomes of the pending leases
		d.FullRetryAfter = 0
	}
	d.setEarlyRetry(earliest)
}

// Denier returns the meter whose denial is that of the whole call, which was decided as d: one that no wait helps, else the one
// with the longest wait. It returns nil if the call was allowed, or denied by something else. The result points into ms.
func (ms Meters) Denier(d *Decision) *Meter {
	for i := range ms {
		if m := &ms[i]; !d.Allowed && !m.Allowed && (m.Limit > 0 || m.Reason == ReasonNotInPlan) && m.Reason == d.Reason && m.RetryAfter == d.RetryAfter {
			return m
		}
	}
	return nil
}

// Meter returns the Key under which the meter of that name is counted for k. [Table.Inspect] and [Table.Reset] take it.
func (k Key) Meter(name string) Key { return k.shifted(meterShift(name)) }

// meterShift returns what turns the identity of a key into that of its meter. Identities are keyed hashes, so no client can make up a key
// that has the result.
func meterShift(name string) Identity {
	return shiftOf("sluice meter v1 " + name)
}

func shiftOf(text string) Identity {
	sum := sha256.Sum256([]byte(text))
	return Identity{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

func (k Key) shifted(by Identity) Key {
	return Key{k.Partition, Identity{k.ID.hi ^ by.hi, k.ID.lo ^ by.lo}}
}

// Meters returns the meters of the tier, sorted by [Tier.MeterName]: each is a tier by which the record of [Key.Meter] is decided. The
// caller must not change the slice.
func (t *Tier) Meters() []*Tier { return t.meters }

// Meter returns the tier's meter of that name, as Meters has it; nil if there is none.
func (t *Tier) Meter(name string) *Tier {
	for _, m := range t.meters {
		if m.meter == name {
			return m
		}
	}
	return nil
}

// MeterName returns the name of the meter that t is, "" if t is no meter. Its Name is that of the tier that has the meter, and its Ref
// is that tier's, followed by # and the meter's name.
func (t *Tier) MeterName() string { return t.meter }

// addMeters checks specs, makes a tier of each, and adds them to t.meters, sorted by name. t comes from newTier and is not shared
// yet. The error names the wrong meter and field; t must not be used then.
func (t *Tier) addMeters(specs []MeterSpec) error {
	if len(specs) > MaxTierMeters {
		return fmt.Errorf("meters: there are %d, must be at most %d", len(specs), MaxTierMeters)
	}
	for i, spec := range specs {
		if spec.Name == "" || t.Meter(spec.Name) != nil || t.Excludes(spec.Name) {
			return fmt.Errorf("meters[%d]: name must not be empty, nor that of another meter", i)
		}
		if len(spec.Windows) == 0 {
			return fmt.Errorf("meters[%d]: windows: there are 0, must be 1 to %d", i, MaxWindows)
		}
		m, err := newTier(TierSpec{
			Name: t.spec.Name, Windows: spec.Windows, Shadow: t.spec.Shadow, Kind: t.spec.MeterKinds[spec.Name], Zone: t.spec.Zone,
			PeriodsOnly: t.spec.PeriodsOnly,
		})
		if err != nil {
			return fmt.Errorf("meters[%d]: %w", i, err)
		}
		m.meter, m.shift, m.ref = spec.Name, meterShift(spec.Name), t.ref+"#"+spec.Name
		t.meters = append(t.meters, m)
	}
	for name := range t.spec.MeterKinds {
		if t.Meter(name) == nil {
			return fmt.Errorf("meter kinds: there is no meter %q", name)
		}
	}
	slices.SortFunc(t.meters, func(a, b *Tier) int { return strings.Compare(a.meter, b.meter) })
	return nil
}

// A meterTally is a meter of a call while the call is decided. Its methods need the lock of the key's partition.
type meterTally struct {
	tally
	*Meter
}

// decideMeters decides each of the meters for the key k by itself, sets its answer in meters, and counts nothing. A meter that
// tier lacks is allowed unless it is excluded. For each other one it appends a tally, which points into meters, to tallies, which may be nil, and
// returns that. The caller must conclude each, also after a denial, and insert the missing record of one that is to be counted.
// The key's partition must be locked, and mayDecide true.
func (t *Table) decideMeters(tallies []meterTally, k Key, tier *Tier, sponsor Sponsor, meters Meters, now Instant) []meterTally {
	for i := range meters {
		m := &meters[i]
		m.Decision, m.Reserved, m.Fitted, m.Windows = Decision{}, 0, false, nil
		of := tier.Meter(m.Name)
		if of == nil {
			if m.Allowed = !tier.Excludes(m.Name); !m.Allowed {
				m.Reason = ReasonNotInPlan
			}
			continue
		}
		tallies = append(tallies, meterTally{Meter: m})
		s := &tallies[len(tallies)-1]
		s.begin(t, k.shifted(of.shift), of, sponsor, now)
		s.ev.measure()
		if m.HasMinCost && m.Cost > 0 {
			s.decideFitted()
		} else {
			s.decideCost()
		}
	}
	return tallies
}

// decideCost sets the meter's answer for its Cost. s.ev must have measured.
func (s *meterTally) decideCost() {
	s.ev.decide(s.Cost, &s.Decision)
	if s.Reason == ReasonRateLimited {
		s.ev.setReset(&s.Decision, s.RetryAfter) // an acquisition joins the meters before it concludes them
		s.noteReserved()
	}
}

// decideFitted is decideCost for a meter with a MinCost, and may lower its Cost.
//
// What exceeds the minimum gets at most half of the limit, because a larger reservation would starve
// while smaller ones keep the window from emptying. A key without other reservations gets what is left,
// so that it can use all of its limit. Its next call finds that reservation, so only one can overshoot.
func (s *meterTally) decideFitted() {
	limit := Cost(s.ev.tier.minLimit)
	s.Cost, s.Fitted = max(min(s.Cost, s.MinCost+limit/2, limit), s.MinCost, 1), true
	s.decideCost()
	if s.Reason != ReasonRateLimited || s.Reserved > 0 {
		return
	}
	var state Decision
	s.ev.report(&state)
	s.Cost, s.Decision = max(Cost(state.Remaining), s.MinCost, 1), Decision{}
	s.decideCost()
}

// allowMeters lifts the denials of meters that an earlier try of the check has already counted in.
func allowMeters(meters []meterTally) {
	for i := range meters {
		m := meters[i].Meter
		m.Decision, m.Reserved = Decision{Allowed: true, Exactness: m.Exactness}, 0
	}
}

// noteReserved completes a meter's denial with ReasonRateLimited. It sets Reserved and EarlyRetryAfter, and
// marks the denial as provisional if only pending leases are in the way. It first forgets up to expireBatch expired leases.
// Without leases it changes nothing. s.ev must have measured, and the partition must be locked.
func (s *meterTally) noteReserved() {
	set := s.partition.sets.get(s.ev.h.record)
	if set == nil {
		return
	}
	set.expire(s.ev.now, s.partition.lostLeases())
	i := s.ev.slowestWindow(s.Cost)
	units := set.reservedSince(s.ev.windowStart(i), s.ev.now)
	s.Reserved = uint32(min(units, uint64(s.ev.usage[i].used), MaxLimit))
	set.markProvisional(&s.ev, s.Cost, &s.Decision)
	needed := s.Cost
	if s.Fitted { // once the other reservations have ended, the minimum is enough
		needed = s.MinCost
	}
	s.partition.suggestEarlyRetry(&s.ev, s.Cost, needed, &s.Decision)
}

// conclude counts the meter's cost if counts is set, and completes its answer; with explain also its Windows.
func (s *meterTally) conclude(counts, explain bool) {
	s.tally.conclude(s.Cost, &s.Decision, counts)
	if explain {
		s.Windows = s.ev.windowStates(&s.partition.state, s.Cost, s.Allowed)
	}
}

// appendIdentities appends those of the meters' records.
func appendIdentities(to []Identity, meters []meterTally) []Identity {
	for i := range meters {
		to = append(to, meters[i].id)
	}
	return to
}

// removeNewMeters removes the records that were made for meters in which nothing was counted.
func removeNewMeters(t *Table, meters []meterTally) {
	for i := range meters {
		meters[i].removeNew(t)
	}
}

// ExpectMeters starts to fetch the memory of those meters of k that tier has. It changes nothing, takes no lock and does not
// wait.
func (t *Table) ExpectMeters(k Key, tier *Tier, meters Meters) {
	for i := range meters {
		if of := tier.Meter(meters[i].Name); of != nil {
			t.Expect(k.shifted(of.shift))
		}
	}
}
