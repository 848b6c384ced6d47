package rpc

import (
	"context"
	"slices"
	"unicode/utf8"
	"unsafe"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/api"
)

// Checks and their decisions are parsed and encoded by hand: with generated code a check in a batch costs twice as much. The bytes mean
// the same, which the tests compare.

// check decides a parsed CheckRequest, and returns the encoded response. A denial is a response, not an error. It may block for
// other nodes. The caller ends c and frees in.
func (s *service) check(_ context.Context, c *decide.Call, in *checkRequest) (mem.Buffer, error) {
	r, err := c.One(in.item)
	if err != nil {
		return nil, err
	}
	response := new(checkResponse)
	room := slices.Grow(response.room[:0], resultBytes*(1+len(r.Meters)))
	response.SliceBuffer = appendMessage(room, 1, func(b []byte) []byte { return appendDecision(b, &r) })
	response.buffers[0] = response
	return response, nil
}

// A checkResponse is an encoded CheckResponse, with all that grpc needs to send it in one allocation.
type checkResponse struct {
	mem.SliceBuffer
	buffers [1]mem.Buffer // has the response itself
	room    [resultBytes]byte
}

// checkRequest is a CheckRequest.
type checkRequest struct {
	rawMessage
	item decide.Item
}

func (in *checkRequest) receive(b mem.Buffer) {
	in.hold(b)
	if !parseCheck(&in.item, b.ReadOnlyData(), new(limiter.Meters)) {
		in.err = malformed(new(sluicev1.CheckRequest), b.ReadOnlyData())
	}
}

// The fields of a CheckRequest as one-byte tags.
const (
	keyTag          = 1<<3 | byte(protowire.BytesType)
	tierTag         = 2<<3 | byte(protowire.BytesType)
	costTag         = 3<<3 | byte(protowire.VarintType)
	explainTag      = 4<<3 | byte(protowire.VarintType)
	idTag           = 5<<3 | byte(protowire.BytesType)
	meterTag        = 6<<3 | byte(protowire.BytesType)
	organizationTag = 7<<3 | byte(protowire.BytesType)
	idempotencyTag  = 9<<3 | byte(protowire.BytesType)
)

// parseCheck sets the fields of c, which must be empty, as protobuf would. Its strings then share the memory of b. It returns
// false if b is no CheckRequest, and c must not be used then. It does not validate the values. c.Meters becomes a part of *room,
// which grows for it: room must not be nil, may be empty, and is shared by the checks of a batch.
func parseCheck(c *decide.Item, b []byte, room *limiter.Meters) bool {
	var scope string
	for len(b) > 0 {
		// Nearly all fields have a tag of one byte, and a length or a value of one byte.
		if len(b) > 1 && b[1] < 0x80 {
			small := b[1]
			switch rest := b[2:]; b[0] {
			case keyTag, tierTag, idTag, organizationTag, idempotencyTag:
				if int(small) > len(rest) || !isUTF8(rest[:small]) {
					return false
				}
				switch text := view(rest[:small]); b[0] {
				case keyTag:
					c.Key = text
				case tierTag:
					c.Tier = text
				case organizationTag:
					c.Organization = text
				case idempotencyTag:
					c.IdempotencyKey = text
				default:
					c.RequestID = text
				}
				b = rest[small:]
				continue
			case costTag:
				c.Cost, c.HasCost = uint32(small), true
				b = rest
				continue
			case meterTag:
				if int(small) > len(rest) || !parseMeter(c, rest[:small], room) {
					return false
				}
				b = rest[small:]
				continue
			case explainTag:
				c.Explain = small != 0
				b = rest
				continue
			}
		}
		f, n := consumeField(b)
		if n < 0 || !f.text(1, &c.Key) || !f.text(2, &c.Tier) || !f.text(5, &c.RequestID) || !f.text(7, &c.Organization) ||
			!f.text(9, &c.IdempotencyKey) || !f.text(11, &scope) ||
			f.is(6, protowire.BytesType) && !parseMeter(c, f.bytes, room) || f.is(8, protowire.BytesType) && !parseQuotaLimit(c, f.bytes) {
			return false
		}
		if f.is(3, protowire.VarintType) {
			c.Cost, c.HasCost = uint32(f.varint), true
		}
		f.bool(4, &c.Explain)
		f.bool(10, &c.CustomersOnly)
		b = b[n:]
	}
	c.UseScopeOfCall(scope)
	return true
}

// parseMeter parses b, the body of one entry of the map of meters, and appends the meter to c.Meters and *room. c.Meters must be
// empty or the end of *room. It returns false if b is no such entry. The name shares the memory of b. A repeated name replaces
// the cost. Of the meters beyond contract.MaxMeters it keeps only one, so that validation fails.
func parseMeter(c *decide.Item, b []byte, room *limiter.Meters) bool {
	var name string
	var cost uint32
	if len(b) > 2 && b[0] == keyTag && int(b[1]) <= min(len(b)-2, 0x7f) { // as clients write it
		if name, b = view(b[2:2+b[1]]), b[2+b[1]:]; !utf8.ValidString(name) {
			return false
		}
	}
	if len(b) > 1 && b[0] == 2<<3 {
		if units, n := protowire.ConsumeVarint(b[1:]); n > 0 {
			cost, b = uint32(units), b[1+n:]
		}
	}
	for len(b) > 0 {
		f, n := consumeField(b)
		if n < 0 || !f.text(1, &name) {
			return false
		}
		f.uint32(2, &cost)
		b = b[n:]
	}
	for i := range c.Meters {
		if c.Meters[i].Name == name {
			c.Meters[i].Cost = limiter.Cost(cost)
			return true
		}
	}
	if len(c.Meters) <= contract.MaxMeters {
		if len(*room) == cap(*room) { // earlier checks keep their meters where they are
			*room = append(make(limiter.Meters, 0, min(max(2*cap(*room), 2), keptMeters)), c.Meters...)
		}
		*room = append(*room, limiter.Meter{})
		c.Meters = (*room)[len(*room)-len(c.Meters)-1:]
		m := &c.Meters[len(c.Meters)-1]
		m.Name, m.Cost = name, limiter.Cost(cost)
	}
	return true
}

// parseQuotaLimit parses b, the body of one entry of the map quota, and adds it to c.Quota. It returns
// false if b is no such entry. The name shares the memory of b.
func parseQuotaLimit(c *decide.Item, b []byte) bool {
	var name string
	var limit uint32
	for len(b) > 0 {
		f, n := consumeField(b)
		if n < 0 || !f.text(1, &name) {
			return false
		}
		f.uint32(2, &limit)
		b = b[n:]
	}
	if c.Quota == nil {
		c.Quota = make(map[string]uint32)
	}
	if len(c.Quota) <= decide.MaxQuotaLimits {
		c.Quota[name] = limit
	}
	return true
}

// view returns b as a string that shares its memory.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// resultBytes is room for a decision without windows, as a result. One that needs more only makes its buffer grow.
const resultBytes = 48

// appendDecision appends r as the fields of a sluice.v1.Decision, without a tag or length around them. They equal those of
// api.Decision. r.Err must be nil.
func appendDecision(b []byte, r *decide.Result) []byte {
	if r.Allowed {
		b = append(b, 1<<3, 1)
	}
	b = appendUint32(b, 2, r.Limit)
	b = appendUint32(b, 3, r.Remaining)
	b = appendUint64(b, 4, uint64(r.ResetUnix))
	b = appendUint32(b, 5, api.Millis(r.Reset))
	if r.RetryAfter > 0 {
		b = appendVarint(append(b, 6<<3), uint64(api.Millis(r.RetryAfter)))
	}
	b = appendUint32(b, 7, uint32(r.Reason))
	b = appendUint32(b, 8, uint32(r.Exactness))
	for i := range r.Windows {
		b = appendMessage(b, 9, func(b []byte) []byte { return appendWindow(b, &r.Windows[i]) })
	}
	if r.ResetDate != 0 {
		b = append(b, 12<<3, 1)
	}
	if !r.ResetAt.IsZero() {
		b = appendSint32(b, 22, r.ResetAt.Offset)
	}
	b = appendUint32(b, 13, uint32(r.Subject))
	b = appendUint32(b, 14, api.Millis(r.FullRetryAfter))
	b = appendUint32(b, 15, uint32(r.DeniedCalendar))
	if r.EarlyRetryAfter > 0 {
		b = appendVarint(protowire.AppendTag(b, 21, protowire.VarintType), uint64(api.Millis(r.EarlyRetryAfter)))
	}
	if r.Shadow {
		b = appendShadow(b, r)
	}
	if r.HasRoute {
		b = appendVarint(protowire.AppendTag(b, 18, protowire.VarintType), uint64(r.Route))
	}
	if r.NotACustomer {
		b = append(protowire.AppendTag(b, 23, protowire.VarintType), 1)
	}
	if r.MaxBody > 0 {
		b = appendVarint(protowire.AppendTag(b, 19, protowire.VarintType), uint64(r.MaxBody))
	}
	if len(r.TierMeters) > 0 {
		b = appendTierMeters(b, r.TierMeters)
	}
	if len(r.Meters) == 0 {
		return b
	}
	b = appendMeters(b, 10, r, r.Meters)
	if by := r.DeniedBy(); by != "" {
		b = protowire.AppendString(protowire.AppendTag(b, 11, protowire.BytesType), by)
	}
	return b
}

// appendTierMeters appends the field tier_meters of a Decision.
func appendTierMeters(b []byte, names []string) []byte {
	var fields []byte
	for _, name := range names {
		fields = protowire.AppendString(protowire.AppendTag(fields, 1, protowire.BytesType), name)
	}
	return protowire.AppendBytes(protowire.AppendTag(b, 20, protowire.BytesType), fields)
}

// appendShadow appends the fields of a Decision that only shadow tiers have. Their tags take two bytes.
func appendShadow(b []byte, r *decide.Result) []byte {
	if w := r.WouldDeny; w != nil {
		fields := appendUint32(appendUint32(make([]byte, 0, 64), 1, uint32(w.Reason)), 2, uint32(w.Subject))
		b = protowire.AppendBytes(protowire.AppendTag(b, 16, protowire.BytesType), appendMeters(fields, 3, r, w.Meters))
	}
	return append(protowire.AppendTag(b, 17, protowire.VarintType), 1)
}

// appendMeters appends meters of r as the map of MeterStates with this field number.
func appendMeters(b []byte, number protowire.Number, r *decide.Result, meters limiter.Meters) []byte {
	for i := range meters {
		m := &meters[i]
		var entry, state int
		b, entry = beginMessage(b, number)
		b, state = beginMessage(append(append(b, keyTag, byte(len(m.Name))), m.Name...), 2)
		b = endMessage(endMessage(appendMeter(b, r, m), state), entry)
	}
	return b
}

// appendMeter appends the fields of a MeterState, for one of the meters of r. It writes no tag or length around them, and at most
// the reason if m.Limit is 0.
func appendMeter(b []byte, r *decide.Result, m *limiter.Meter) []byte {
	if m.Limit == 0 {
		return appendUint32(b, 6, uint32(m.Reason))
	}
	b = appendUint32(b, 1, m.Limit)
	b = appendUint32(b, 2, m.Remaining)
	b = appendUint64(b, 3, uint64(r.ResetUnixOf(m)))
	b = appendUint32(b, 4, api.Millis(m.Reset))
	b = appendUint32(b, 5, api.Millis(m.RetryAfter))
	b = appendUint32(b, 6, uint32(m.Reason))
	b = appendUint32(b, 7, m.Reserved)
	for i := range m.Windows {
		b = appendMessage(b, 8, func(b []byte) []byte { return appendWindow(b, &m.Windows[i]) })
	}
	if m.ResetDate != 0 {
		b = append(b, 9<<3, 1)
	}
	if !m.ResetAt.IsZero() {
		b = appendSint32(b, 12, m.ResetAt.Offset)
	}
	if m.Fitted {
		b = appendUint32(b, 11, uint32(m.Cost))
	}
	return appendUint32(b, 10, api.Millis(m.FullRetryAfter))
}

// appendWindow appends the fields of a WindowState. It writes no tag or length around them.
func appendWindow(b []byte, w *limiter.WindowState) []byte {
	b = appendUint32(b, 1, w.Limit)
	b = appendUint32(b, 2, api.Millis(w.Per))
	b = appendUint32(b, 3, w.Used)
	b = appendUint32(b, 4, w.Remaining)
	b = appendUint32(b, 5, api.Millis(w.Reset))
	if w.RetryAfter > 0 {
		b = appendVarint(append(b, 6<<3), uint64(api.Millis(w.RetryAfter)))
	}
	b = appendUint32(b, 7, uint32(api.Calendar(w.Per)))
	b = appendUint64(b, 8, uint64(api.EndsUnix(w)))
	b = appendUint32(b, 9, api.Millis(w.WarmUp))
	if refill := w.Kind.Refill; w.Kind.IsBucket() {
		b = appendMessage(b, 10, func(b []byte) []byte {
			return appendUint32(appendUint32(b, 1, refill.Units), 2, api.Millis(refill.Per))
		})
	}
	if w.Kind.Fixed {
		b = append(b, 11<<3, 1)
	}
	if end := w.EndAt; !end.IsZero() {
		b = appendMessage(b, 12, func(b []byte) []byte { return appendSint32(appendUint32(b, 1, end.Unix), 2, end.Offset) })
	}
	return b
}

// appendSint32 appends a field even if its value is 0.
func appendSint32(b []byte, number protowire.Number, value int32) []byte {
	return appendVarint(protowire.AppendTag(b, number, protowire.VarintType), protowire.EncodeZigZag(int64(value)))
}
