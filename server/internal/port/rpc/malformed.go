package rpc

import (
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
)

// malformed returns the error for bytes that are no message of the type of kind. It names the field at fault if there is one,
// which protobuf's own error does not for nested messages. Only the type of kind counts, so it may be a nil pointer. The result
// is never nil: call it only after parsing b has failed.
func malformed(kind proto.Message, b []byte) error {
	m := kind.ProtoReflect().Descriptor()
	at, what := locate(m, b, place{})
	if what == "" {
		what = notA(m)
	}
	if at.pointer == "" {
		at.pointer = "/"
	}
	return rpcerror.BadRequest(contract.InvalidRequest, at.pointer, at.path, what)
}

func notA(m protoreflect.MessageDescriptor) string { return fmt.Sprintf("is not a %s", m.FullName()) }

// place names a field that may be nested, in the two notations of rpcerror.Field.
type place struct{ pointer, path string }

// field returns the place of a field of the message at p.
func (p place) field(name string) place {
	path := name
	if p.path != "" {
		path = p.path + "." + name
	}
	return place{p.pointer + "/" + name, path}
}

// item returns the place of item i of the list at p.
func (p place) item(i int) place {
	return place{fmt.Sprintf("%s/%d", p.pointer, i), fmt.Sprintf("%s[%d]", p.path, i)}
}

// locate returns the first place in b, the message of type m at the place at, that does not parse, and what is wrong with it: "" if all
// of it parses. For the top message pass the zero place. where means nothing if what is "".
func locate(m protoreflect.MessageDescriptor, b []byte, at place) (where place, what string) {
	seen := make(map[protowire.Number]int) // of repeated fields
	for len(b) > 0 {
		num, typ, n := consumeTag(b)
		if n < 0 {
			return at, notA(m)
		}
		b = b[n:]
		n = protowire.ConsumeFieldValue(num, typ, b)
		fd := m.Fields().ByNumber(num)
		if fd == nil {
			if n < 0 {
				return at, notA(m)
			}
			b = b[n:]
			continue
		}
		here := at.field(string(fd.Name()))
		if fd.IsList() {
			here = here.item(seen[num])
			seen[num]++
		}
		if n < 0 {
			return here, "ends in the middle of its value"
		}
		if typ == protowire.BytesType {
			v, _ := protowire.ConsumeBytes(b)
			switch fd.Kind() {
			case protoreflect.StringKind:
				if !utf8.Valid(v) {
					return here, "is not valid UTF-8"
				}
			case protoreflect.MessageKind:
				if where, what := locate(fd.Message(), v, here); what != "" {
					return where, what
				}
			}
		}
		b = b[n:]
	}
	return at, ""
}
