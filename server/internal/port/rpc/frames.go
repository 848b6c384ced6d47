package rpc

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// A framesReceiver is a request whose message can wait in the frames of HTTP/2 that it came in. They are joined when the node has the time
// to decide it, as joining them takes long beside refusing it.
type framesReceiver interface {
	// receiveFrames takes a message in frames. It returns false if it has taken nothing: then the message must be joined.
	receiveFrames(mem.BufferSlice) bool
}

// minFrame is how many bytes frames must have on average to be kept, as each takes the memory of a full one, 16 KiB. Clients that fill
// their frames always have so many.
const minFrame = 8000

// mayWait reports whether a message may wait in these frames.
func mayWait(frames mem.BufferSlice) bool {
	return len(frames) > 1 && frames.Len() >= len(frames)*minFrame
}

// holdFrames is hold for a message in frames.
func (m *rawMessage) holdFrames(frames mem.BufferSlice) {
	m.free()
	frames.Ref()
	m.frames = frames
}

// joined returns the whole message, nil if none is held. It first copies frames into one buffer, which voids cursors of m. The
// bytes are read-only, and valid until free.
func (m *rawMessage) joined() []byte {
	if m.frames != nil {
		m.hold(join(m.frames))
	}
	if m.bytes == nil {
		return nil
	}
	return m.bytes.ReadOnlyData()
}

// cursor returns the beginning of the message.
func (m *rawMessage) cursor() cursor {
	if m.bytes != nil {
		return cursor{b: m.bytes.ReadOnlyData()}
	}
	return cursor{parts: m.frames}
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

// items moves c to the end of the message, or stops at the first field that is malformed. It returns how many fields of that
// number, which must be up to 15, it has passed that are messages or strings; nested ones do not count. It also sets c.sequence.
// c must be at the beginning of a field.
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

// shortItems moves c past the consecutive fields with that tag at the start of c.b, and returns their number. It stops at a field
// whose length takes more than one byte, or that is not wholly in c.b.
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

// skipValue moves c past the value of a field whose tag was just read. It returns false if there is no whole value of that type,
// and c may have moved then. For the start or end of a group it skips nothing, and returns true.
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

// varint reads a varint, also across parts, and moves c past it. ok is false if the message ends first or the varint has more
// than 10 bytes; c is past the bytes read then too.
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

// skip moves c forward by so many bytes. If fewer are left, it moves to the end and returns false.
func (c *cursor) skip(bytes uint64) bool {
	for bytes > 0 && c.more() {
		n := min(bytes, uint64(len(c.b)))
		c.b = c.b[n:]
		bytes -= n
	}
	return bytes == 0
}
