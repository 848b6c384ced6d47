package peer

import (
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// appendAnswer appends the answer to a call to b, an encoded ForwardResponse, and returns the longer b. Of a decided call it encodes
// only the fields for the call's kind, and no permit: the node that has decided checks that itself.
func appendAnswer(b []byte, call callID, a *Answer) []byte {
	m := peerv1.Answer{Id: call.id, Outcome: a.outcome()}
	switch m.Outcome {
	case peerv1.Outcome_OUTCOME_UNDECIDED:
		m.Holder = truncate(a.Holder)
	case peerv1.Outcome_OUTCOME_FAILED:
		m.Error, m.Overloaded = truncate(a.Err.Error()), errors.Is(a.Err, ErrOverloaded)
	case peerv1.Outcome_OUTCOME_DECIDED:
		switch call.kind {
		case Check:
			m.Decision, m.Windows = decisionToProto(&a.Decision), windowsToProto(a.Windows)
			m.ReportExpected, m.ReportTracked = a.ReportExpected, a.ReportTracked
		case Acquire:
			m.Grant, m.Windows = grantToProto(&a.Grant), windowsToProto(a.Windows)
		case Renew:
			m.LeftNs = nonNegativeNanos(a.Left)
		case Release:
			m.Released, m.Settled = a.Released, a.Settled
		}
		m.Meters = toMessages(nil, a.Meters, func(m *peerv1.MeterAnswer, meter *limiter.Meter) {
			m.Decision, m.Reserved, m.Windows = decisionToProto(&meter.Decision), meter.Reserved, windowsToProto(meter.Windows)
			if meter.Fitted {
				m.Fitted = uint32(meter.Cost)
			}
		})
	}
	response := peerv1.ForwardResponse{Answers: []*peerv1.Answer{&m}}
	return appendMessage(b, response.SizeVT(), response.MarshalToSizedBufferVT)
}

// outcome returns the protocol's word for what became of the call. OUTCOME_FAILED stands for all errors without a word of their own.
func (a *Answer) outcome() peerv1.Outcome {
	switch {
	case a.Unknown:
		return peerv1.Outcome_OUTCOME_UNKNOWN
	case a.Undecided, errors.Is(a.Err, limiter.ErrUndecided):
		return peerv1.Outcome_OUTCOME_UNDECIDED
	case a.Err == nil:
		return peerv1.Outcome_OUTCOME_DECIDED
	case errors.Is(a.Err, limiter.ErrConflict):
		return peerv1.Outcome_OUTCOME_CONFLICT
	case errors.Is(a.Err, limiter.ErrGone):
		return peerv1.Outcome_OUTCOME_GONE
	}
	return peerv1.Outcome_OUTCOME_FAILED
}

// A receivedAnswer is the answer of another node to the call that this node has sent with that id.
type receivedAnswer struct {
	Answer
	id uint64
}

// decodeAnswers returns the answers in an encoded ForwardResponse, which do not refer to b. It overwrites answers, and uses its
// memory. answers may be nil. An error means that b is too large or not valid: the stream must then end.
func decodeAnswers(answers []receivedAnswer, b rawMessage) ([]receivedAnswer, error) {
	if isTooLarge(b) {
		return nil, errLargeMessage
	}
	m := peerv1.ForwardResponseFromVTPool()
	defer m.ReturnToVTPool()
	if err := m.UnmarshalVTUnsafe(b); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(m.Answers, func(a *peerv1.Answer) bool { return len(a.Meters) > contract.MaxMeters }) {
		return nil, errCallMeters
	}
	return fromMessages(answers, m.Answers, (*receivedAnswer).set), nil
}

// set sets a, which must be zero, from m. An outcome that is missing, or that only later releases know, becomes Unknown.
func (a *receivedAnswer) set(m *peerv1.Answer) {
	a.id = m.Id
	switch m.Outcome {
	case peerv1.Outcome_OUTCOME_DECIDED:
		a.Decision, a.Windows = decisionOf(m.Decision), windowsOf(m.Windows)
		a.Left, a.Released, a.Settled = clampDuration(m.LeftNs), m.Released, m.Settled
		a.ReportExpected, a.ReportTracked = m.ReportExpected, m.ReportTracked
		if m.Grant != nil {
			a.Grant = grantOf(m.Grant)
		}
		a.Meters = fromMessages(nil, m.Meters, func(meter *limiter.Meter, m *peerv1.MeterAnswer) {
			meter.Decision, meter.Reserved, meter.Windows = decisionOf(m.Decision), m.Reserved, windowsOf(m.Windows)
			meter.Fitted, meter.Cost = m.Fitted > 0, limiter.Cost(m.Fitted)
		})
	case peerv1.Outcome_OUTCOME_UNDECIDED:
		a.Undecided, a.Holder = true, strings.Clone(m.Holder)
	case peerv1.Outcome_OUTCOME_CONFLICT:
		a.Err = limiter.ErrConflict
	case peerv1.Outcome_OUTCOME_GONE:
		a.Err = limiter.ErrGone
	case peerv1.Outcome_OUTCOME_FAILED:
		if a.Err = ErrOverloaded; !m.Overloaded {
			a.Err = errors.New(strings.Clone(m.Error))
		}
	default:
		a.Unknown = true
	}
}

func decisionToProto(d *limiter.Decision) *peerv1.Decision {
	return &peerv1.Decision{
		Allowed: d.Allowed, Reason: uint32(d.Reason), Exactness: uint32(d.Exactness), Limit: d.Limit, Remaining: d.Remaining,
		ResetNs: nonNegativeNanos(d.Reset), RetryAfterNs: nonNegativeNanos(d.RetryAfter), ResetDate: uint32(d.ResetDate),
		FullRetryAfterNs: nonNegativeNanos(d.FullRetryAfter), Repeat: d.Repeat,
		EarlyRetryAfterNs: nonNegativeNanos(d.EarlyRetryAfter), ResetAt: boundaryToProto(d.ResetAt), FixedReset: d.FixedReset,
	}
}

// decisionOf returns the decision that m has, a zero one if m is nil.
func decisionOf(m *peerv1.Decision) limiter.Decision {
	if m == nil {
		return limiter.Decision{}
	}
	return limiter.Decision{
		Allowed: m.Allowed, Reason: limiter.Reason(clampUint8(m.Reason)), Exactness: limiter.Exactness(clampUint8(m.Exactness)),
		Limit: m.Limit, Remaining: m.Remaining, Reset: clampDuration(m.ResetNs), RetryAfter: clampDuration(m.RetryAfterNs),
		ResetDate: dateOf(m.ResetDate), FullRetryAfter: clampDuration(m.FullRetryAfterNs), Repeat: m.Repeat,
		EarlyRetryAfter: clampDuration(m.EarlyRetryAfterNs), ResetAt: boundaryOf(m.ResetAt), FixedReset: m.FixedReset,
	}
}

func dateOf(days uint32) limiter.Date { return limiter.Date(min(days, math.MaxUint16)) }

func boundaryToProto(b limiter.Boundary) *peerv1.Boundary {
	if b.IsZero() {
		return nil
	}
	return &peerv1.Boundary{Unix: b.Unix, Offset: b.Offset}
}

func boundaryOf(m *peerv1.Boundary) limiter.Boundary {
	return limiter.Boundary{Unix: m.GetUnix(), Offset: m.GetOffset()}
}

func kindOf(m *peerv1.WindowState) limiter.Kind {
	return limiter.Kind{Refill: limiter.Rate{Units: m.GetRefillUnits(), Per: clampDuration(m.GetRefillPerNs())}, Fixed: m.GetFixed()}
}

func windowsToProto(windows []limiter.WindowState) []*peerv1.WindowState {
	return toMessages(nil, windows, func(m *peerv1.WindowState, w *limiter.WindowState) {
		m.Limit, m.PerNs, m.Used, m.Remaining = w.Limit, nonNegativeNanos(w.Per), w.Used, w.Remaining
		m.ResetNs, m.RetryAfterNs, m.EndDate = nonNegativeNanos(w.Reset), nonNegativeNanos(w.RetryAfter), uint32(w.End)
		m.WarmUpNs, m.EndAt = nonNegativeNanos(w.WarmUp), boundaryToProto(w.EndAt)
		m.RefillUnits, m.RefillPerNs, m.Fixed = w.Kind.Refill.Units, nonNegativeNanos(w.Kind.Refill.Per), w.Kind.Fixed
	})
}

func windowsOf(ms []*peerv1.WindowState) []limiter.WindowState {
	return fromMessages(nil, ms, func(w *limiter.WindowState, m *peerv1.WindowState) {
		w.Limit, w.Per, w.Used, w.Remaining = m.Limit, clampDuration(m.PerNs), m.Used, m.Remaining
		w.Reset, w.RetryAfter, w.End = clampDuration(m.ResetNs), clampDuration(m.RetryAfterNs), dateOf(m.EndDate)
		w.WarmUp, w.EndAt, w.Kind = clampDuration(m.WarmUpNs), boundaryOf(m.EndAt), kindOf(m)
	})
}

// grantToProto returns the message for g. It leaves out a zero Decision, and never encodes a permit.
func grantToProto(g *limiter.Grant) *peerv1.Grant {
	m := &peerv1.Grant{
		Granted: g.Granted, Reason: uint32(g.Reason), Exactness: uint32(g.Exactness), InUse: g.InUse, Limit: g.Limit, Nonce: g.Nonce,
		ExpiresInNs: nonNegativeNanos(g.ExpiresIn), FreesInNs: nonNegativeNanos(g.FreesIn),
	}
	if g.Decision != (limiter.Decision{}) {
		m.Decision = decisionToProto(&g.Decision)
	}
	return m
}

func grantOf(m *peerv1.Grant) limiter.Grant {
	return limiter.Grant{
		Granted: m.Granted, Reason: limiter.Reason(clampUint8(m.Reason)), Exactness: limiter.Exactness(clampUint8(m.Exactness)),
		InUse: m.InUse, Limit: m.Limit, Nonce: m.Nonce, ExpiresIn: clampDuration(m.ExpiresInNs), FreesIn: clampDuration(m.FreesInNs),
		Decision: decisionOf(m.Decision),
	}
}
