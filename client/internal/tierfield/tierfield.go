// Package tierfield validates a request's tier field: it finds the values that every node rejects,
// whatever its policy. The client needs that while no node responds, and the fake limiter always
// does. The parser of nodes would bring the engine and YAML into each program, so a test of package
// client compares the two.
package tierfield

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

// Organization is the tier of a request whose key is the name of an organization.
const Organization = "@organization"

// The bounds of all nodes.
const (
	MaxUnits             = 1_000_000_000 // of a cost, a meter or a window
	MinPeriod, MaxPeriod = 10 * time.Millisecond, 30 * day
	MaxWindows           = 4
	MaxRuns              = 100_000
	MaxRenewalDay        = 31
)

const day = 24 * time.Hour

// The codes with which nodes refuse limits.
const (
	unreadable = contract.InvalidRequest
	outOfRange = contract.ValidationError
)

// Check returns the code with which nodes refuse text, and what is wrong with it. The code is empty if text is limits or a
// name that a policy can have. problem does not repeat text, which may be a key in the wrong place. Check looks neither at
// the length of text nor at the names of meters: the client does before it sends a request. Ignore problem if the code is
// empty: it may have a text all the same.
func Check(text string) (code contract.Code, problem string) {
	const nameChars = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
	if limits, isLimits := strings.CutPrefix(text, "="); isLimits {
		if strings.Contains(limits, "/calendar_") {
			return cmp.Or(checkLimits(limits), unreadable), "only the policy can have calendar windows: add a tier with them, and name it"
		}
		return checkLimits(limits), "limits are written as =60/1m,1000/1h;5;tokens=100000/1m: up to 4 windows " +
			"of 1 to 1000000000 units, each with another period of 10ms to 30d, up to 100000 runs, and each meter once"
	}
	if name, limits, ok := strings.Cut(WithoutRenewalDay(text), "~="); ok && name != "" && checkLimits(limits) == "" {
		text = name // a gateway names the tier of a looked-up key together with the key's custom limits
	}
	if text != Organization && strings.Trim(WithoutRenewalDay(text), nameChars) != "" {
		return contract.InvalidRequest, "no such tier: a name has letters, digits, _ and -, and limits begin with an equals sign"
	}
	return "", ""
}

// WithoutRenewalDay returns the name of the tier in a text such as pro@17, by which a gateway names
// the tier and the renewal day of a key that it has looked up. It returns any other text unchanged.
func WithoutRenewalDay(text string) string {
	if name, day, ok := strings.Cut(text, "@"); ok && name != "" && name[0] != '=' && checkNumber(day, 1, MaxRenewalDay) == "" {
		return name
	}
	return text
}

// checkLimits returns the code of the first fault in limits such as 60/1m,1000/1h;5;tokens=100000/1m, or "" if there is
// none. text must not have the leading equals sign.
func checkLimits(text string) (code contract.Code) {
	var meters []string
	for i, part := range strings.Split(text, ";") {
		switch name, windows, isMeter := strings.Cut(part, "="); {
		case i == 0 && !isMeter:
			code = checkWindows(part)
		case i == 1 && !isMeter:
			code = checkNumber(part, 0, MaxRuns)
		case i > 0 && isMeter && !slices.Contains(meters, name):
			code, meters = checkWindows(windows), append(meters, name)
		default:
			code = unreadable
		}
		if code != "" {
			return code
		}
	}
	return ""
}

// checkWindows returns the code of the first fault in windows such as 60/1m,1000/1h, or "" if there is none.
func checkWindows(text string) contract.Code {
	windows := strings.Split(text, ",")
	if len(windows) > MaxWindows {
		return outOfRange
	}
	var periods []time.Duration
	for _, window := range windows {
		limit, per, hasPeriod := strings.Cut(window, "/")
		period, isPeriod := readPeriod(per)
		switch code := checkNumber(limit, 1, MaxUnits); {
		case hasPeriod && code != "":
			return code
		case !isPeriod || slices.Contains(periods, period):
			return unreadable
		case period < MinPeriod || period > MaxPeriod:
			return outOfRange
		}
		periods = append(periods, period)
	}
	return ""
}

// readPeriod returns a period that is written as 30d, 1h30m or 500ms, and true. It returns false for any other text. It does
// not check the bounds of periods.
func readPeriod(text string) (time.Duration, bool) {
	if digits, ok := strings.CutSuffix(text, "d"); ok {
		days, _ := strconv.Atoi(digits)
		return time.Duration(days) * day, checkNumber(digits, 0, uint64(math.MaxInt64/day)) == ""
	}
	period, err := time.ParseDuration(text)
	return period, err == nil && strings.Trim(text, "0123456789hms") == ""
}

// checkNumber returns "" if text is a number from least to most, both included, in decimal digits without leading zeros. It
// returns outOfRange for another such number, and unreadable for any other text.
func checkNumber(text string, least, most uint64) contract.Code {
	if text == "" || strings.Trim(text, "0123456789") != "" || len(text) > 1 && text[0] == '0' {
		return unreadable
	}
	if n, err := strconv.ParseUint(text, 10, 64); err != nil || n < least || n > most {
		return outOfRange
	}
	return ""
}
