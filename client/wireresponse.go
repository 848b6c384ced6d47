package client

import (
	"cmp"
	"unicode/utf8"

	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// This file decodes the responses of CheckStream. wire.go says why that is done by hand.

// A streamResponse is a CheckStreamResponse.
type streamResponse struct {
	sequence uint64
	results  []streamResult // parse overwrites them with those of the next message
	calls    []callResult
}

// A streamResult is a CheckResult: an error, or a decision if err is nil. If the node sent neither, the decision is
// undecided.
type streamResult struct {
	decision Decision
	route    *uint32 // as in a report
	err      *Error
}

// sendTo passes the result, which came from n, to the waiting caller of t. Call it once for each try. It does not block. A result
// with neither error nor decision is sent as an error. r may be reused afterwards.
func (r *streamResult) sendTo(t *try, n *node) {
	switch {
	case r.err != nil:
		r.err.moveItem("checks", "")
		t.send(report{node: n, err: r.err})
	case !r.decision.Decided():
		t.send(report{node: n, err: errIncomplete("Check")})
	default:
		r.decision.extendWaits()
		t.sendDecision(n, &r.decision, r.route)
	}
}

// parse replaces m by the message b, and keeps nothing of b. The results of the message before are void then. It
// returns false if b is not a CheckStreamResponse: m is then of no use.
func (m *streamResponse) parse(b []byte) bool {
	m.sequence = 0
	clear(m.results)
	clear(m.calls)
	m.results, m.calls = m.results[:0], m.calls[:0]
	return eachField(b, func(f field) bool {
		switch {
		case f.is(1, protowire.VarintType):
			m.sequence = f.varint
		case f.is(2, protowire.BytesType):
			m.results = append(m.results, streamResult{})
			return m.results[len(m.results)-1].parse(f.bytes)
		case f.is(3, protowire.BytesType):
			m.calls = append(m.calls, callResult{})
			return m.calls[len(m.calls)-1].parse(f.bytes)
		}
		return true
	})
}

// parse sets r, which must be zero, to the message b. It returns false if b is not a CheckResult. r is then of no use. It keeps
// nothing of b. A CheckResult with an error gives true, and sets r.err.
func (r *streamResult) parse(b []byte) bool {
	var st *statuspb.Status
	ok := eachField(b, func(f field) bool {
		switch {
		case f.is(1, protowire.BytesType):
			st = nil // they are a oneof: the last one counts
			return r.parseDecision(f.bytes)
		case f.is(2, protowire.BytesType):
			if st == nil {
				st, r.decision = new(statuspb.Status), Decision{}
			}
			return proto.UnmarshalOptions{Merge: true}.Unmarshal(f.bytes, st) == nil
		}
		return true
	})
	if st.GetCode() != 0 {
		r.err = readStatus(st)
	}
	return ok
}

// parseDecision merges the message b into r.decision and r.route, as protobuf would. It returns false if
// b is not a Decision, and keeps nothing of b. Decisions that don't come on a stream are read by
// decisionFields, so a new field must be added there too.
func (r *streamResult) parseDecision(b []byte) bool {
	d := &r.decision
	var end periodEnd
	for len(b) > 0 { // not by eachField, as this is the part that takes the time
		var f field
		var n int
		if tag := b[0]; isShortVarintTag(tag) { // as most fields are
			b, f.number = b[1:], protowire.Number(tag>>3)
			f.varint, n = protowire.ConsumeVarint(b)
		} else {
			f, n = consumeField(b)
		}
		if n < 0 || f.typ == protowire.BytesType && !d.parseDetail(f.number, f.bytes) {
			return false
		}
		if b = b[n:]; f.typ != protowire.VarintType {
			continue
		}
		switch v := uint32(f.varint); f.number {
		case 1:
			d.Allowed = f.varint != 0
		case 2:
			d.Limit = v
		case 3:
			d.Remaining = v
		case 4:
			end.unix = int64(f.varint)
		case 5:
			d.Reset = millis(v)
		case 6:
			d.RetryAfter = millis(v)
		case 7:
			d.Reason = Reason(int32(v))
		case 8:
			d.Exactness = Exactness(int32(v))
		case 12:
			end.isUTC = f.varint != 0
		case 13:
			d.Subject = Subject(v)
		case 14:
			d.FullRetryAfter = millis(v)
		case 15:
			d.DeniedCalendar = Calendar(int32(v))
		case 17:
			d.Shadow = f.varint != 0
		case 18:
			r.route = new(v)
		case 19:
			d.MaxBody = int64(f.varint)
		case 21:
			d.EarlyRetryAfter = millis(v)
		case 22:
			end.hasOffset, end.offset = true, sint32(v)
		case 23:
			d.NotACustomer = f.varint != 0
		}
	}
	d.ResetAt = end.time()
	return true
}

// parseDetail reads b, the content of the Decision's field with this number, into d: it adds a window, a meter or names of meters, or sets
// DeniedBy or WouldDeny. It returns false if b is malformed: d is then of no use. It ignores other numbers, and returns true. It keeps
// nothing of b.
func (d *Decision) parseDetail(number protowire.Number, b []byte) bool {
	switch number {
	case 9:
		return parseWindow(&d.Windows, b)
	case 10:
		return d.parseMeter(b)
	case 11:
		d.DeniedBy = string(b)
		return utf8.Valid(b)
	case 16:
		w := new(sluicev1.WouldDeny)
		err := proto.Unmarshal(b, w)
		d.WouldDeny = readWouldDeny(w)
		return err == nil
	case 20:
		names := new(sluicev1.MeterNames)
		err := proto.Unmarshal(b, names)
		d.TierMeters = append(d.TierMeters, names.GetNames()...)
		return err == nil
	}
	return true
}

// parseWindow appends the message b to windows. It returns false if b is not a WindowState. Windows that
// don't come on a stream are read by readWindow, so a new field must be added there too.
func parseWindow(windows *[]WindowState, b []byte) bool {
	if *windows == nil {
		*windows = make([]WindowState, 0, 2) // a rate and a quota are usual
	}
	*windows = append(*windows, WindowState{})
	w := &(*windows)[len(*windows)-1]
	var utc, local periodEnd
	for len(b) > 0 {
		var f field
		var n int
		if isShortVarintTag(b[0]) {
			b, f.number = b[1:], protowire.Number(b[0]>>3)
			f.varint, n = protowire.ConsumeVarint(b)
		} else {
			f, n = consumeField(b)
		}
		switch {
		case n < 0,
			f.is(10, protowire.BytesType) && !w.Refill.parse(f.bytes),
			f.is(12, protowire.BytesType) && !local.parse(f.bytes):
			return false
		case f.is(8, protowire.VarintType):
			utc = periodEnd{unix: int64(f.varint), isUTC: f.varint != 0}
		case f.typ == protowire.VarintType:
			w.setNumber(f.number, f.varint)
		}
		b = b[n:]
	}
	w.EndsAt = cmp.Or(local, utc).time()
	return true
}

// setNumber sets a field of the message WindowState that is a varint.
func (w *WindowState) setNumber(number protowire.Number, varint uint64) {
	switch v := uint32(varint); number {
	case 1:
		w.Limit = v
	case 2:
		w.Per = millis(v)
	case 3:
		w.Used = v
	case 4:
		w.Remaining = v
	case 5:
		w.Reset = millis(v)
	case 6:
		w.RetryAfter = millis(v)
	case 7:
		w.Calendar = Calendar(int32(v))
	case 9:
		w.WarmUp = millis(v)
	case 11:
		w.Fixed = varint != 0
	}
}

// parse merges the message b into r. It returns false if b is not a Refill.
func (r *Rate) parse(b []byte) bool {
	return eachField(b, func(f field) bool {
		switch {
		case f.is(1, protowire.VarintType):
			r.Units = uint32(f.varint)
		case f.is(2, protowire.VarintType):
			r.Per = millis(uint32(f.varint))
		}
		return true
	})
}

// parse merges the message b into e. It returns false if b is not a PeriodEnd.
func (e *periodEnd) parse(b []byte) bool {
	e.hasOffset = true
	return eachField(b, func(f field) bool {
		switch {
		case f.is(1, protowire.VarintType):
			e.unix = int64(f.varint)
		case f.is(2, protowire.VarintType):
			e.offset = sint32(uint32(f.varint))
		}
		return true
	})
}

// parseMeter adds b, one encoded entry of the Decision's map meters, to d.Meters, which it makes if need be. The entry replaces
// one of the same name. It returns false if b is no such entry: d is then of no use. It keeps nothing of b.
func (d *Decision) parseMeter(b []byte) bool {
	var name []byte
	var m MeterState
	ok := eachField(b, func(f field) bool {
		switch {
		case f.is(1, protowire.BytesType):
			name = f.bytes
			return utf8.Valid(name)
		case f.is(2, protowire.BytesType):
			return m.parse(f.bytes)
		}
		return true
	})
	if d.Meters == nil {
		d.Meters = map[string]MeterState{}
	}
	d.Meters[string(name)] = m
	return ok
}

// parse sets the fields of m that the message b has, and leaves the others except ResetAt; windows are added to those of m. It returns
// false if b is not a MeterState: m is then of no use.
func (m *MeterState) parse(b []byte) bool {
	var end periodEnd
	ok := eachField(b, func(f field) bool {
		if f.typ != protowire.VarintType {
			return !f.is(8, protowire.BytesType) || parseWindow(&m.Windows, f.bytes)
		}
		switch v := uint32(f.varint); f.number {
		case 1:
			m.Limit = v
		case 2:
			m.Remaining = v
		case 3:
			end.unix = int64(f.varint)
		case 4:
			m.Reset = millis(v)
		case 5:
			m.RetryAfter = millis(v)
		case 6:
			m.Reason = Reason(int32(v))
		case 7:
			m.Reserved = v
		case 9:
			end.isUTC = f.varint != 0
		case 10:
			m.FullRetryAfter = millis(v)
		case 11:
			m.Fitted = v
		case 12:
			end.hasOffset, end.offset = true, sint32(v)
		}
		return true
	})
	m.ResetAt = end.time()
	return ok
}

// isShortVarintTag reports whether tag is the whole tag of a varint with a field number from 1 to 15.
func isShortVarintTag(tag byte) bool {
	return tag >= 1<<3 && tag < 0x80 && protowire.Type(tag&7) == protowire.VarintType
}

func sint32(varint uint32) int32 { return int32(protowire.DecodeZigZag(uint64(varint))) }

// A field is one field of a protobuf message.
type field struct {
	number protowire.Number
	typ    protowire.Type
	varint uint64 // if typ is VarintType
	bytes  []byte // if typ is BytesType; a part of the message
}

func (f *field) is(number protowire.Number, typ protowire.Type) bool {
	return f.number == number && f.typ == typ
}

// eachField calls use for each field of the message b, in order. It stops and returns false if use does, or if b is not
// a message. The bytes of a field are a part of b.
func eachField(b []byte, use func(field) bool) bool {
	for len(b) > 0 {
		f, n := consumeField(b)
		if n < 0 || !use(f) {
			return false
		}
		b = b[n:]
	}
	return true
}

// consumeField returns the first field of b and its length in bytes, with its tag: the next field begins at b[n]. The bytes of
// the field are a part of b. The length is negative if b does not begin with a field.
func consumeField(b []byte) (f field, n int) {
	number, typ, tag := protowire.ConsumeTag(b)
	if tag < 0 || number > protowire.MaxValidNumber {
		return f, -1
	}
	f.number, f.typ = number, typ
	switch b = b[tag:]; typ {
	case protowire.VarintType:
		f.varint, n = protowire.ConsumeVarint(b)
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(b)
	default:
		n = protowire.ConsumeFieldValue(number, typ, b)
	}
	if n < 0 {
		return f, -1
	}
	return f, tag + n
}
