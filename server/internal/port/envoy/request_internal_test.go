package envoy

import (
	"bytes"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func field(number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
}

// No other field hides descriptors from their limit.
func TestTooManyDescriptorsBehindAnotherField(t *testing.T) {
	descriptors := bytes.Repeat(field(2, nil), maxDescriptors+1)
	group := protowire.AppendTag(nil, 1000, protowire.StartGroupType)
	for name, b := range map[string][]byte{
		"none":        nil,
		"a number":    protowire.AppendVarint(protowire.AppendTag(nil, 1000, protowire.VarintType), 1),
		"four bytes":  protowire.AppendFixed32(protowire.AppendTag(nil, 1000, protowire.Fixed32Type), 1),
		"eight bytes": protowire.AppendFixed64(protowire.AppendTag(nil, 1000, protowire.Fixed64Type), 1),
		"a group":     slices.Concat(group, protowire.AppendTag(nil, 1000, protowire.EndGroupType)),
	} {
		if r := new(rateLimitRequest); r.UnmarshalBinary(slices.Concat(b, descriptors)) != nil || r.tooLarge == nil || len(r.GetDescriptors()) > 0 {
			t.Errorf("behind a field that is %s they are accepted", name)
		}
	}
	malformed := slices.Concat(group, protowire.AppendTag(nil, 1001, protowire.EndGroupType), descriptors)
	if r := new(rateLimitRequest); r.UnmarshalBinary(malformed) == nil || len(r.GetDescriptors()) > 0 {
		t.Error("behind a group with the wrong end they are parsed")
	}
}

// Entries that say nothing take two bytes each, and a hundred times as much memory once they are decoded.
func TestTooManyEntries(t *testing.T) {
	for entries, want := range map[int]bool{maxEntries: false, maxEntries + 1: true} {
		var b []byte
		for _, n := range []int{entries / 2, entries - entries/2} {
			b = append(b, field(2, bytes.Repeat(field(1, nil), n))...)
		}
		r := new(rateLimitRequest)
		if err := r.UnmarshalBinary(b); err != nil || (r.tooLarge != nil) != want {
			t.Errorf("%d entries: %v, %v", entries, err, r.tooLarge)
		}
	}
}

// gRPC uses its buffer again. A field of the wrong type is skipped, as protobuf does it.
func TestRequestsOwnTheirBytes(t *testing.T) {
	for _, before := range [][]byte{nil, protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 1)} {
		limit, b := new(rateLimitRequest), slices.Concat(before, field(1, []byte("api")))
		err := limit.UnmarshalBinary(b)
		if clear(b); err != nil || text(limit.GetDomain()) != "api" {
			t.Errorf("after %q the domain is %q: %v", before, limit.GetDomain(), err)
		}
		check, b := new(authzRequest), slices.Concat(before, field(1, field(4, field(2, field(1, []byte("7"))))))
		err = check.UnmarshalBinary(b)
		if clear(b); err != nil || text(check.GetAttributes().GetRequest().GetHttp().GetId()) != "7" {
			t.Errorf("after %q the request is %v: %v", before, check, err)
		}
	}
}

func TestText(t *testing.T) {
	for field, want := range map[string]string{"": "", "café\uFFFD": "café\uFFFD", "é\xff\xfe\uFFFD\xc3": "é\x1a\x1a\uFFFD\x1a"} {
		if got := text([]byte(field)); got != want {
			t.Errorf("%q is %q, want %q", field, got, want)
		}
	}
}
