package ask

import (
	"cmp"
	"errors"
	"fmt"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// Raw is a codec of grpc that passes a []byte through as it is, under the name of protobuf's.
type Raw struct{}

// Marshal returns v, a []byte.
func (Raw) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

// Unmarshal sets v, a *[]byte, to data.
func (Raw) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*[]byte) = data.Materialize()
	return nil
}

// Name returns the name of protobuf's codec.
func (Raw) Name() string { return "proto" }

// errAnswer is the error for an answer that cannot be parsed.
var errAnswer = errors.New("the answer is not that of the protocol")

// each calls f for every field of a message.
func each(b []byte, f func(number protowire.Number, varint uint64, bytes []byte)) error {
	for len(b) > 0 {
		number, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return errAnswer
		}
		b = b[n:]
		var varint uint64
		var bytes []byte
		switch typ {
		case protowire.VarintType:
			varint, n = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			bytes, n = protowire.ConsumeBytes(b)
		default:
			n = protowire.ConsumeFieldValue(number, typ, b)
		}
		if n < 0 {
			return errAnswer
		}
		b = b[n:]
		f(number, varint, bytes)
	}
	return nil
}

// denials returns how many results in the message b are denials. The results are the repeated field with the number field,
// and there must be n of them. denied reports whether one result is a denial.
func denials(b []byte, field protowire.Number, n int, denied func(result []byte) (bool, error)) (count int, err error) {
	got := 0
	malformed := each(b, func(at protowire.Number, _ uint64, result []byte) {
		if at != field || err != nil {
			return
		}
		got++
		var is bool
		if is, err = denied(result); is {
			count++
		}
	})
	if err = cmp.Or(malformed, err); err == nil && got != n {
		err = fmt.Errorf("%d answers to %d requests", got, n)
	}
	return count, err
}

// size is the length of a field of that many bytes, whose number is below 16.
func size(n int) int { return 1 + protowire.SizeBytes(n) }

// text appends a field that is a string.
func text(b []byte, number protowire.Number, s string) []byte {
	return protowire.AppendString(protowire.AppendTag(b, number, protowire.BytesType), s)
}

// number appends a field that is a number.
func number(b []byte, at protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, at, protowire.VarintType), n)
}

// head begins a message of n bytes in a field.
func head(b []byte, at protowire.Number, n int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, at, protowire.BytesType), uint64(n))
}
