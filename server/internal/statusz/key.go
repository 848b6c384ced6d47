package statusz

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

const (
	maxBody        = 4 << 10         // bytes of a form: a key has at most 256, and 768 with URL encoding
	inspectTimeout = 5 * time.Second // for the answer of the node that holds the key
)

// A keyAnswer is the result of the form. It contains nothing that was typed, not even the tier: the key may have been
// typed into the wrong field.
type keyAnswer struct {
	Error   string // if it is not "", all other fields are empty
	Key     *adminv1.InspectResponse
	Status  string
	Exact   accuracy
	Windows []window

	Verdict *verdict     // nil: there is none
	Others  []otherCount // further counts that the key's requests must fit

	Runs     []run  // and reservations
	Slots    int    // that runs hold
	Reserved uint64 // units of reservations

	Bars    []bar
	Counted uint64 // units in all bars
	Over    string // time that the bars cover
}

// A verdict says whether a request would pass now, and why not.
type verdict struct {
	Allowed bool
	Main    string
	More    []string
}

// An otherCount is the usage of the key's organization, or of the key while it is unverified.
type otherCount struct {
	Title string
	*keyAnswer
}

// A window is the usage of one window of the key's tier.
type window struct {
	*adminv1.Window
	Meter      string  // "": it is one of the tier's own
	Truncated  bool    // more may be used
	NoLimit    bool    // the tier isn't known, so neither are Limit and Remaining
	Rate       uint32  // the limit, or what a token bucket refills
	Per, Grows string  // the period of Rate with the window's kind, and when more units become free
	Much, Full float64 // used units from which the meter turns yellow, and red
}

// A run is a lease of the key.
type run struct {
	*adminv1.Lease
	Age, Left string
}

// A bar is the number of units admitted in a thirtieth of the key's longest window.
type bar struct {
	X, Height float64
	Title     string
}

// inspectKey reads the form from r, and asks the cluster for the key. It returns the result and the HTTP status. The result is
// never nil: a failure is in its Error. It blocks for up to inspectTimeout for the cluster, and writes no answer to w.
func (p *page) inspectKey(w http.ResponseWriter, r *http.Request) (answer *keyAnswer, code int) {
	r.Body = http.MaxBytesReader(w, r.Body, maxBody)
	if err := r.ParseForm(); err != nil {
		if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
			return &keyAnswer{Error: "the form is too large. A key can have at most 256 bytes"}, http.StatusRequestEntityTooLarge
		}
		// The parser's error quotes the input, which may be a part of the key.
		return &keyAnswer{Error: "the form cannot be read"}, http.StatusBadRequest
	}
	ctx, cancel := context.WithTimeout(r.Context(), inspectTimeout)
	defer cancel()
	resp, err := p.admin.Inspect(ctx, &adminv1.InspectRequest{Key: r.PostForm.Get("key"), Tier: r.PostForm.Get("tier")})
	if err != nil {
		return &keyAnswer{Error: errorText(err)}, httpCode(err)
	}
	return newKeyAnswer(resp), http.StatusOK
}

// errorText returns the message of a gRPC error for people: a field is named as key, not /key.
func errorText(err error) string { return strings.TrimPrefix(status.Convert(err).Message(), "/") }

// httpCode returns the HTTP status for an error of Inspect.
func httpCode(err error) int {
	switch status.Code(err) {
	case codes.InvalidArgument:
		return http.StatusBadRequest
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// newKeyAnswer returns what the page shows of resp, and keeps resp. The bar chart covers the tier's longest sliding window or,
// if resp has no windows, resp.HorizonMs.
func newKeyAnswer(resp *adminv1.InspectResponse) *keyAnswer {
	a := &keyAnswer{Key: resp, Status: statusText(resp), Exact: exactness[resp.GetExactness()]}
	if left := millis(resp.GetWarmUpMs()); left > 0 {
		a.Exact = accuracy{"warming up", "Requests from before Sluice started aren't counted. The warm-up ends in " + health.Brief(left) + "."}
	}
	span := resp.GetHorizonMs()
	if len(resp.GetWindows()) > 0 {
		span = 0
	}
	for _, of := range resp.GetWindows() {
		a.Windows = append(a.Windows, newWindow(of, "", resp.GetHistoryTruncated() && !resp.GetWindowsComplete()))
		if of.GetCalendar() == "" {
			span = max(span, of.GetPerMs())
		}
	}
	for _, m := range resp.GetMeters() {
		for _, of := range m.GetWindows() {
			a.Windows = append(a.Windows, newWindow(of, m.GetName(), m.GetHistoryTruncated()))
		}
	}
	for _, p := range resp.GetPeriods() {
		a.Windows = append(a.Windows, windowWithoutLimit(p))
	}
	a.Verdict, a.Others = verdictOf(resp.GetVerdict()), otherCounts(resp)
	for _, l := range resp.GetLeases() {
		a.Runs = append(a.Runs, run{l, health.Brief(millis(l.GetAgeMs())), health.Wait(millis(l.GetExpiresInMs()))})
		if l.GetWithoutSlot() {
			a.Reserved += uint64(l.GetRequestCost())
		} else {
			a.Slots++
		}
	}
	a.Over = limiter.FormatPeriod(millis(span))
	a.Bars, a.Counted = bars(resp.GetHistory(), span)
	return a
}

func verdictOf(v *adminv1.Verdict) *verdict {
	sentences := v.GetSentences()
	if len(sentences) == 0 {
		return nil
	}
	return &verdict{v.GetOutcome() == adminv1.Outcome_OUTCOME_ALLOWED, sentences[0], sentences[1:]}
}

// Inexact reports whether requests may be missing from the count.
func (c otherCount) Inexact() bool { return c.Key.GetExactness() > adminv1.Exactness_EXACTNESS_EXACT }

func otherCounts(resp *adminv1.InspectResponse) (all []otherCount) {
	if usage := resp.GetMemberOfUsage(); usage != nil {
		all = append(all, otherCount{"Organization " + resp.GetMemberOf(), newKeyAnswer(usage)})
	}
	if usage := resp.GetUnverifiedUsage(); usage != nil {
		all = append(all, otherCount{"Separate count while the key is unverified", newKeyAnswer(usage)})
	}
	return all
}

func windowWithoutLimit(p *adminv1.PeriodUsage) window {
	w := newWindow(&adminv1.Window{Used: p.GetUsed(), Calendar: p.GetCalendar(), EndsUnix: p.GetEndsUnix(), EndsOffset: p.GetEndsOffset()}, p.GetMeter(), false)
	w.NoLimit = true
	return w
}

// statusText returns the status of a key for people, or "" if it is not known.
func statusText(resp *adminv1.InspectResponse) string {
	text, consequence := keyStatus[resp.GetStatus()], ": all its requests are denied"
	switch resp.GetStatus() {
	case adminv1.KeyStatus_KEY_STATUS_UNSPECIFIED, adminv1.KeyStatus_KEY_STATUS_ACTIVE:
		return text
	case adminv1.KeyStatus_KEY_STATUS_UNKNOWN:
		consequence = ", so all its requests are denied"
		if resp.GetLookedUp() {
			text = "unknown: your application doesn't know this key"
		}
	default:
	}
	if resp.GetLookedUp() && !resp.GetDeniedEverywhere() { // a cache may have an older status
		return text
	}
	return text + consequence
}

// newWindow returns what the page shows of a window. meter names the meter that it belongs to; "": it is the tier's own.
// truncated says that the history lacks older units, so that more may be used.
func newWindow(of *adminv1.Window, meter string, truncated bool) window {
	truncated = truncated && of.GetCalendar() == "" && health.KindOf(of).IsSliding() // the others come from the holder
	within := "in "
	if truncated {
		within = "within " // older units are missing from the history, and expire earlier
	}
	grows := "nothing is used"
	if of.GetResetAfterMs() > 0 {
		grows = within + health.Wait(millis(of.GetResetAfterMs()))
	}
	switch {
	case of.GetEndsUnix() > 0:
		grows = "renews " + health.LocalDate(of.GetEndsUnix(), of.GetEndsOffset())
	case of.GetCalendar() != "" && of.GetUsed() > 0:
		grows = "not known"
	}
	rate, per, remark := health.AsWritten(limiter.Window{Limit: of.GetLimit(), Per: health.Period(of.GetPerMs(), of.GetCalendar())}, health.KindOf(of))
	return window{of, meter, truncated, false, rate, per + remark, grows, 0.8 * float64(of.GetLimit()), float64(of.GetLimit()) - 0.5}
}

// bars returns a bar chart of the units admitted in the last span milliseconds, the oldest first, and their sum. If
// there are none it returns nil and 0.
func bars(history []*adminv1.Admission, span uint32) (all []bar, total uint64) {
	const slices, width, height = 30, 16.0, 60.0
	var units [slices]uint64 // the oldest first
	var most uint64
	for _, a := range history {
		if a.GetAgeMs() >= span {
			continue // no window of the tier counts it
		}
		i := slices - 1 - uint64(a.GetAgeMs())*slices/uint64(span)
		units[i] += uint64(a.GetUnits())
		most, total = max(most, units[i]), total+uint64(a.GetUnits())
	}
	if total == 0 {
		return nil, 0
	}
	for i, n := range units {
		from := millis(span) * time.Duration(slices-i) / slices
		all = append(all, bar{
			X: width * float64(i), Height: height * float64(n) / float64(most),
			Title: grouped(n) + " allowed in the interval that began " + health.Wait(from.Round(time.Millisecond)) + " ago",
		})
	}
	return all, total
}
