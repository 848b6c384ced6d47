package answer

import (
	"strconv"
	"time"

	"github.com/dunglas/httpsfv"

	"github.com/overten/sluice/limiter"
)

// appendFields appends RateLimit-Policy and RateLimit of the IETF's draft-ietf-httpapi-ratelimit-headers-12: an item for each of the windows
// of a decision, named by the window's length. Those of meters follow, with names such as "tokens.60s".
// Without windows it appends nothing. wait is that of a denial, else 0.
//
//	RateLimit-Policy: "60s";q=100;w=60     100 units in 60 s
//	RateLimit:        "60s";a=12;w=7       12 units are available, and more of them in 7 s
//
// The draft has lengths in whole seconds. For a window of another length, and for a calendar month, the name alone says it.
func appendFields(to []Header, windows []limiter.WindowState, meters limiter.Meters, wait time.Duration) []Header {
	f := fields{wait: wait}
	f.add("", windows)
	for i := range meters {
		if m := &meters[i]; m.Limit > 0 {
			f.add(m.Name+".", m.Windows)
		}
	}
	return appendList(appendList(to, "Ratelimit", f.limits), "Ratelimit-Policy", f.policies)
}

// fields collects the items of both headers.
type fields struct {
	wait             time.Duration
	policies, limits httpsfv.List
}

// add adds an item for each window, whose name begins with prefix.
func (f *fields) add(prefix string, windows []limiter.WindowState) {
	for _, w := range windows {
		policy, limit := httpsfv.NewItem(prefix+name(w)), httpsfv.NewItem(prefix+name(w))
		policy.Params.Add("q", int64(w.Limit))
		if w.Per%time.Second == 0 || w.Per == limiter.CalendarDay {
			policy.Params.Add("w", int64(w.Per/time.Second))
		}
		limit.Params.Add("a", int64(w.Remaining))
		if more := seconds(w.Reset); !beyondRetry(f.wait, more) {
			limit.Params.Add("w", more)
		}
		f.policies, f.limits = append(f.policies, policy), append(f.limits, limit)
	}
}

// beyondRetry reports whether a number of seconds is longer than the Retry-After of a denial. By the draft Retry-After
// should not end before the w of any item. Both are exact here: a minute's window denies for seconds, while a day's, which
// has units left, gets more of them in hours. So Retry-After stays, and such an item does without w, which is optional.
func beyondRetry(wait time.Duration, after int64) bool {
	return wait > 0 && after > seconds(wait)
}

// name returns a window's length, as 60s, 1500ms or calendar_month.
func name(w limiter.WindowState) string {
	if w.IsCalendar() {
		return limiter.FormatPeriod(w.Per)
	}
	if w.Per%time.Second == 0 {
		return strconv.FormatInt(seconds(w.Per), 10) + "s"
	}
	return strconv.FormatInt(w.Per.Milliseconds(), 10) + "ms"
}

// seconds returns d in whole seconds, rounded up.
func seconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }

func appendList(to []Header, name string, list httpsfv.List) []Header {
	if v, err := httpsfv.Marshal(list); err == nil && len(list) > 0 {
		return append(to, Header{name, v})
	}
	return to
}
