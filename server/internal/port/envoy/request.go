package envoy

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
)

// The gRPC codec of package rpc hands a request its bytes, by UnmarshalBinary. The generated code parses a copy of them in place.

// authzRequest is a request of ext_authz.
type authzRequest struct{ envoyv1.CheckRequest }

// UnmarshalBinary parses b. It keeps no reference to b.
func (r *authzRequest) UnmarshalBinary(b []byte) error {
	return unmarshal(bytes.Clone(b), &r.CheckRequest)
}

// rateLimitRequest is a request of the rate limit service. Unless it is large, it can be used again with its memory.
type rateLimitRequest struct {
	envoyv1.RateLimitRequest
	encoded  []byte // the fields of a small message point into it
	large    bool   // a message had more than maxSmall bytes
	tooLarge error  // why the message was not parsed; nil if it was
}

// maxSmall is the size in bytes up to which a request cannot have too many descriptors or entries: each takes two bytes at least.
const maxSmall = 2 * maxDescriptors

// UnmarshalBinary parses b in place of the last message, whose fields become void. It keeps no reference to b. With too many
// descriptors or entries it parses nothing, sets r.tooLarge and returns nil: the caller must look at that field. Above maxSmall
// bytes it sets r.large, and r must not be used for another message.
func (r *rateLimitRequest) UnmarshalBinary(b []byte) error {
	if len(b) <= maxSmall {
		r.ResetVT()
		r.encoded = append(r.encoded[:0], b...)
		return unmarshal(r.encoded, &r.RateLimitRequest)
	}
	if r.large, r.tooLarge = true, checkSize(b); r.tooLarge != nil {
		return nil //nolint:nilerr // gRPC would report an error from here as INTERNAL
	}
	return proto.Unmarshal(b, &r.RateLimitRequest) // it stops where checkSize does; the generated parser reads past some malformed fields
}

// generatedMessage is a message of package envoyv1.
type generatedMessage interface {
	proto.Message
	UnmarshalVTUnsafe(b []byte) error
}

// unmarshal parses b into m, which may share b's memory afterwards. Protobuf's own parser has the last word on a message that the generated
// one refuses: it skips a field of the wrong type, for example.
func unmarshal(b []byte, m generatedMessage) error {
	if m.UnmarshalVTUnsafe(b) == nil {
		return nil
	}
	return proto.Unmarshal(b, m)
}

// substitute is ASCII's character for one that cannot be shown. No valid key has it.
const substitute = 0x1a

// text returns a copy of a request's field as valid UTF-8, with substitute for each byte that is not.
func text(field []byte) string {
	if utf8.Valid(field) {
		return string(field)
	}
	valid := bytes.Clone(field)
	for rest := valid; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		if r == utf8.RuneError && size == 1 {
			rest[0] = substitute
		}
		rest = rest[size:]
	}
	return string(valid)
}

// A request may have so many descriptors, and so many entries in all of them. Envoy sends a descriptor for each of its configured actions. The many
// that fit into a message would hold up the calls of others, and take a hundred times its memory.
const (
	maxDescriptors = 1000
	maxEntries     = 100_000
)

// checkSize returns an error if an encoded RateLimitRequest has too many descriptors or entries. It counts only up to the first
// malformed field, which is no error here.
func checkSize(b []byte) error {
	descriptors, entries := 0, 0
	eachOf(b, 2, func(descriptor []byte) {
		descriptors++
		eachOf(descriptor, 1, func([]byte) { entries++ })
	})
	switch {
	case descriptors > maxDescriptors:
		return invalid("descriptors", fmt.Sprintf("has %d items, must have at most %d", descriptors, maxDescriptors))
	case entries > maxEntries:
		return invalid("descriptors", fmt.Sprintf("have %d entries in all, must have at most %d", entries, maxEntries))
	}
	return nil
}

// eachOf calls f with each field of that number that holds bytes, whatever fields are between them. b is an encoded protobuf
// message, and part points into it. eachOf stops silently at the first malformed field.
func eachOf(b []byte, number protowire.Number, f func(part []byte)) {
	for len(b) > 0 {
		of, typ, tag := protowire.ConsumeTag(b)
		if tag < 0 {
			return
		}
		length := protowire.ConsumeFieldValue(of, typ, b[tag:])
		if length < 0 {
			return
		}
		if of == number && typ == protowire.BytesType {
			part, _ := protowire.ConsumeBytes(b[tag:])
			f(part)
		}
		b = b[tag+length:]
	}
}
