package peer

import (
	"errors"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// appendAnswer appends the answer a to b, an encoded ForwardResponse, which may be empty, and returns the longer b.
// call says which call a is for. If that call was decided, only the fields of a that belong to the call's kind are
// encoded. If a.Err wraps limiter.ErrConflict or limiter.ErrGone, the receiver gets that error; if it wraps
// limiter.ErrUndecided, the receiver gets Undecided. Of any other error only the text is sent.
func appendAnswer(b []byte, call callID, a *Answer) []byte {
	outcome := a.outcome()
	b, start := beginMessage(b, 2)
	b = appendUint(appendUint(b, 1, call.id), 2, uint64(outcome))
	switch outcome {
	case peerv1.Outcome_OUTCOME_UNDECIDED:
		b = appendString(b, 8, truncate(a.Holder))
	case peerv1.Outcome_OUTCOME_FAILED:
		b = appendString(b, 9, truncate(a.Err.Error()))
	case peerv1.Outcome_OUTCOME_DECIDED:
		b = appendResult(b, call.kind, a)
	}
	return endMessage(b, start)
}

// appendResult appends the fields of a that belong to a call of that kind, which must have been decided, and returns
// the longer b. appendAnswer calls it between beginMessage and endMessage of the answer.
func appendResult(b []byte, kind Kind, a *Answer) []byte {
	switch kind {
	case Check:
		b = appendWindows(appendDecision(b, 3, &a.Decision), a.Windows)
	case Acquire:
		b = appendGrant(appendWindows(b, a.Windows), &a.Grant)
	case Renew:
		b = appendUint(b, 6, nonNegativeNanos(a.Left))
	case Release:
		b = appendBool(appendBool(b, 7, a.Released), 10, a.Settled)
	}
	for i := range a.Meters {
		b = appendMeterAnswer(b, &a.Meters[i])
	}
	return b
}

// appendMeterAnswer appends what a meter says to an answer.
func appendMeterAnswer(b []byte, m *limiter.Meter) []byte {
	b, start := beginMessage(b, 11)
	b = appendUint(appendDecision(b, 1, &m.Decision), 2, uint64(m.Reserved))
	return endMessage(appendWindows(b, m.Windows), start)
}

// decodeMeter adds what an encoded meter says to a.
func (a *Answer) decodeMeter(b []byte) error {
	if len(a.Meters) == contract.MaxMeters {
		return errCallMeters
	}
	var m limiter.Meter
	r := fieldReader{rest: b}
	for r.next() {
		switch r.field {
		case 1 | hasBytes:
			r.err = decodeDecision(r.bytes, &m.Decision)
		case 2:
			m.Reserved = clampUint32(r.value)
		case 4 | hasBytes:
			m.Windows = append(m.Windows, limiter.WindowState{})
			r.err = decodeWindow(r.bytes, &m.Windows[len(m.Windows)-1])
		}
	}
	a.Meters = append(a.Meters, m)
	return r.err
}

// outcome returns the protocol's word for what became of the call. An Err that wraps limiter.ErrUndecided counts as
// Undecided. OUTCOME_FAILED stands for all errors without a word of their own.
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

// decodeAnswers appends the answers in an encoded ForwardResponse to answers, and returns the longer slice, which
// does not refer to m. It returns an error if m cannot be parsed, or has more answers than a node may wait for. What
// was appended must then not be used.
func decodeAnswers(answers []receivedAnswer, m rawMessage) ([]receivedAnswer, error) {
	if countMessages(m, 2) > maxSentCalls {
		return answers, errTooManyAnswers
	}
	r := fieldReader{rest: m}
	for r.next() {
		if r.field == 2|hasBytes {
			answers = append(answers, receivedAnswer{})
			r.err = answers[len(answers)-1].decode(r.bytes)
		}
	}
	return answers, r.err
}

// decode sets a, which must be zero, from an encoded answer. An outcome that is missing, or that only later versions
// know, becomes Unknown. decode returns an error only if b cannot be parsed; an error of the other node is in a.Err.
func (a *receivedAnswer) decode(b []byte) error {
	var outcome uint64
	var failure string
	r := fieldReader{rest: b}
	for r.next() {
		switch r.field {
		case 1:
			a.id = r.value
		case 2:
			outcome = r.value
		case 3 | hasBytes:
			r.err = decodeDecision(r.bytes, &a.Decision)
		case 4 | hasBytes:
			a.Windows = append(a.Windows, limiter.WindowState{})
			r.err = decodeWindow(r.bytes, &a.Windows[len(a.Windows)-1])
		case 5 | hasBytes:
			r.err = decodeGrant(r.bytes, &a.Grant)
		case 6:
			a.Left = clampDuration(r.value)
		case 7:
			a.Released = r.value != 0
		case 8 | hasBytes:
			a.Holder = string(r.bytes)
		case 9 | hasBytes:
			failure = string(r.bytes)
		case 10:
			a.Settled = r.value != 0
		case 11 | hasBytes:
			r.err = a.decodeMeter(r.bytes)
		}
	}
	switch peerv1.Outcome(min(outcome, math.MaxInt32)) {
	case peerv1.Outcome_OUTCOME_DECIDED:
	case peerv1.Outcome_OUTCOME_UNDECIDED:
		a.Undecided = true
	case peerv1.Outcome_OUTCOME_CONFLICT:
		a.Err = limiter.ErrConflict
	case peerv1.Outcome_OUTCOME_GONE:
		a.Err = limiter.ErrGone
	case peerv1.Outcome_OUTCOME_FAILED:
		a.Err = errors.New(failure)
	default:
		a.Unknown = true
	}
	return r.err
}

// appendDecision appends a field with d, and returns the longer b. It leaves out d.Permit, which the node that has
// decided checks itself.
func appendDecision(b []byte, field protowire.Number, d *limiter.Decision) []byte {
	b, start := beginMessage(b, field)
	b = appendUint(appendUint(appendBool(b, 1, d.Allowed), 2, uint64(d.Reason)), 3, uint64(d.Exactness))
	b = appendUint(appendUint(b, 4, uint64(d.Limit)), 5, uint64(d.Remaining))
	return endMessage(appendUint(appendUint(b, 6, nonNegativeNanos(d.Reset)), 7, nonNegativeNanos(d.RetryAfter)), start)
}

// decodeDecision sets d, which must be zero, from an encoded decision.
func decodeDecision(b []byte, d *limiter.Decision) error {
	r := fieldReader{rest: b}
	for r.next() {
		switch r.field {
		case 1:
			d.Allowed = r.value != 0
		case 2:
			d.Reason = limiter.Reason(min(r.value, math.MaxUint8))
		case 3:
			d.Exactness = limiter.Exactness(min(r.value, math.MaxUint8))
		case 4:
			d.Limit = clampUint32(r.value)
		case 5:
			d.Remaining = clampUint32(r.value)
		case 6:
			d.Reset = clampDuration(r.value)
		case 7:
			d.RetryAfter = clampDuration(r.value)
		}
	}
	return r.err
}

// appendWindows appends the states of windows to an answer, or to that of a meter, which beginMessage has begun in b.
func appendWindows(b []byte, windows []limiter.WindowState) []byte {
	for _, w := range windows {
		var start int
		b, start = beginMessage(b, 4)
		b = appendUint(appendUint(b, 1, uint64(w.Limit)), 2, nonNegativeNanos(w.Per))
		b = appendUint(appendUint(b, 3, uint64(w.Used)), 4, uint64(w.Remaining))
		b = endMessage(appendUint(appendUint(b, 5, nonNegativeNanos(w.Reset)), 6, nonNegativeNanos(w.RetryAfter)), start)
	}
	return b
}

// decodeWindow sets w, which must be zero, from the encoded state of a window.
func decodeWindow(b []byte, w *limiter.WindowState) error {
	r := fieldReader{rest: b}
	for r.next() {
		switch r.field {
		case 1:
			w.Limit = clampUint32(r.value)
		case 2:
			w.Per = clampDuration(r.value)
		case 3:
			w.Used = clampUint32(r.value)
		case 4:
			w.Remaining = clampUint32(r.value)
		case 5:
			w.Reset = clampDuration(r.value)
		case 6:
			w.RetryAfter = clampDuration(r.value)
		}
	}
	return r.err
}

// appendGrant appends g to an answer that beginMessage has begun in b, and that endMessage has not ended yet. It
// leaves out the permits in g, which the node that has decided checks itself.
func appendGrant(b []byte, g *limiter.Grant) []byte {
	b, start := beginMessage(b, 5)
	b = appendUint(appendUint(appendBool(b, 1, g.Granted), 2, uint64(g.Reason)), 3, uint64(g.Exactness))
	b = appendFixed(appendUint(appendUint(b, 4, uint64(g.InUse)), 5, uint64(g.Limit)), 6, g.Nonce)
	b = appendUint(appendUint(b, 7, nonNegativeNanos(g.ExpiresIn)), 8, nonNegativeNanos(g.FreesIn))
	if g.Decision != (limiter.Decision{}) {
		b = appendDecision(b, 9, &g.Decision)
	}
	return endMessage(b, start)
}

// decodeGrant sets g, which must be zero, from an encoded grant.
func decodeGrant(b []byte, g *limiter.Grant) error {
	r := fieldReader{rest: b}
	for r.next() {
		switch r.field {
		case 1:
			g.Granted = r.value != 0
		case 2:
			g.Reason = limiter.Reason(min(r.value, math.MaxUint8))
		case 3:
			g.Exactness = limiter.Exactness(min(r.value, math.MaxUint8))
		case 4:
			g.InUse = clampUint32(r.value)
		case 5:
			g.Limit = clampUint32(r.value)
		case 6:
			g.Nonce = r.value
		case 7:
			g.ExpiresIn = clampDuration(r.value)
		case 8:
			g.FreesIn = clampDuration(r.value)
		case 9 | hasBytes:
			r.err = decodeDecision(r.bytes, &g.Decision)
		}
	}
	return r.err
}

// clampUint32 returns v, or the largest uint32 if v is more.
func clampUint32(v uint64) uint32 { return uint32(min(v, math.MaxUint32)) }

// clampDuration returns v nanoseconds, or the longest duration if they are more.
func clampDuration(v uint64) time.Duration { return time.Duration(min(v, math.MaxInt64)) }

// nonNegativeNanos returns d in nanoseconds, 0 if it is negative.
func nonNegativeNanos(d time.Duration) uint64 { return uint64(max(d, 0)) }

// truncate returns s, or its first 1,024 bytes if it is longer, of which the last character may be incomplete. It is
// for texts that go to another node or come from one.
func truncate(s string) string { return s[:min(len(s), 1024)] }
