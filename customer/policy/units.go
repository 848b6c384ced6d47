package policy

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter"
)

// defaultPer is the period of a window that gives none.
const defaultPer = time.Minute

const day = 24 * time.Hour

// ParsePeriod reads the plain form of a period: a Go duration such as 500ms or 1m30s, or whole days such as 1d.
// It returns false for anything else, and accepts periods that no window may have.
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

// parseDigits reads a whole number that consists of decimal digits alone: no sign, no underscores, and no
// leading zero, which older YAML takes for octal. It returns false for anything else.
func parseDigits(s string) (int64, bool) {
	n, err := strconv.ParseInt(s, 10, 64)
	return n, err == nil && n >= 0 && strconv.FormatInt(n, 10) == s
}

// spelledOut is the feature of a file with a number, size or duration that isn't in its plain form, such as
// 10k, 25 MB or 15 minutes. See [Policy.NewerFields].
const spelledOut = "spelled-out values"

var (
	plainInteger = regexp.MustCompile(`^-?[0-9]+$`)
	plainSize    = regexp.MustCompile(`^(?:[1-9][0-9]*|0+[0-9]{1,12})(?:B|[kMGT]B|[KMGT]iB)?$`)
)

// integer reads a whole number from lo to hi. It returns 0 if f is absent, and after it has reported a problem.
func (b *builder) integer(f field, lo, hi int64) int64 {
	if !f.Given() {
		return 0
	}
	if digits, ambiguous := yamlfile.Unpadded(f.Value.Value); ambiguous {
		b.Report(f, "%s", yamlfile.LeadingZero(digits))
		return 0
	}
	n, _ := b.Integer(f, lo, hi)
	if f.Value.Tag == "!!str" || !plainInteger.MatchString(f.Value.Value) {
		b.useNewer(spelledOut)
	}
	return n
}

// size reads a number of bytes, such as 10MiB. It returns 0 if f is absent or unlimited.
// If f is invalid, it reports the problem and returns 0.
func (b *builder) size(f field) int64 {
	if f.Given() && wordIn(f) == unlimitedWord {
		b.useNewer(unlimitedWord)
		return 0
	}
	n, ok := b.Size(f)
	if ok && !plainSize.MatchString(f.Value.Value) {
		b.useNewer(spelledOut)
	}
	return n
}

// duration reads a duration from lo to hi. It returns fallback if f is absent or invalid.
func (b *builder) duration(f field, fallback, lo, hi time.Duration) time.Duration {
	d, ok := b.Duration(f)
	if !ok {
		return fallback
	}
	if d < lo || d > hi {
		b.Report(f, "must be from %s to %s, is %s",
			limiter.FormatPeriod(lo), limiter.FormatPeriod(hi), limiter.FormatPeriod(d))
		return fallback
	}
	if _, plain := ParsePeriod(f.Value.Value); !plain {
		b.useNewer(spelledOut)
	}
	return d
}

// period reads the length of a window, such as 1m, and reports one that the engine does not accept. f must be given.
// After a problem the result must not be used.
func (b *builder) period(f field) time.Duration {
	if calendarPeriod(f.Value.Value) != 0 {
		b.Report(f, "must be a duration such as 1d, because per-request limits can't have calendar windows")
		return 0
	}
	d := b.duration(f, 0, limiter.MinPer, limiter.MaxPer)
	if d%time.Millisecond != 0 {
		b.Report(f, "must be a whole number of milliseconds, is %s", limiter.FormatPeriod(d))
	}
	return d
}
