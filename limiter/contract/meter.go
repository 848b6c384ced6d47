package contract

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Bounds of meters, the counts that a key has beside that of its requests.
const (
	MaxMeters    = 8  // how many one call may name
	MaxMeterName = 32 // bytes
)

// Requests is the name of the tier's own windows where meters are named too. No meter can have it.
const Requests = "requests"

// CheckMeterName returns nil if a meter may have this name. The error says what a name must be, and does not repeat it: it may be a
// key in the wrong place.
func CheckMeterName(name string) error {
	const chars = "abcdefghijklmnopqrstuvwxyz0123456789-"
	switch {
	case name == "" || len(name) > MaxMeterName || name[0] < 'a' || strings.Trim(name, chars) != "":
		return fmt.Errorf("a meter's name must be a small letter, followed by up to %d small letters, digits and hyphens", MaxMeterName-1)
	case name == Requests:
		return errors.New("no meter can have the name requests: the tier's windows count those, and a call's cost says how many")
	}
	return nil
}

// ParseUnits reads a decimal number such as 5, 5.0, 2.5 or 1e-05, and rounds it up to whole units. It
// works on the digits, so the result is exact. It returns false for any other text, for a number
// with a sign, and for one that doesn't fit.
func ParseUnits(text string) (units uint32, ok bool) {
	var exponent int64
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		var err error
		if exponent, err = strconv.ParseInt(text[i+1:], 10, 10); err != nil { // 10 bits are enough for any float64
			return 0, false
		}
		text = text[:i]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	digits := whole + fraction
	if digits == "" || strings.ContainsFunc(digits, func(c rune) bool { return c < '0' || c > '9' }) {
		return 0, false
	}
	var n uint64
	for point := len(whole) + int(exponent); point > 0 && n <= math.MaxUint32; point-- {
		if n *= 10; digits != "" {
			n, digits = n+uint64(digits[0]-'0'), digits[1:]
		}
	}
	if strings.TrimLeft(digits, "0") != "" {
		n++
	}
	if n > math.MaxUint32 {
		return 0, false
	}
	return uint32(n), true
}

// ParseCost reads what a request takes, as headers and command lines spell it: "1" is one unit of the tier's windows, and
// "1;tokens=2000" also 2,000 units of the meter tokens. Without the first number, as in "tokens=2000", the cost is 1. meters is
// nil if the text names none. These are errors: an empty text, a number that ParseUnits rejects, a meter's name that is invalid or
// repeated, and more than MaxMeters meters. The error does not repeat the text.
func ParseCost(text string) (cost uint32, meters map[string]uint32, err error) {
	cost = 1
	first := true
	for part := range strings.SplitSeq(text, ";") {
		name, number, named := strings.Cut(part, "=")
		if name = strings.TrimSpace(name); !named {
			number = name
		}
		n, ok := ParseUnits(strings.TrimSpace(number))
		if !ok || !named && !first {
			return 0, nil, errors.New("must be 0 or a positive number, which meters may follow, as in 1;tokens=2000;search=1")
		}
		if first = false; !named {
			cost = n
			continue
		}
		if meters, err = addMeter(meters, name, n); err != nil {
			return 0, nil, err
		}
	}
	return cost, meters, nil
}

// addMeter sets meters[name] to units and returns the map, which it makes if meters is nil. It returns nil and an error if name
// is invalid or there already, or if meters has MaxMeters entries.
func addMeter(meters map[string]uint32, name string, units uint32) (map[string]uint32, error) {
	if err := CheckMeterName(name); err != nil {
		return nil, err
	}
	switch _, twice := meters[name]; {
	case twice:
		return nil, errors.New("names a meter twice")
	case len(meters) == MaxMeters:
		return nil, fmt.Errorf("must name at most %d meters", MaxMeters)
	case meters == nil:
		meters = make(map[string]uint32)
	}
	meters[name] = units
	return meters, nil
}

// MeterHeaders returns the names of the three headers of a meter, as net/http has them in an http.Header: X-Ratelimit-Limit-Tokens and
// so on for the meter tokens.
func MeterHeaders(meter string) (limit, remaining, reset string) {
	suffix := "-" + http.CanonicalHeaderKey(meter)
	return limitField + suffix, remainingField + suffix, resetField + suffix
}

// SetMeter writes the three headers of a meter to h, and replaces what h has of them: X-RateLimit-Limit-Tokens and so on for the
// meter tokens. That for Reset is now, the wall clock, plus r.Reset, in Unix seconds, rounded up. SetMeter never writes
// Retry-After, and nothing at all if Limit is 0: then the tier does not limit the meter.
func (r RateLimit) SetMeter(h http.Header, meter string, now time.Time) {
	if r.Limit == 0 {
		return
	}
	limit, remaining, reset := MeterHeaders(meter)
	h[limit] = []string{strconv.FormatUint(uint64(r.Limit), 10)}
	h[remaining] = []string{strconv.FormatUint(uint64(r.Remaining), 10)}
	h[reset] = []string{strconv.FormatInt(r.ResetUnix(now), 10)}
}
