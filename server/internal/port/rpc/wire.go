package rpc

import (
	"encoding/binary"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// wireField is one field of an encoded message.
type wireField struct {
	number protowire.Number
	typ    protowire.Type
	varint uint64 // the value, if typ is VarintType
	bytes  []byte // the value, if typ is BytesType
}

// consumeField returns the first field of b and its length in bytes, which is negative if b does not begin with one. The length
// includes the tag. f.bytes shares the memory of b.
func consumeField(b []byte) (f wireField, n int) {
	var tag int
	if f.number, f.typ, tag = consumeTag(b); tag < 0 {
		return f, -1
	}
	b = b[tag:]
	switch f.typ {
	case protowire.VarintType:
		f.varint, n = protowire.ConsumeVarint(b)
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(b)
	default:
		n = protowire.ConsumeFieldValue(f.number, f.typ, b)
	}
	if n < 0 {
		return f, -1
	}
	return f, tag + n
}

// consumeTag is protowire.ConsumeTag, but refuses numbers that no field may have, by a negative length.
func consumeTag(b []byte) (protowire.Number, protowire.Type, int) {
	number, typ, n := protowire.ConsumeTag(b)
	if number > protowire.MaxValidNumber {
		return 0, 0, -1
	}
	return number, typ, n
}

// The methods below set *to if f is the field number and has the method's type, as protobuf does, and else leave it alone.

func (f *wireField) is(number protowire.Number, typ protowire.Type) bool {
	return f.number == number && f.typ == typ
}

func (f *wireField) uint64(number protowire.Number, to *uint64) {
	if f.is(number, protowire.VarintType) {
		*to = f.varint
	}
}

func (f *wireField) uint32(number protowire.Number, to *uint32) {
	if f.is(number, protowire.VarintType) {
		*to = uint32(f.varint)
	}
}

func (f *wireField) bool(number protowire.Number, to *bool) {
	if f.is(number, protowire.VarintType) {
		*to = protowire.DecodeBool(f.varint)
	}
}

// text returns false if the text is not valid UTF-8. The string shares the memory of the message.
func (f *wireField) text(number protowire.Number, to *string) bool {
	if !f.is(number, protowire.BytesType) {
		return true
	}
	*to = view(f.bytes)
	return utf8.Valid(f.bytes)
}

// isUTF8 is utf8.Valid, but faster for short ASCII texts such as API keys.
func isUTF8(b []byte) bool {
	if len(b) < 8 {
		return utf8.Valid(b)
	}
	bits := binary.LittleEndian.Uint64(b[len(b)-8:])
	for rest := b; len(rest) > 8; rest = rest[8:] {
		bits |= binary.LittleEndian.Uint64(rest)
	}
	return bits&0x8080808080808080 == 0 || utf8.Valid(b)
}

// appendMessage appends a field that is a message. appendBody appends the message's fields, and returns the slice.
func appendMessage(b []byte, number protowire.Number, appendBody func([]byte) []byte) []byte {
	b, at := beginMessage(b, number)
	return endMessage(appendBody(b), at)
}

// beginMessage is the first half of appendMessage: the caller appends the fields, and passes at to endMessage. number must be below 16.
func beginMessage(b []byte, number protowire.Number) (_ []byte, at int) {
	b = append(b, byte(number)<<3|byte(protowire.BytesType), 0)
	return b, len(b)
}

// endMessage writes the length of the message that beginMessage began at b[at], and returns the slice, which the caller must use
// in place of b. A body of 128 bytes or more is moved, so offsets beyond at become void.
func endMessage(b []byte, at int) []byte {
	if n := len(b) - at; n < 0x80 {
		b[at-1] = byte(n)
		return b
	}
	body := append([]byte(nil), b[at:]...)
	return protowire.AppendBytes(b[:at-1], body)
}

// appendUint32 appends a field. As in protobuf it leaves out a 0. number must be below 16.
func appendUint32(b []byte, number byte, v uint32) []byte { return appendUint64(b, number, uint64(v)) }

// appendUint64 is appendUint32 for wider fields.
func appendUint64(b []byte, number byte, v uint64) []byte {
	if v == 0 {
		return b
	}
	return appendVarint(append(b, number<<3), v)
}

// appendVarint is protowire.AppendVarint, in a form that the compiler inlines.
func appendVarint(b []byte, v uint64) []byte {
	for v >= 0x80 {
		b = append(b, byte(v)|0x80)
		v >>= 7
	}
	return append(b, byte(v))
}
