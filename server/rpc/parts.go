package rpc

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// A keeper is a request whose message can wait in the parts that it came in, one for each frame of HTTP/2. They are joined when the node
// has the time to decide it, as joining them takes long beside refusing it.
type keeper interface {
	// keep takes a message in parts, which nobody else reads. It returns false if it has taken nothing: then the message must be joined.
	keep(mem.BufferSlice) bool
}

// minPart is how many bytes parts must have on average to be kept, as each takes the memory of a full frame, 16 KiB. Of clients that fill
// their frames all batches in parts are.
const minPart = 8000

// mayWait reports whether a message may wait in these parts.
func mayWait(parts mem.BufferSlice) bool {
	return len(parts) > 1 && parts.Len() >= len(parts)*minPart
}

// holdParts is hold for a message in parts.
func (h *held) holdParts(parts mem.BufferSlice) {
	h.wipe()
	parts.Ref()
	h.parts = parts
}

// joined returns the whole message. It returns false if none is held.
func (h *held) joined() ([]byte, bool) {
	if h.parts != nil {
		h.bytes = join(h.parts)
		h.parts.Free()
		h.parts = nil
	}
	if h.bytes == nil {
		return nil, false
	}
	return h.bytes.ReadOnlyData(), true
}

// items returns how many messages or strings the field number, up to 15, has in the message.
func (h *held) items(number protowire.Number) int {
	c := h.cursor()
	return c.items(number)
}

// cursor returns the beginning of the message.
func (h *held) cursor() cursor {
	if h.bytes != nil {
		return cursor{b: h.bytes.ReadOnlyData()}
	}
	return cursor{parts: h.parts}
}

// itemsOf returns how many messages or strings the field number, up to 15, has in the message b.
func itemsOf(b []byte, number protowire.Number) int {
	c := cursor{b: b}
	return c.items(number)
}

// A cursor is a place in a message. b and then parts follow it.
type cursor struct {
	b     []byte
	parts mem.BufferSlice

	sequence uint64 // the last value of field 1 that items has passed, if that is a number
}

// items goes to the end of the message, or before the first field that is malformed. It returns how many fields of that number, up to 15,
// it has passed that are messages or strings.
func (c *cursor) items(number protowire.Number) (n int) {
	tag := protowire.EncodeTag(number, protowire.BytesType)
	for groups := 0; c.more(); {
		if groups == 0 {
			n += c.shortItems(byte(tag))
		}
		field, ok := c.varint()
		_, typ := protowire.DecodeTag(field)
		if ok && groups == 0 && field == protowire.EncodeTag(1, protowire.VarintType) {
			c.sequence, _ = c.varint()
			continue
		}
		if !ok || !c.skipValue(typ) {
			break
		}
		switch {
		case typ == protowire.StartGroupType:
			groups++
		case typ == protowire.EndGroupType:
			groups--
		case field == tag && groups == 0:
			n++
		}
	}
	return n
}

// shortItems skips the fields with that tag that are in b as a whole, with a length of one byte. Nearly all are.
func (c *cursor) shortItems(tag byte) (n int) {
	b := c.b
	for len(b) > 1 && b[0] == tag && b[1] < 0x80 && int(b[1])+2 <= len(b) {
		b = b[int(b[1])+2:]
		n++
	}
	c.b = b
	return n
}

// more makes b the next part if nothing is left of it. It returns false at the end of the message.
func (c *cursor) more() bool {
	for len(c.b) == 0 && len(c.parts) > 0 {
		c.b, c.parts = c.parts[0].ReadOnlyData(), c.parts[1:]
	}
	return len(c.b) > 0
}

// skipValue returns false if there is no whole value of that type. The value of a group is the fields that follow.
func (c *cursor) skipValue(typ protowire.Type) (ok bool) {
	switch typ {
	case protowire.VarintType:
		_, ok = c.varint()
	case protowire.Fixed32Type:
		ok = c.skip(4)
	case protowire.Fixed64Type:
		ok = c.skip(8)
	case protowire.BytesType:
		var length uint64
		length, ok = c.varint()
		ok = ok && c.skip(length)
	case protowire.StartGroupType, protowire.EndGroupType:
		ok = true
	}
	return ok
}

func (c *cursor) varint() (v uint64, ok bool) {
	for shift := 0; shift < 64 && c.more(); shift += 7 {
		next := c.b[0]
		c.b = c.b[1:]
		v |= uint64(next&0x7f) << shift
		if next < 0x80 {
			return v, true
		}
	}
	return 0, false
}

// skip returns false if fewer bytes are left.
func (c *cursor) skip(bytes uint64) bool {
	for bytes > 0 && c.more() {
		n := min(bytes, uint64(len(c.b)))
		c.b = c.b[n:]
		bytes -= n
	}
	return bytes == 0
}
