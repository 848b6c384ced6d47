package peer

import (
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A settled cluster sends little besides pledges, for every partition and ten times a second. Those pledges are flat:
// they have only numbers and booleans. This file writes them at the end of a frame, and reads them from there, several
// times as fast as the generated code. The format is that of peer.proto, and the generated code handles everything else.

// Numbers of fields in peer.proto.
const (
	requestsField, repliesField = 4, 5 // of Frame
	parentField                 = 3    // of PledgeRequest
	latestField                 = 7    // of PledgeReply
)

// A flatMessage has the values of a message's fields, by their numbers.
type flatMessage [11]uint64

// hasFlatPledges reports whether no pledge request or reply in f names a generation.
func hasFlatPledges(f *ownership.Frame) bool {
	return !slices.ContainsFunc(f.PledgeRequests, func(r ownership.PledgeRequest) bool { return r.Parent != ownership.Position{} }) &&
		!slices.ContainsFunc(f.PledgeReplies, func(r ownership.PledgeReply) bool { return r.Latest != ownership.Generation{} })
}

// appendFlatPledges appends the pledges of f, which must be flat, to an encoded frame.
func appendFlatPledges(b []byte, f *ownership.Frame) []byte {
	bit := protowire.EncodeBool
	for i := range f.PledgeRequests {
		r := &f.PledgeRequests[i]
		m := flatMessage{1: uint64(r.Partition), 2: r.Number, 4: bit(r.HandedOver), 5: bit(r.Copy), 6: uint64(r.History)}
		b = m.appendTo(b, requestsField)
	}
	for i := range f.PledgeReplies {
		r := &f.PledgeReplies[i]
		m := flatMessage{
			1: uint64(r.Partition), 2: uint64(r.Asked), 3: r.Number, 4: bit(r.Granted), 5: bit(r.Complete), 6: r.Seq,
			8: uint64(r.LatestHistory), 9: bit(r.Outranked), 10: bit(r.LatestIdle),
		}
		b = m.appendTo(b, repliesField)
	}
	return b
}

// appendTo appends m as a field of another message. Its tags and its length each fit into one byte.
func (m *flatMessage) appendTo(b []byte, field byte) []byte {
	b = append(b, field<<3|byte(protowire.BytesType), 0)
	start := len(b)
	for number, value := range m {
		if value != 0 {
			b = binary.AppendUvarint(append(b, byte(number<<3)), value)
		}
	}
	b[start-1] = byte(len(b) - start)
	return b
}

// cutFlatPledges decodes the pledges of the encoded frame b into f, and returns the rest of the frame. ok is false
// unless they are all flat, valid, and at the end of b.
func cutFlatPledges(b []byte, f *ownership.Frame) (rest []byte, ok bool) {
	f.PledgeRequests, f.PledgeReplies = f.PledgeRequests[:0], f.PledgeReplies[:0]
	pledges := b
	for len(pledges) > 0 {
		field, _, size := protowire.ConsumeField(pledges)
		if size < 0 || field == requestsField || field == repliesField {
			break
		}
		pledges = pledges[size:]
	}
	rest = b[:len(b)-len(pledges)]
	for len(pledges) > 0 {
		if len(pledges) < 2 || pledges[1] > math.MaxInt8 || len(pledges) < 2+int(pledges[1]) {
			return nil, false
		}
		end := 2 + int(pledges[1])
		if !addFlatPledge(f, pledges[0], pledges[2:end]) {
			return nil, false
		}
		pledges = pledges[end:]
	}
	return rest, true
}

func addFlatPledge(f *ownership.Frame, tag byte, b []byte) (ok bool) {
	var m flatMessage
	switch {
	case tag == requestsField<<3|byte(protowire.BytesType) && m.decode(b, parentField):
		f.PledgeRequests = append(f.PledgeRequests, ownership.PledgeRequest{
			Partition: limiter.PartitionID(m[1]), Number: m[2], HandedOver: m[4] != 0, Copy: m[5] != 0, History: ownership.HistoryAge(m[6]),
		})
	case tag == repliesField<<3|byte(protowire.BytesType) && m.decode(b, latestField):
		f.PledgeReplies = append(f.PledgeReplies, ownership.PledgeReply{
			Partition: limiter.PartitionID(m[1]), Asked: limiter.Instant(m[2]), Number: m[3], Granted: m[4] != 0, Complete: m[5] != 0,
			Seq: m[6], LatestHistory: ownership.HistoryAge(m[8]), Outranked: m[9] != 0, LatestIdle: m[10] != 0,
		})
	default:
		return false
	}
	return m[1] <= math.MaxUint16
}

// decode reports whether b has only varints that fit into m, and none in place of the field that is a message.
func (m *flatMessage) decode(b []byte, messageField byte) (ok bool) {
	for len(b) > 0 {
		number, wireType := b[0]>>3, protowire.Type(b[0]&7)
		value, size := protowire.ConsumeVarint(b[1:])
		if size < 0 || wireType != protowire.VarintType || number == 0 || number == messageField || int(number) >= len(m) {
			return false
		}
		m[number], b = value, b[1+size:]
	}
	return true
}
