package policy

import (
	"math"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter"
)

// defaultPer is the period of a window that gives none.
const defaultPer = time.Minute

const day = 24 * time.Hour

// ParsePeriod reads a period: a Go duration such as 500ms or 1m30s, or whole days such as 1d. It returns false
// for anything else, and accepts periods that no window may have.
func ParsePeriod(s string) (time.Duration, bool) {
	if digits, ok := strings.CutSuffix(s, "d"); ok {
		digits, _ = yamlfile.Unpadded(digits) // with a unit it is text to YAML, and never octal
		n, ok := parseDigits(digits)
		if !ok || n > int64(math.MaxInt64/day) {
			return 0, false
		}
		return time.Duration(n) * day, true
	}
	d, err := time.ParseDuration(s)
	return d, err == nil
}

// sizeUnits are the units of a size. Of two with the same ending, the longer comes first.
var sizeUnits = []struct {
	suffix string
	bytes  int64
}{
	{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40},
	{"kB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"TB", 1e12},
	{"B", 1}, {"", 1},
}

// ParseSize reads a number of bytes, such as 10MiB, 500kB or 1048576. It returns false for anything else, for
// less than one byte, and for what does not fit into an int64.
func ParseSize(s string) (int64, bool) {
	for _, u := range sizeUnits {
		digits, ok := strings.CutSuffix(s, u.suffix)
		if !ok {
			continue
		}
		digits, ambiguous := yamlfile.Unpadded(digits)
		n, ok := parseDigits(digits)
		if !ok || ambiguous && u.suffix == "" || n < 1 || n > math.MaxInt64/u.bytes {
			return 0, false
		}
		return n * u.bytes, true
	}
	return 0, false
}

// parseDigits reads a whole number that consists of decimal digits alone: no sign, no underscores, and no
// leading zero, which older YAML takes for octal. It returns false for anything else.
func parseDigits(s string) (int64, bool) {
	n, err := strconv.ParseInt(s, 10, 64)
	return n, err == nil && n >= 0 && strconv.FormatInt(n, 10) == s
}

// size reads a number of bytes, such as 10MiB. It returns 0 if f is absent, and after it has reported a problem.
func (b *builder) size(f field) int64 {
	if !f.Given() {
		return 0
	}
	if f.Value.Kind == yaml.ScalarNode {
		if n, ok := ParseSize(f.Value.Value); ok {
			return n
		}
	}
	if digits, ambiguous := yamlfile.Unpadded(f.Value.Value); ambiguous {
		b.Report(f, "%s", yamlfile.LeadingZero(digits))
		return 0
	}
	b.Report(f, "must be a size of at least one byte, such as 10MiB, 500kB or 1048576")
	return 0
}

// period reads the length of a window, such as 1m, and reports one that the engine does not accept. f must be given.
// After a problem the result must not be used.
func (b *builder) period(f field) time.Duration {
	d, ok := time.Duration(0), false
	if f.Value.Kind == yaml.ScalarNode {
		d, ok = ParsePeriod(f.Value.Value)
	}
	switch {
	case calendarPeriod(f.Value.Value) != 0:
		b.Report(f, "must be a duration such as 1d, because per-request limits can't have calendar windows")
	case !ok:
		b.Report(f, "must be a duration with a unit, such as 1m, 500ms or 1d")
	case d < limiter.MinPer || d > limiter.MaxPer:
		b.Report(f, "must be from %s to %s, is %s", limiter.FormatPeriod(limiter.MinPer), limiter.FormatPeriod(limiter.MaxPer), limiter.FormatPeriod(d))
	case d%time.Millisecond != 0:
		b.Report(f, "must be a whole number of milliseconds, is %s", limiter.FormatPeriod(d))
	}
	return d
}
