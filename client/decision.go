package client

import (
	"strconv"
	"time"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A Decision says whether a request may pass, and how much its key has left. If a tier has several windows, the numbers
// are those of the window that leaves the fewest units. Allowed, RetryAfter and Reason speak for the meters too; Limit,
// Remaining and Reset are always those of the tier's windows.
type Decision struct {
	// Allowed says whether the request may pass. If so its cost was counted, unless Exactness is Undecided.
	Allowed bool
	// Limit is how many units may pass in a period. It is 0 if the key's tier doesn't limit requests, if the key
	// has no tier, or if nothing was decided. Remaining is then 0 too, which doesn't mean that anything is used up.
	Limit uint32
	// Remaining is how many units would pass now, from 0 to Limit.
	Remaining uint32
	// Reset is how long until Remaining grows. 0: it cannot grow further. On a denial of a request without Meters it
	// equals RetryAfter, if there is one.
	Reset time.Duration
	// RetryAfter is how long until the denied request would pass, if no others come. 0 does not mean now: the request
	// was allowed, or no wait is known to help. Ask Final before a loop sleeps for it.
	RetryAfter time.Duration
	// Reason of a denial.
	Reason Reason
	// Exactness says how sure the answer is.
	Exactness Exactness
	// Cached says that the client has repeated an earlier denial. That is about a second old at most, unless the nodes
	// have stopped answering. See [WithoutDenyCache].
	Cached bool
	// Subject says whether the key or its organization is the cause of a denial.
	Subject Subject `json:",omitzero"`
	// Shadow says that the key's tier is a dry run. Such a tier counts nothing of a call in which any key has a
	// WouldDeny. If only one of a key and its organization is in a dry run, Shadow and Limit both describe the
	// enforced tier. They describe the dry run only if the enforced tier has no request limit.
	Shadow bool `json:",omitzero"`
	// DeniedCalendar is CalendarDay or CalendarMonth if the request must wait until such a quota renews,
	// at ResetAt. Otherwise it is Sliding.
	DeniedCalendar Calendar `json:",omitzero"`
	// FullRetryAfter is set if RetryAfter is provisional. The units in the way then belong to a call about
	// several keys that another node may still deny, and this is the wait if they stay counted.
	FullRetryAfter time.Duration `json:",omitzero"`
	// EarlyRetryAfter is a shorter wait than RetryAfter that is worth trying, and the one to send as Retry-After.
	// It is set if the long wait is due only to the estimates of open reservations, most of which come back
	// soon. For several keys, use that of Tightest.
	EarlyRetryAfter time.Duration `json:",omitzero"`
	// Windows are the numbers of each window, in the order of the tier, if Explain asked for them, or if a limit denied
	// a request with Meters. A denial that stands in for the nodes in an outage lists only the denying window.
	Windows []WindowState
	// Meters has the state of each meter that the request named, by its name.
	Meters map[string]MeterState `json:",omitzero"`
	// DeniedBy says which limit denied a request with Meters: the name of a meter, or "requests" for the tier's windows.
	// Of several it is the one that refuses for longest. Empty: none did.
	DeniedBy string `json:",omitzero"`
	// ResetAt is set if Reset ends with a period of a calendar window or a fixed window. Prefer it to the present time
	// plus Reset, which is late by the time that the response took. If Reason is RateLimited, it is when the allowance
	// renews that has denied the request. Its location is time.UTC only for a calendar window in UTC. Otherwise it has
	// the offset of the tier's time zone.
	ResetAt time.Time `json:",omitzero"`
	// WouldDeny is set if the request is allowed only because its tier is a dry run.
	WouldDeny *WouldDeny `json:",omitzero"`
	// MaxBody is the max_body of the key's tier in bytes, and TierMeters has the names of the tier's
	// meters if the request only reads usage. Nodes send both only to sluice gateway.
	MaxBody    int64    `json:",omitzero"`
	TierMeters []string `json:",omitzero"`
	// NotACustomer says that only CheckRequest.CustomersOnly denies the request.
	NotACustomer bool `json:",omitzero"`
}

// Decided reports whether the limiter decided this. If not, Allowed is what the fail policy says, and all else is zero.
func (d Decision) Decided() bool { return d.Exactness != Undecided }

// Final reports whether the request was denied and no wait is known to help, as when its cost is above the limit or its
// key is revoked. The same request would only be denied again.
func (d Decision) Final() bool { return d.Decided() && !d.Allowed && d.RetryAfter <= 0 }

// unitsLeft returns Remaining, or noLimit if d has no limit on requests.
func (d *Decision) unitsLeft() uint32 { return unitsLeft(d.Limit, d.Remaining) }

// noLimit is more than any limit can have left.
const noLimit = maxUnits + 1

func unitsLeft(limit, remaining uint32) uint32 {
	if limit == 0 {
		return noLimit
	}
	return remaining
}

// A Subject says whether an API key or its organization is the cause of a denial. Pass it to
// [contract.Explain] for a message that says so.
type Subject = contract.Subject

// The subjects. Their numbers are those of the API.
const (
	// NoSubject means that the request was allowed, or that a limit denied a key without an organization.
	NoSubject           = contract.NoSubject
	KeySubject          = contract.KeySubject
	OrganizationSubject = contract.OrganizationSubject
)

// A WindowState is one window of a tier as it stands for a key: a limit of so many units in each period. For a token
// bucket, Limit is the burst, Per is how long it takes to fill, and Used is what is missing from it.
type WindowState struct {
	Limit      uint32        // units that may pass in a period
	Per        time.Duration // length of the period; 31 days for a CalendarMonth, however long the month is
	Used       uint32        // units counted in the period that ends now, or in the current day or month; above Limit if that was lowered
	Remaining  uint32        // units that this window would let pass now
	Reset      time.Duration // how long until Remaining grows; 0: nothing is counted
	RetryAfter time.Duration // how long this window alone makes the request wait; 0: not at all, or forever if the cost is above Limit

	Calendar Calendar  `json:",omitzero"` // Sliding, unless it is a calendar window
	EndsAt   time.Time `json:",omitzero"` // when the period of a calendar window or a fixed window ends, even if nothing is counted
	Refill   Rate      `json:",omitzero"` // zero unless it is a token bucket
	Fixed    bool      `json:",omitzero"` // its periods are fixed to the clock

	// WarmUp is how long the window still reaches back to a time before Sluice started without saved
	// counts. Decisions are Degraded meanwhile. It is 0 if they are Degraded for another reason.
	WarmUp time.Duration `json:",omitzero"`
}

// An Exactness says how sure an answer is.
type Exactness int32

// The degrees of exactness. Their numbers are those of the API.
const (
	// Undecided: the limiter did not decide. What is allowed is what the fail policy says.
	Undecided Exactness = iota
	// Exact: decided from the key's complete history.
	Exact
	// Recovering: the count may lack the last requests before a failover, or requests that one side of a
	// network partition allowed.
	Recovering
	// Degraded: decided from a history that is shorter than the tier's longest window, or without one, as the table is full.
	Degraded
)

// String returns the exactness in lower case, such as exact, and exactness_N for any other number N.
func (e Exactness) String() string {
	switch e {
	case Undecided:
		return "undecided"
	case Exact:
		return "exact"
	case Recovering:
		return "recovering"
	case Degraded:
		return "degraded"
	}
	return "exactness_" + strconv.Itoa(int(e))
}

// readDecision returns d as a Decision. For nil it returns the zero Decision, which is undecided.
func readDecision(d *sluicev1.Decision) Decision {
	out := decisionFields(d)
	out.extendWaits()
	return out
}

// decisionFields converts d without looking at the clock. Decisions that come on a stream are read by Decision.parse: a
// new field must be added there too.
func decisionFields(d *sluicev1.Decision) Decision {
	return Decision{
		Allowed:    d.GetAllowed(),
		Limit:      d.GetLimit(),
		Remaining:  d.GetRemaining(),
		Reset:      millis(d.GetResetAfterMs()),
		RetryAfter: millis(d.GetRetryAfterMs()),
		Reason:     Reason(d.GetReason()),
		Exactness:  Exactness(d.GetExactness()),
		Windows:    readWindows(d.GetWindows()),
		Meters:     readMeters(d.GetMeters()),
		DeniedBy:   d.GetDeniedBy(),
		ResetAt:    readResetAt(d),

		Subject:        Subject(d.GetSubject()),
		DeniedCalendar: Calendar(d.GetDeniedCalendar()),
		FullRetryAfter: millis(d.GetFullRetryAfterMs()),
		WouldDeny:      readWouldDeny(d.GetWouldDeny()),
		Shadow:         d.GetShadow(),
		MaxBody:        d.GetMaxBody(),
		TierMeters:     d.GetTierMeters().GetNames(),
		NotACustomer:   d.GetNotACustomer(),

		EarlyRetryAfter: millis(d.GetEarlyRetryAfterMs()),
	}
}

func readResetAt(d *sluicev1.Decision) time.Time {
	if d == nil {
		return time.Time{}
	}
	return newPeriodEnd(d.ResetUnix, d.CalendarReset, d.ResetOffset).time()
}

// readWindows returns each of windows as a WindowState, or nil if there are none.
func readWindows(windows []*sluicev1.WindowState) (out []WindowState) {
	for _, w := range windows {
		out = append(out, readWindow(w))
	}
	return out
}

// readWindow returns w as a WindowState.
func readWindow(w *sluicev1.WindowState) WindowState {
	end := periodEnd{unix: w.GetEndsUnix(), isUTC: w.GetEndsUnix() != 0}
	if local := w.GetPeriodEnd(); local != nil {
		end = periodEnd{unix: local.GetUnix(), hasOffset: true, offset: local.GetOffset()}
	}
	return WindowState{
		Limit:      w.GetLimit(),
		Per:        millis(w.GetPerMs()),
		Used:       w.GetUsed(),
		Remaining:  w.GetRemaining(),
		Reset:      millis(w.GetResetAfterMs()),
		RetryAfter: millis(w.GetRetryAfterMs()),
		Calendar:   Calendar(w.GetCalendar()),
		EndsAt:     end.time(),
		Refill:     readRate(w.GetRefill()),
		Fixed:      w.GetFixed(),
		WarmUp:     millis(w.GetWarmUpMs()),
	}
}

func readRate(r *sluicev1.Refill) Rate { return Rate{r.GetUnits(), millis(r.GetPerMs())} }

func millis(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }
