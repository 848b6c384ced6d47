package peer

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// appendStamp begins an encoded ForwardRequest in b, which is sent at now, and returns the longer b.
func appendStamp(b []byte, now limiter.Instant) []byte {
	m := peerv1.ForwardRequest{Stamp: int64(now)}
	return appendMessage(b, m.SizeVT(), m.MarshalToSizedBufferVT)
}

// appendCall appends a call to b, a ForwardRequest that appendStamp has begun, and returns the longer b. id is the number that
// the answer will have. remaining is for how long somebody waits for the answer, counted from the request's stamp. Less than a
// microsecond counts as one.
func appendCall(b []byte, id uint64, c *Call, remaining time.Duration) []byte {
	key, run, nonce := c.Key, c.Run, c.Nonce
	if c.Kind == Renew || c.Kind == Release {
		key, run, nonce = c.Ref.Key, c.Ref.Run, c.Ref.Nonce
	}
	m := peerv1.Call{
		Id: id, Kind: peerv1.Kind(c.Kind), Partition: uint32(key.Partition), Tier: c.Tier, Explain: c.Explain,
		Hops: uint32(min(max(c.Hops, 0), math.MaxUint8)), RemainingUs: uint64(max(remaining.Microseconds(), 1)),
		ExpectsReport: c.ExpectsReport, ClaimsReport: c.ClaimsReport, Quota: c.TierQuota().String(), Sponsor: uint64(c.Sponsor),
	}
	setClass(&m, c.KeyClass())
	m.IdentityHi, m.IdentityLo = key.ID.Words()
	m.CheckIdHi, m.CheckIdLo = c.CheckID.Words()
	if c.HasCost || c.Kind == Check {
		m.Cost = &c.Cost
	}
	if c.Trace != nil {
		m.Trace = c.Trace[:]
	}
	for _, meter := range c.Meters {
		sent := &peerv1.Meter{Name: meter.Name, Cost: uint32(meter.Cost)}
		if meter.HasMinCost {
			sent.MinCost = new(uint32(meter.MinCost))
		}
		m.Meters = append(m.Meters, sent)
	}
	if c.Kind != Check {
		m.RunHi, m.RunLo = run.Words()
		m.Nonce, m.RunId, m.TaskId, m.RequestId = nonce, c.RunID, c.TaskID, c.RequestID
		m.TtlNs, m.LeaseTier, m.NoSlot = nonNegativeNanos(c.TTL), c.Ref.Tier, c.NoSlot || c.Ref.NoSlot
		m.Pending, m.Group, m.Peek, m.Last, m.AnyTier = c.Pending, c.Group, c.Peek, c.Last, c.AnyTier
		m.Uncounted = c.Uncounted
	}
	if c.Estimates != nil {
		m.Estimates = &peerv1.Estimates{Names: *c.Estimates}
	}
	request := peerv1.ForwardRequest{Calls: []*peerv1.Call{&m}}
	return appendMessage(b, request.SizeVT(), request.MarshalToSizedBufferVT)
}

// setClass writes a key's class into m. Items have a field of their own, which nodes of 0.6.0 know too.
func setClass(m *peerv1.Call, class limiter.Class) {
	switch class {
	case limiter.ClassItem:
		m.Secondary = true
	case limiter.ClassCustomer:
		m.KeyClass = peerv1.KeyClass_KEY_CLASS_CUSTOMER
	case limiter.ClassSecondary:
		m.KeyClass = peerv1.KeyClass_KEY_CLASS_SECONDARY
	}
}

// classOf reverses setClass.
func classOf(m *peerv1.Call) limiter.Class {
	switch {
	case m.Secondary:
		return limiter.ClassItem
	case m.KeyClass == peerv1.KeyClass_KEY_CLASS_CUSTOMER:
		return limiter.ClassCustomer
	case m.KeyClass == peerv1.KeyClass_KEY_CLASS_SECONDARY:
		return limiter.ClassSecondary
	}
	return limiter.ClassUnlisted
}

// maxCallSize returns an upper bound of the encoded size of c, in bytes.
func maxCallSize(c *Call) int {
	return 240 + len(c.Tier) + len(c.TierQuota().String()) + len(c.RunID) + len(c.TaskID) + len(c.RequestID) +
		len(c.Meters)*(24+2*contract.MaxMeterName)
}

// maxForwardMessage is how many bytes of calls or answers a node reads in one message. Nodes send about half as many at most.
const maxForwardMessage = 1 << 20

var (
	errLargeMessage = fmt.Errorf("a message cannot be parsed, or has more than %d bytes or %d calls or answers", maxForwardMessage, maxSentCalls)
	errCallKind     = errors.New("calls.kind: is not known")
	errCallMeters   = fmt.Errorf("meters: are more than %d, or one is there twice", contract.MaxMeters)
	errCallRange    = errors.New("calls: a number is out of range")
)

// isTooLarge reports whether an encoded ForwardRequest or ForwardResponse must not be decoded: it has more than maxForwardMessage
// bytes, or more than about maxSentCalls calls or answers. An empty call has two bytes, and takes hundreds once decoded. A long
// message that cannot be parsed may count too; false does not mean that b is valid.
func isTooLarge(b []byte) bool {
	const maxFields = maxSentCalls + 2 // with the hello and the stamp
	if len(b) > maxForwardMessage {
		return true
	}
	for left := maxFields; len(b) > 2*left; left-- {
		_, _, n := protowire.ConsumeField(b)
		if n < 0 || left == 0 {
			return true
		}
		b = b[n:]
	}
	return false
}

// A receivedCall is a call of another node. Its Deadline is not set: answerSender.decide does that, by remaining.
type receivedCall struct {
	Call
	id        uint64        // by which the other node knows the answer
	remaining time.Duration // for so long after the request's stamp somebody waits for the answer
}

// A receivedRequest is a decoded ForwardRequest.
type receivedRequest struct {
	stamp limiter.Instant // when it was sent, by the sender's clock
	calls []receivedCall
	kept  []limiter.KeptLease
}

// decodeRequest decodes a ForwardRequest. The result doesn't refer to b. If b is too large, or any part
// of it is not valid, it returns only an error.
func decodeRequest(b rawMessage) (receivedRequest, error) {
	if isTooLarge(b) {
		return receivedRequest{}, errLargeMessage
	}
	m := peerv1.ForwardRequestFromVTPool()
	defer m.ReturnToVTPool()
	if err := m.UnmarshalVTUnsafe(b); err != nil {
		return receivedRequest{}, err
	}
	calls := make([]receivedCall, len(m.Calls))
	tier := "" // of the previous call
	for i, c := range m.Calls {
		if err := calls[i].set(c, tier); err != nil {
			return receivedRequest{}, err
		}
		tier = calls[i].Tier
	}
	kept, err := keptOf(m.Kept)
	if err != nil {
		return receivedRequest{}, err
	}
	return receivedRequest{limiter.Instant(m.Stamp), calls, kept}, nil
}

// maxRemaining is how far ahead the deadline of a received call may be; later ones are brought forward.
const maxRemaining = time.Hour

// set sets c, which must be zero, from m. Renew and Release get Ref, and neither Key, Run nor Nonce. likelyTier is a guess of the
// tier's name, which saves memory if right. set copies all strings, and leaves Deadline unset. It returns an error for an unknown
// kind, a number out of range, and too many or repeated meters: c is then of no use.
func (c *receivedCall) set(m *peerv1.Call, likelyTier string) error {
	switch {
	case m.Kind < peerv1.Kind_KIND_CHECK || m.Kind > peerv1.Kind_KIND_RELEASE:
		return errCallKind
	case m.Partition > math.MaxUint16 || m.Hops > math.MaxUint8 || m.TtlNs > math.MaxInt64:
		return errCallRange
	}
	c.id, c.remaining = m.Id, time.Duration(min(m.RemainingUs, uint64(maxRemaining/time.Microsecond)))*time.Microsecond
	c.Kind, c.Tier, c.Hops = Kind(m.Kind), cloneUnless(m.Tier, likelyTier), int(m.Hops)
	c.Cost, c.HasCost, c.Explain = m.GetCost(), m.Cost != nil, m.Explain
	c.CheckID = limiter.CheckIDOf(m.CheckIdHi, m.CheckIdLo)
	c.ExpectsReport, c.ClaimsReport = m.ExpectsReport, m.ClaimsReport
	c.RunID, c.TaskID, c.RequestID = strings.Clone(m.RunId), strings.Clone(m.TaskId), strings.Clone(m.RequestId)
	c.TTL, c.Pending, c.Group, c.Peek = time.Duration(m.TtlNs), m.Pending, m.Group, m.Peek
	c.Last, c.AnyTier, c.Uncounted = m.Last, m.AnyTier, m.Uncounted
	c.Class, c.Sponsor = classOf(m), limiter.Sponsor(m.Sponsor)
	if m.Quota != "" {
		c.Quota = quotaOf(strings.Clone(m.Quota))
	}
	key := limiter.Key{Partition: limiter.PartitionID(m.Partition), ID: limiter.IdentityOf(m.IdentityHi, m.IdentityLo)}
	if run := limiter.RunHashOf(m.RunHi, m.RunLo); c.Kind == Renew || c.Kind == Release {
		c.Ref = limiter.LeaseRef{Key: key, Tier: m.LeaseTier, Run: run, Nonce: m.Nonce, NoSlot: m.NoSlot}
	} else {
		c.Key, c.Run, c.Nonce, c.NoSlot = key, run, m.Nonce, m.NoSlot
	}
	if len(m.Trace) == len(Trace{}) {
		c.Trace = new(Trace(m.Trace))
	}
	for _, meter := range m.Meters {
		if len(c.Meters) == contract.MaxMeters || slices.ContainsFunc(c.Meters, func(o limiter.Meter) bool { return o.Name == meter.Name }) {
			return errCallMeters
		}
		cost := min(limiter.Cost(meter.Cost), limiter.MaxCost)
		c.Meters = append(c.Meters, limiter.Meter{
			Name: strings.Clone(meter.Name), Cost: cost, MinCost: min(limiter.Cost(meter.GetMinCost()), cost), HasMinCost: meter.MinCost != nil,
		})
	}
	if m.Estimates != nil {
		c.SetEstimates(m.Estimates.Names, c.Meters)
	}
	return nil
}

// quotaOf returns the quota that another node has sent, or none if this release can't read it.
func quotaOf(text string) limiter.Quota {
	quota, _ := limiter.ParseQuota(text)
	return quota
}
