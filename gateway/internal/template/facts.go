package template

import (
	"strconv"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

// Facts are what a template can say about one response. A zero field has no value.
type Facts struct {
	Cause
	Tier     string
	RenewsOn int
	Now      time.Time
	Windows  []Window
	Usage    []byte // the usage document, as JSON
}

// A Cause says why the gateway responds with an error. It is zero for any other response.
type Cause struct {
	Error  contract.Code
	Reason string

	// These describe the limit that has denied the request.
	Meter  string
	Window time.Duration
	Also   string
}

// A Window is the state of one limit.
type Window struct {
	Also  string // the tier of the also entry that has it; "": it is the caller's own
	Meter string // or contract.Requests
	// Per is 0 if the nodes haven't listed the meter's windows. The numbers are then those of the window
	// with the fewest units left, and Used is unknown.
	Per time.Duration

	Limit, Used, Remaining uint32
	Reset                  time.Time

	Denies     bool // it is the one that denies the request
	Shadow     bool // it isn't enforced
	OnlyByName bool // a count without a meter doesn't select it
}

// outranks reports whether a count that selects both windows describes w.
func (w *Window) outranks(other *Window) bool {
	switch {
	case w.Denies != other.Denies:
		return w.Denies
	case w.Shadow != other.Shadow:
		return other.Shadow
	case w.Remaining != other.Remaining:
		return w.Remaining < other.Remaining
	}
	return w.Reset.After(other.Reset)
}

func (p *Placeholder) selects(w *Window) bool {
	if p.Meter == "" {
		return !w.OnlyByName
	}
	return p.Meter == w.Meter && p.Also == w.Also && (p.Window == 0 || p.Window == w.Per)
}

// window returns the window that the count p describes, or nil.
func (f *Facts) window(p *Placeholder) (best *Window) {
	for i := range f.Windows {
		if w := &f.Windows[i]; p.selects(w) && (best == nil || w.outranks(best)) {
			best = w
		}
	}
	return best
}

// HasValue reports whether p has a value.
func (f *Facts) HasValue(p *Placeholder) bool { return len(f.appendValue(nil, p)) > 0 }

// appendValue appends the value of p as text. It appends nothing if there is no value.
func (f *Facts) appendValue(b []byte, p *Placeholder) []byte {
	switch p.Name {
	case Tier:
		return append(b, f.Tier...)
	case Date:
		return f.Now.UTC().AppendFormat(b, time.DateOnly)
	case Time:
		return f.Now.UTC().AppendFormat(b, time.TimeOnly)
	case Usage:
		return append(b, f.Usage...)
	default:
		if n, ok := f.number(p); ok {
			return strconv.AppendInt(b, n, 10)
		}
		return b
	}
}

// number returns the value of a count, or of renews_on.
func (f *Facts) number(p *Placeholder) (n int64, ok bool) {
	if p.Name == RenewsOn {
		return int64(f.RenewsOn), f.RenewsOn > 0
	}
	switch w := f.window(p); {
	case w == nil:
		return 0, false
	case p.Name == Limit:
		return int64(w.Limit), true
	case p.Name == Used:
		return int64(w.Used), w.Per != 0
	case p.Name == Remaining:
		return int64(w.Remaining), true
	default:
		return w.Reset.Add(time.Second - 1).Unix(), true // rounded up
	}
}
