package policy

import (
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/limiter"
)

// This file reads the limits that tiers and keys have in common.

// The words that stand in the place of a limit.
const (
	unlimitedWord = "unlimited"
	noneWord      = "none"
)

// wordIn returns the text of a field in lower case, or "" if it is no text. f must be given.
func wordIn(f field) string {
	if f.Value.Kind != yaml.ScalarNode {
		return ""
	}
	return strings.ToLower(strings.TrimSpace(f.Value.Value))
}

// limits reads the fields windows, meters, concurrent and time_zone of m, and adds the names of the meters
// to the policy's. If it reports a problem, the result must not be used.
func (b *builder) limits(m mapping) limits {
	l := limits{windows: b.requestAllowance(m.Get("windows")), runs: b.runs(m.Get("concurrent"))}
	zone := b.newerField(m, "time_zone")
	l.zone, l.hasZone = b.timeZone(zone), zone.Given()
	b.eachMeter(m.Get("meters"), func(name string, f field) {
		if l.meters == nil {
			l.meters = make(map[string]*allowance)
		}
		l.meters[name] = b.meterAllowance(f)
	})
	return l
}

// requestAllowance reads a field windows. It returns nil if f is absent.
func (b *builder) requestAllowance(f field) *allowance {
	switch {
	case !f.Given():
		return nil
	case wordIn(f) == noneWord:
		b.Report(f, "none could mean no limit or no requests: write unlimited for no limit, or give the keys status: suspended to block them")
		return new(allowance)
	}
	return b.allowance(f, "or unlimited")
}

func (b *builder) meterAllowance(f field) *allowance {
	if wordIn(f) == noneWord {
		b.useNewLimit(noneWord)
		return &allowance{none: true}
	}
	return b.allowance(f, "unlimited or none")
}

// allowance reads a list of windows, or the word unlimited. f must be given. words has the words that
// f may be, for an error.
func (b *builder) allowance(f field, words string) *allowance {
	switch {
	case wordIn(f) == unlimitedWord:
		b.useNewLimit(unlimitedWord)
	case f.Value.Kind != yaml.SequenceNode:
		b.ReportType(f, "a list such as [{limit: 10, per: 1m}], "+words)
	case len(f.Value.Content) == 0:
		b.Report(f, "is an empty list: write 1 to %d windows, %s", limiter.MaxWindows, words)
	default:
		return b.windows(f)
	}
	return new(allowance)
}

// runs reads a field concurrent. It returns nil if f is absent.
func (b *builder) runs(f field) *runs {
	switch {
	case !f.Given():
		return nil
	case wordIn(f) == unlimitedWord:
		b.useNewLimit(unlimitedWord)
		return &runs{unlimited: true}
	case wordIn(f) == noneWord: // the same as 0, so it has the same fingerprint
		b.useNewer(noneWord)
		return new(runs)
	case f.Value.Tag == "!!null", f.Value.Tag == "!!bool", f.Value.Tag == "!!str" && !strings.ContainsAny(f.Value.Value, "0123456789"):
		b.ReportType(f, "a whole number, unlimited or none")
		return new(runs)
	}
	return &runs{limit: b.concurrent(f)}
}

// concurrent reads a number of concurrent runs.
func (b *builder) concurrent(f field) uint32 {
	return uint32(b.integer(f, 0, limiter.MaxConcurrent))
}
