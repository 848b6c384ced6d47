package peer

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// appendCall appends a call to b, an encoded ForwardRequest, and returns the longer b. id is the number that the
// answer will have. remaining is for how long somebody waits for the answer, counted from the request's stamp: the
// time by this node's clock that the caller puts into field 2 of the request. Less than a microsecond counts as one.
//
// Calls and answers are encoded and decoded by hand, as there is one of each for every forwarded decision: with
// generated code, forwarding a call takes more than half as much CPU again.
func appendCall(b []byte, id uint64, c *Call, remaining time.Duration) []byte {
	key, run, nonce := c.Key, c.Run, c.Nonce
	if c.Kind == Renew || c.Kind == Release {
		key, run, nonce = c.Ref.Key, c.Ref.Run, c.Ref.Nonce
	}
	b, start := beginMessage(b, 3)
	b = appendUint(b, 1, id)
	b = appendUint(b, 2, uint64(c.Kind))
	b = appendUint(b, 3, uint64(key.Partition))
	b = appendPair(b, 4, key.ID.Words)
	b = appendString(b, 6, c.Tier)
	if c.HasCost || c.Kind == Check { // a cost of 0 differs from none
		b = protowire.AppendVarint(protowire.AppendTag(b, 7, protowire.VarintType), uint64(c.Cost))
	}
	b = appendBool(b, 8, c.Explain)
	b = appendUint(b, 9, uint64(min(max(c.Hops, 0), math.MaxUint8)))
	b = appendUint(b, 10, uint64(max(remaining, time.Microsecond)/time.Microsecond))
	if c.Trace != nil {
		b = appendBytes(b, 19, c.Trace[:])
	}
	if c.Kind == Check {
		return endMessage(appendMeters(b, c.Meters), start)
	}
	b = appendPair(b, 11, run.Words)
	b = appendFixed(b, 13, nonce)
	b = appendString(b, 14, c.RunID)
	b = appendString(b, 15, c.TaskID)
	b = appendString(b, 16, c.RequestID)
	b = appendUint(b, 17, nonNegativeNanos(c.TTL))
	b = appendFixed(b, 18, c.Ref.Tier)
	b = appendBool(appendBool(b, 20, c.noSlot()), 21, c.Pending)
	b = appendBool(appendFixed(b, 22, c.Group), 23, c.Peek)
	return endMessage(appendMeters(b, c.Meters), start)
}

// appendMeters appends the meters of a call.
func appendMeters(b []byte, meters limiter.Meters) []byte {
	for i := range meters {
		var start int
		b, start = beginMessage(b, 24)
		b = endMessage(appendUint(appendString(b, 1, meters[i].Name), 2, uint64(meters[i].Cost)), start)
	}
	return b
}

// decodeMeter adds an encoded meter to those of c.
func (c *Call) decodeMeter(b []byte) error {
	var m limiter.Meter
	r := fieldReader{rest: b}
	for r.next() {
		switch r.field {
		case 1 | hasBytes:
			m.Name = string(r.bytes)
		case 2:
			m.Cost = limiter.Cost(min(r.value, uint64(limiter.MaxCost)))
		}
	}
	if len(c.Meters) == contract.MaxMeters || slices.ContainsFunc(c.Meters, func(other limiter.Meter) bool { return other.Name == m.Name }) {
		return errCallMeters
	}
	c.Meters = append(c.Meters, m)
	return r.err
}

// noSlot reports whether the call is about a reservation.
func (c *Call) noSlot() bool { return c.NoSlot || c.Ref.NoSlot }

// appendPair appends the two halves of a hash as fields with the given number and the next one.
func appendPair(b []byte, field protowire.Number, words func() (hi, lo uint64)) []byte {
	hi, lo := words()
	return appendFixed(appendFixed(b, field, hi), field+1, lo)
}

// maxCallSize returns an upper bound of the encoded size of c, in bytes.
func maxCallSize(c *Call) int {
	return 176 + len(c.Tier) + len(c.RunID) + len(c.TaskID) + len(c.RequestID) + len(c.Meters)*(16+contract.MaxMeterName)
}

// minCallSize is a lower bound of the encoded size of a valid call, in bytes.
const minCallSize = 24

var (
	errTooManyCalls   = fmt.Errorf("calls: are more than %d", maxSentCalls)
	errTooManyAnswers = fmt.Errorf("answers: are more than %d", maxSentCalls)
	errCallKind       = errors.New("calls.kind: is not known")
	errCallMeters     = fmt.Errorf("meters: are more than %d, or one is there twice", contract.MaxMeters)
	errCallRange      = errors.New("calls: a number is out of range")
)

// A receivedCall is a call of another node. Its Deadline is not set: answerSender.decide does that, by remaining.
type receivedCall struct {
	Call
	id        uint64        // by which the other node knows the answer
	remaining time.Duration // for so long after the request's stamp somebody waits for the answer
}

// decodeRequest returns the calls of an encoded ForwardRequest, which do not refer to m, and its stamp: when it was
// sent, by the sender's clock. It refuses a request with more calls than a node may send before it has answers, as
// small calls take many times the memory of their encoding. After an error the calls must not be used.
func decodeRequest(m rawMessage) (stamp limiter.Instant, calls []receivedCall, err error) {
	n := countMessages(m, 3)
	if n > maxSentCalls {
		return 0, nil, errTooManyCalls
	}
	calls = make([]receivedCall, 0, min(n, len(m)/minCallSize))
	tier := "" // of the previous call
	r := fieldReader{rest: m}
	for r.next() {
		switch r.field {
		case 2:
			stamp = limiter.Instant(r.value)
		case 3 | hasBytes:
			calls = append(calls, receivedCall{})
			c := &calls[len(calls)-1]
			r.err = c.decode(r.bytes, tier)
			tier = c.Tier
		}
	}
	return stamp, calls, r.err
}

// countMessages returns how often a field that holds messages occurs in the encoded message b. If something in b
// cannot be parsed, it counts only what comes before that, and reports no error.
func countMessages(b []byte, field protowire.Number) (n int) {
	r := fieldReader{rest: b}
	for r.next() {
		if r.field == field|hasBytes {
			n++
		}
	}
	return n
}

// maxRemaining is how far ahead the deadline of a received call may be; later ones are brought forward.
const maxRemaining = time.Hour

// decode sets c, which must be zero, from an encoded call. Renew and Release get Ref, and neither Key, Run nor Nonce.
// decode returns an error if b cannot be parsed, a number is out of its range, or the kind is not known; c must then
// not be used. likelyTier is a guess of the tier's name, which saves memory if right.
func (c *receivedCall) decode(b []byte, likelyTier string) error {
	var identity, run [2]uint64
	var kind, partition, cost, hops, remaining, ttl, leaseTier uint64
	r := fieldReader{rest: b}
	for r.next() {
		switch r.field {
		case 1:
			c.id = r.value
		case 2:
			kind = r.value
		case 3:
			partition = r.value
		case 4, 5:
			identity[r.field-4] = r.value
		case 6 | hasBytes:
			c.Tier = stringOf(r.bytes, likelyTier)
		case 7:
			cost, c.HasCost = r.value, true
		case 8:
			c.Explain = r.value != 0
		case 9:
			hops = r.value
		case 10:
			remaining = r.value
		case 11, 12:
			run[r.field-11] = r.value
		case 13:
			c.Nonce = r.value
		case 14 | hasBytes:
			c.RunID = string(r.bytes)
		case 15 | hasBytes:
			c.TaskID = string(r.bytes)
		case 16 | hasBytes:
			c.RequestID = string(r.bytes)
		case 17:
			ttl = r.value
		case 18:
			leaseTier = r.value
		case 19 | hasBytes:
			c.Trace = traceFromBytes(r.bytes)
		case 20:
			c.NoSlot = r.value != 0
		case 21:
			c.Pending = r.value != 0
		case 22:
			c.Group = r.value
		case 23:
			c.Peek = r.value != 0
		case 24 | hasBytes:
			r.err = c.decodeMeter(r.bytes)
		}
	}
	switch {
	case r.err != nil:
		return r.err
	case kind < uint64(Check) || kind > uint64(Release):
		return errCallKind
	case partition > math.MaxUint16 || cost > math.MaxUint32 || hops > math.MaxUint8 || ttl > math.MaxInt64:
		return errCallRange
	}
	c.Kind, c.Cost, c.Hops, c.TTL = Kind(kind), uint32(cost), int(hops), time.Duration(ttl)
	c.remaining = time.Duration(min(remaining, uint64(maxRemaining/time.Microsecond))) * time.Microsecond
	c.Key = limiter.Key{Partition: limiter.PartitionID(partition), ID: limiter.IdentityOf(identity[0], identity[1])}
	c.Run = limiter.RunHashOf(run[0], run[1])
	if c.Kind == Renew || c.Kind == Release {
		c.Ref = limiter.LeaseRef{Key: c.Key, Tier: leaseTier, Run: c.Run, Nonce: c.Nonce, NoSlot: c.NoSlot}
		c.Key, c.Run, c.Nonce, c.NoSlot = limiter.Key{}, limiter.RunHash{}, 0, false
	}
	return nil
}

// stringOf returns b as a string. It does not allocate if likely is the same.
func stringOf(b []byte, likely string) string {
	if string(b) == likely {
		return likely
	}
	return string(b)
}

// traceFromBytes returns a copy of the trace in b, nil if b does not have the length of a Trace.
func traceFromBytes(b []byte) *Trace {
	if len(b) != len(Trace{}) {
		return nil
	}
	t := Trace(b)
	return &t
}
