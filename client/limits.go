package client

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/limiter/keyname"
)

// Limits come along with a call and apply to its key in place of a tier's, for callers that have their customers' limits
// in a database or a token. The limiter's policy must allow that by its field call_limits, and may bound them.
//
//	client.PerMinute(60).And(client.PerHour(1000)).Runs(5)
//
// The key must fit all windows, of which there may be four, each with a period of its own. Values that no limiter takes
// are errors of the call. Limits may be compared by ==. The zero value has none, so that the call's Tier counts.
type Limits struct {
	text string // as the field tier of a message has it: "=60/1m,1000/1h;5"; "" for the zero value
}

// PerSecond returns a limit of n units, 1 to 1,000,000,000, in any second.
func PerSecond(n uint32) Limits { return Per(n, time.Second) }

// PerMinute returns a limit of n units in any minute.
func PerMinute(n uint32) Limits { return Per(n, time.Minute) }

// PerHour returns a limit of n units in any hour.
func PerHour(n uint32) Limits { return Per(n, time.Hour) }

// PerDay returns a limit of n units in any 24 hours.
func PerDay(n uint32) Limits { return Per(n, 24*time.Hour) }

// Per returns a limit of n units in any period of this length: 10 ms to 30 days, in whole milliseconds. For
// calendar days and months, name a tier of the policy instead.
func Per(n uint32, period time.Duration) Limits {
	return Limits{"=" + strconv.FormatUint(uint64(n), 10) + "/" + keyname.Period(period)}
}

// And returns limits with the windows and the meters of both. If both have runs, the lower number counts. Neither l nor other
// changes. Two windows with the same period are not merged: a call with such limits fails.
func (l Limits) And(other Limits) Limits {
	p, more := l.split(), other.split()
	p.windows = joinWindows(p.windows, more.windows)
	if p.runs == 0 || more.runs > 0 && more.runs < p.runs {
		p.runs = more.runs
	}
	p.meters = append(p.meters, more.meters...)
	return p.join()
}

// joinWindows returns the windows of both texts, each of which is empty or such as "=60/1m,1000/1h".
func joinWindows(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "," + b[1:]
}

// Runs returns the same limits for a key that may have n runs at a time, up to 100,000. Without it a key has no runs, and
// each Acquire is denied.
func (l Limits) Runs(n uint32) Limits {
	p := l.split()
	p.runs = uint64(n)
	return p.join()
}

// Meter returns the same limits for a key whose meter of that name must fit windows too, which must have no runs and no
// meters. Limits with meters may have 256 bytes as text.
//
//	client.PerMinute(60).Meter("tokens", client.PerMinute(100_000).And(client.PerDay(2_000_000)))
func (l Limits) Meter(name string, windows Limits) Limits {
	if windows.text == "" || strings.Contains(windows.text, ";") {
		windows.text = "=?" // checkMeterLimits refuses it
	}
	p := l.split()
	p.meters = append(p.meters, meterLimit{safeMeterName(name), windows.text})
	return p.join()
}

// limitsParts are the parts of the text of Limits.
type limitsParts struct {
	windows string // "=60/1m,1000/1h"; "" if there are none
	runs    uint64
	meters  []meterLimit
}

// A meterLimit is a meter's name and its windows, such as "=60/1m,1000/1h".
type meterLimit struct{ name, windows string }

// split returns the parts of l's text, which the caller may change and join again. It checks nothing: runs that are missing
// or no number are 0.
func (l Limits) split() (p limitsParts) {
	var rest string
	p.windows, rest, _ = strings.Cut(l.text, ";")
	for part := range strings.SplitSeq(rest, ";") {
		if i := strings.IndexByte(part, '='); i >= 0 {
			p.meters = append(p.meters, meterLimit{part[:i], part[i:]})
		} else {
			p.runs, _ = strconv.ParseUint(part, 10, 32) // 0 if there are none
		}
	}
	return p
}

// join returns the Limits of these parts. p.meters may be in any order, and may name a meter several times: the result has
// each meter once, with all its windows, in alphabetical order. join sorts p.meters in place.
func (p limitsParts) join() Limits {
	text := p.windows
	if p.runs > 0 {
		text += ";" + strconv.FormatUint(p.runs, 10)
	}
	slices.SortStableFunc(p.meters, func(a, b meterLimit) int { return strings.Compare(a.name, b.name) })
	for i, m := range p.meters {
		if i > 0 && m.name == p.meters[i-1].name {
			text = joinWindows(text, m.windows)
		} else {
			text += ";" + m.name + m.windows
		}
	}
	return Limits{text}
}

// String returns the limits as text, such as "=60/1m,1000/1h;5", or "" for the zero value. It may be used wherever a
// tier is text.
func (l Limits) String() string { return l.text }

// MarshalText returns what String does.
func (l Limits) MarshalText() ([]byte, error) { return []byte(l.text), nil }

// UnmarshalText reads what String returns. It does not check the values: the limiter does.
func (l *Limits) UnmarshalText(text []byte) error {
	if len(text) > 0 && text[0] != '=' {
		return errors.New("client: limits begin with an equals sign, as =60/1m")
	}
	l.text = string(text)
	return nil
}

// tierText returns the text for a message's field tier. Only one of both may be given: see checkTier.
func tierText(tier string, limits Limits) string {
	if tier == "" {
		return limits.text
	}
	return tier
}

// observedTier returns the tier of a request as observers get it: there may be any number of limits, and metrics have a
// label for each tier.
func observedTier(tier string, limits Limits) string {
	if limitsOf(tierText(tier, limits)) != "" {
		return "(call)"
	}
	return tier
}

// limitsOf returns a message's field tier if it has limits, and "" if it names a tier.
func limitsOf(tier string) string {
	if strings.HasPrefix(tier, "=") {
		return tier
	}
	return ""
}
