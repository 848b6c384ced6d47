package policy

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
)

// MaxCallLimits is the length of the longest text for [ParseCallLimits], in bytes. One with meters may have [limiter.MaxLimitsName].
const MaxCallLimits = limiter.MaxTierName

// IsCallLimits reports whether what a call names in the place of a tier are limits, as "=60/1m". No tier of a policy has
// such a name.
func IsCallLimits(tier string) bool { return tier != "" && tier[0] == '=' }

// ParseCallLimits returns the tier that a call describes by itself: "=60/1m,1000/1h;5" has two windows, of 60 units a minute and
// of 1000 an hour, and lets a key have 5 runs at a time. Without that number it has no runs. Meters follow in the same way, as in
// "=60/1m;tokens=100000/1m,2000000/1d". The tier's name is the one spelling for all texts that mean the same. The error is a
// [*CallLimitsError]. It does not ask whether a policy allows the limits: [Policy.OfCall] does.
func ParseCallLimits(text string) (*limiter.Tier, error) {
	longest := MaxCallLimits
	if strings.LastIndexByte(text, '=') > 0 {
		longest = limiter.MaxLimitsName
	}
	if len(text) > longest {
		return nil, limitsOutOfRange("limits have %d bytes, must have at most %d", len(text), longest)
	}
	if !IsCallLimits(text) {
		return nil, badLimits("limits begin with an equals sign, as =60/1m")
	}
	var spec limiter.TierSpec
	for i, part := range strings.Split(text[1:], ";") {
		var err error
		switch name, windows, isMeter := strings.Cut(part, "="); {
		case i == 0 && isMeter:
			err = badLimits("limits begin with the windows for requests, and meters follow, as =60/1m;tokens=100000/1m")
		case i == 0:
			spec.Windows, err = parseWindows(part)
		case isMeter:
			spec.Meters, err = appendMeter(spec.Meters, name, windows)
		case i == 1:
			spec.Concurrent, err = parseRuns(part)
		default:
			err = badLimits("only meters may follow the runs, as =60/1m;5;tokens=100000/1m")
		}
		if err != nil {
			return nil, err
		}
	}
	if spec.Name = spellLimits(&spec); len(spec.Name) > longest {
		return nil, limitsOutOfRange("limits have %d bytes when each period has a single unit, must have at most %d", len(spec.Name), longest)
	}
	t, err := limiter.NewTier(spec)
	if err != nil { // a bound of the engine that is not checked above
		return nil, limitsOutOfRange("%v", err)
	}
	return t, nil
}

// parseWindows reads windows such as 60/1m,1000/1h. It keeps their order. The error is a *CallLimitsError, also for an empty
// text, too many windows, or two with the same period.
func parseWindows(text string) (windows []limiter.Window, err error) {
	each := strings.Split(text, ",")
	if len(each) > limiter.MaxWindows {
		return nil, limitsOutOfRange("limits have %d windows, must have 1 to %d", len(each), limiter.MaxWindows)
	}
	for i, window := range each {
		w, err := parseWindow(window, i+1)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(windows, func(other limiter.Window) bool { return other.Per == w.Per }) {
			return nil, badLimits("two windows have the period %s", limiter.FormatPeriod(w.Per))
		}
		windows = append(windows, w)
	}
	return windows, nil
}

// parseRuns reads how many runs a key may have at a time, from 0 to limiter.MaxConcurrent: the "5" of "=60/1m;5". The error is a
// *CallLimitsError.
func parseRuns(text string) (uint32, error) {
	n, ok := parseDigits(text)
	switch {
	case !ok && !allDigits(text):
		return 0, badLimits("the runs behind the semicolon must be a whole number in decimal digits")
	case !ok || n > limiter.MaxConcurrent:
		return 0, limitsOutOfRange("the runs must be from 0 to %d", limiter.MaxConcurrent)
	}
	return uint32(n), nil
}

// appendMeter reads text, windows such as 100/1m,900/1h, and returns meters with the meter of that name inserted. meters must be
// sorted by name, and stays so. If name is invalid or there already, or text is wrong, it returns nil and a *CallLimitsError. It
// keeps no reference to name.
func appendMeter(meters []limiter.MeterSpec, name, text string) ([]limiter.MeterSpec, error) {
	if err := checkMeterName(name); err != nil {
		return nil, badLimits("%v", err)
	}
	at, twice := slices.BinarySearchFunc(meters, name, func(m limiter.MeterSpec, name string) int { return strings.Compare(m.Name, name) })
	if twice {
		return nil, badLimits("%s is given twice", ShowMeter(name))
	}
	windows, err := parseWindows(text)
	if wrong, ok := errors.AsType[*CallLimitsError](err); ok {
		wrong.Text = ShowMeter(name) + ": " + wrong.Text
		return nil, wrong
	}
	return slices.Insert(meters, at, limiter.MeterSpec{Name: strings.Clone(name), Windows: windows}), nil
}

// parseWindow reads a window such as 60/1m. number says which it is, from 1, for errors. The error is a *CallLimitsError, also
// for a limit or a period that is out of range.
func parseWindow(s string, number int) (w limiter.Window, err error) {
	limit, per, ok := strings.Cut(s, "/")
	if !ok {
		return w, badLimits("window %d must be a limit and a period, as 60/1m", number)
	}
	n, ok := parseDigits(limit)
	switch {
	case !ok && !allDigits(limit):
		return w, badLimits("the limit of window %d must be a whole number in decimal digits", number)
	case !ok || n < 1 || n > limiter.MaxLimit:
		return w, limitsOutOfRange("the limit of window %d must be from 1 to %d", number, limiter.MaxLimit)
	}
	w.Limit = uint32(n)
	if calendarPeriod(per) != 0 {
		return w, badLimits("window %d is a calendar window, which only the policy can have: name a tier instead", number)
	}
	// ParsePeriod also takes signs, fractions and shorter units, which have no place in a name.
	// Nor has a leading zero in a number of days, which the Go client rejects too.
	paddedDays := len(per) > len("0d") && per[0] == '0' && strings.HasSuffix(per, "d")
	if w.Per, ok = ParsePeriod(per); !ok || paddedDays || strings.Trim(per, "0123456789dhms") != "" {
		return w, badLimits("the period of window %d must be whole numbers with their units, as 90s, 1h30m or 30d", number)
	}
	if w.Per < limiter.MinPer || w.Per > limiter.MaxPer {
		return w, limitsOutOfRange("the period of window %d must be from %s to %s", number, limiter.FormatPeriod(limiter.MinPer), limiter.FormatPeriod(limiter.MaxPer))
	}
	return w, nil
}

// allDigits reports whether s is a number in decimal digits, though perhaps one that is too large.
func allDigits(s string) bool {
	return s != "" && s[0] != '0' && strings.Trim(s, "0123456789") == ""
}

// spellLimits returns the windows, runs and meters of spec as ParseCallLimits reads them: "=60/1m;5;tokens=9000/1m". It keeps the
// order of spec, whose meters must be sorted by name for the result to be the tier's one name.
func spellLimits(spec *limiter.TierSpec) string {
	b := appendWindows(make([]byte, 0, MaxCallLimits), spec.Windows)
	if spec.Concurrent > 0 {
		b = strconv.AppendUint(append(b, ';'), uint64(spec.Concurrent), 10)
	}
	for _, m := range spec.Meters {
		b = appendWindows(append(append(b, ';'), m.Name...), m.Windows)
	}
	return string(b)
}

// appendWindows appends windows to b as in "=60/1m,1000/1h", and returns the result. Without windows it appends nothing.
func appendWindows(b []byte, windows []limiter.Window) []byte {
	for i, w := range windows {
		b = append(b, "=,"[min(i, 1)])
		b = strconv.AppendUint(b, uint64(w.Limit), 10)
		b = append(append(b, '/'), keyname.Period(w.Per)...)
	}
	return b
}

// A CallLimitsError says what is wrong with the limits of a call. It never holds the text, which may be a raw key in the
// wrong place.
type CallLimitsError struct {
	Text       string // what must be, and what is
	OutOfRange bool   // a value is too large or too small, or the text too long; false: the limits cannot be read, or are not allowed
}

func (e *CallLimitsError) Error() string { return e.Text }

func badLimits(format string, args ...any) error {
	return &CallLimitsError{Text: fmt.Sprintf(format, args...)}
}

func limitsOutOfRange(format string, args ...any) error {
	return &CallLimitsError{Text: fmt.Sprintf(format, args...), OutOfRange: true}
}
