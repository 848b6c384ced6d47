package client

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// Meters says how many units a request takes of its key's meters, the counts that a key has beside that of its requests.
//
//	client.Meter("tokens", 2000).And(client.Meter("search", 1))
//
// A request may name 8 meters. It takes its cost and all of them, or nothing. A meter that is none in the key's plan
// denies the request with NotInPlan. A name that neither the policy nor the request's Limits have is an error of the call.
// Meters may be compared by ==. The zero value names none.
type Meters struct {
	text string // sorted by name: "search=1;tokens=2000"
}

// Meter returns so many units, up to 1,000,000,000, of one meter. With 0 the meter must have room for one unit, and
// nothing is taken. A name is a small letter, followed by up to 31 small letters, digits and hyphens. Any other name
// makes the call fail.
func Meter(name string, units uint32) Meters {
	return Meters{safeMeterName(name) + "=" + strconv.FormatUint(uint64(units), 10)}
}

// safeMeterName returns name, or a question mark if it is not spelled as a meter's. So a wrong name cannot pass for
// several meters, and a key in the wrong place is not logged.
func safeMeterName(name string) string {
	if name != contract.Requests && contract.CheckMeterName(name) != nil {
		return "?"
	}
	return name
}

// MetersOf returns the meters of a map from names to units; for an empty or nil map, the zero value. It does not keep the map. A
// name or a number that [Meter] does not allow makes the call fail that uses the result.
func MetersOf(units map[string]uint32) Meters {
	if len(units) == 0 {
		return Meters{}
	}
	parts := make([]string, 0, len(units))
	for _, name := range slices.Sorted(maps.Keys(units)) {
		parts = append(parts, Meter(name, units[name]).text)
	}
	return Meters{strings.Join(parts, ";")}
}

// And returns the meters of both. If both name a meter, their units are added.
func (m Meters) And(other Meters) Meters {
	return m.merge(other, func(a, b uint32) uint32 { return a + min(b, math.MaxUint32-a) })
}

// merge returns the meters of both. A meter of other gets combine(a, b) units, where a is its units in m, or 0, and b its
// units in other. If m or other is empty, merge returns the other one without calling combine: so combine(0, b) must be b.
func (m Meters) merge(other Meters, combine func(a, b uint32) uint32) Meters {
	if m.isNone() || other.isNone() {
		return Meters{m.text + other.text}
	}
	all := m.proto()
	for name, units := range other.All() {
		all[name] = combine(all[name], units)
	}
	return MetersOf(all)
}

// includes reports whether m has each meter of other, with the same units.
func (m Meters) includes(other Meters) bool {
	return m == other || m.merge(other, func(_, theirs uint32) uint32 { return theirs }) == m
}

// All returns the name and the units of each meter, in alphabetical order.
func (m Meters) All() iter.Seq2[string, uint32] {
	return func(yield func(string, uint32) bool) {
		for rest := m.text; rest != ""; {
			var name, number string
			name, rest, _ = strings.Cut(rest, "=")
			number, rest, _ = strings.Cut(rest, ";")
			units, _ := strconv.ParseUint(number, 10, 32)
			if !yield(name, uint32(units)) {
				return
			}
		}
	}
}

// String returns the meters as text, such as "search=1;tokens=2000", or "" for the zero value.
func (m Meters) String() string { return m.text }

// MarshalText returns what String does.
func (m Meters) MarshalText() ([]byte, error) { return []byte(m.text), nil }

// UnmarshalText replaces m by the meters of text, which is what String returns. Empty text gives the zero value. After an error m
// is unchanged.
func (m *Meters) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		*m = Meters{}
		return nil
	}
	_, units, err := contract.ParseCost("1;" + string(text))
	if err != nil {
		return fmt.Errorf("client: meters are written as search=1;tokens=2000: %w", err)
	}
	*m = MetersOf(units)
	return nil
}

func (m Meters) isNone() bool { return m.text == "" }

// proto returns the meters as messages have them, in a new map, or nil if there are none.
func (m Meters) proto() map[string]uint32 {
	if m.isNone() {
		return nil
	}
	return maps.Collect(m.All())
}

// validate returns an error if a name is not spelled as a meter's, a meter has more than maxUnits, or there are too many
// meters; else nil. It does not know which meters the limiter's policy has.
func (m Meters) validate() *Error {
	n := 0
	for name, units := range m.All() {
		if err := contract.CheckMeterName(name); err != nil {
			return errField(contract.InvalidRequest, "/meters", err.Error())
		}
		if units > maxUnits {
			return errField(contract.ValidationError, "/meters", fmt.Sprintf("has %d units of a meter, may have %d", units, maxUnits))
		}
		n++
	}
	if n > contract.MaxMeters {
		return errField(contract.ValidationError, "/meters", fmt.Sprintf("names %d meters, may name %d", n, contract.MaxMeters))
	}
	return nil
}

// unused returns the meters that a message names with 0 units each: a release with them gives back all that was reserved.
func unused(reserved map[string]uint32) (m Meters) {
	for name := range reserved {
		m = m.And(Meter(name, 0))
	}
	return m
}

// units returns the units of a meter, and false if m doesn't have it.
func (m Meters) units(meter string) (uint32, bool) {
	for name, units := range m.All() {
		if name == meter {
			return units, true
		}
	}
	return 0, false
}

// fitted returns m with the amounts that d, the decision about m, is really about.
func (m Meters) fitted(d *Decision) Meters {
	for name, state := range d.Meters {
		if state.Fitted > 0 {
			m = m.merge(Meter(name, state.Fitted), func(a, b uint32) uint32 { return min(a, b) })
		}
	}
	return m
}

// A MeterState is one meter of a key, after a request that named it. If the meter has several windows, the numbers are
// those of the window that leaves the fewest units.
type MeterState struct {
	Limit      uint32        // units that may pass in a period; 0: the meter is unlimited, or Reason is NotInPlan
	Remaining  uint32        // units that the meter would let pass now
	Reset      time.Duration // how long until Remaining grows; if the meter denies, until the request would pass
	RetryAfter time.Duration // how long this meter alone makes the request wait; 0: not at all, or no wait helps
	Reason     Reason        // why this meter denies the request; NotDenied if it does not
	Reserved   uint32        // if Reason is RateLimited: units that leases have not settled yet, and may give back before RetryAfter
	Windows    []WindowState // each window's own numbers, if the Decision has its Windows

	// ResetAt is set if Reset ends with a period of a calendar window or a fixed window, as in [Decision].
	ResetAt time.Time `json:",omitzero"`
	// FullRetryAfter is set if RetryAfter is provisional, as in [Decision].
	FullRetryAfter time.Duration `json:",omitzero"`
	// Fitted is the amount that the node chose for a meter in AcquireRequest.MinMeters. A grant has reserved it, and a
	// denial is about it. 0: the decision is about the full amount.
	Fitted uint32 `json:",omitzero"`
}

// readMeters returns the meters of a decision, or nil if it has none. Those that come on a stream are read by
// MeterState.parse: a new field must be added there too.
func readMeters(meters map[string]*sluicev1.MeterState) map[string]MeterState {
	if len(meters) == 0 {
		return nil
	}
	out := make(map[string]MeterState, len(meters))
	for name, m := range meters {
		m = cmp.Or(m, new(sluicev1.MeterState))
		out[name] = MeterState{
			Limit: m.GetLimit(), Remaining: m.GetRemaining(), Reset: millis(m.GetResetAfterMs()), RetryAfter: millis(m.GetRetryAfterMs()),
			Reason: Reason(m.GetReason()), Reserved: m.GetReserved(), Windows: readWindows(m.GetWindows()),
			ResetAt: newPeriodEnd(m.ResetUnix, m.CalendarReset, m.ResetOffset).time(), FullRetryAfter: millis(m.GetFullRetryAfterMs()),
			Fitted: m.GetFitted(),
		}
	}
	return out
}

// standing returns what m is compared by.
func (m MeterState) standing() standing {
	allowed := m.Reason == NotDenied
	return standing{allowed, !allowed && m.RetryAfter <= 0, m.RetryAfter, unitsLeft(m.Limit, m.Remaining), m.Reset, false}
}

// withShadowMeters adds the meters of a dry run to enforced, and returns that map. It skips the
// meters that already have an enforced limit.
func withShadowMeters(enforced, shadow map[string]MeterState) map[string]MeterState {
	if enforced == nil {
		return shadow
	}
	for name, m := range shadow {
		if old := enforced[name]; old.Limit == 0 && old.Reason == NotDenied {
			enforced[name] = m
		}
	}
	return enforced
}

// addTighter puts each of meters into tightest, unless that has one of the same name that limits at least as much. It
// changes and returns tightest; if that is nil, it returns a copy of meters. A denial limits more than an allowance, then a
// longer wait, or fewer units left.
func addTighter(tightest, meters map[string]MeterState) map[string]MeterState {
	if tightest == nil {
		return maps.Clone(meters)
	}
	for name, m := range meters {
		if old, ok := tightest[name]; !ok || m.standing().isTighterThan(old.standing()) {
			tightest[name] = m
		}
	}
	return tightest
}
