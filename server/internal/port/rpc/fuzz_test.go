package rpc

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/api"
)

// invoke calls a method's handler as grpc would, without a network.
func invoke(ctx context.Context, s *service, method string, b []byte) (any, error) {
	for _, m := range describe().Methods {
		if m.MethodName == method {
			decode := func(v any) error { return newCodec().Unmarshal(mem.BufferSlice{mem.SliceBuffer(b)}, v) }
			return m.Handler(s, ctx, decode, nil)
		}
	}
	panic("no method " + method)
}

// FuzzCheckRequest holds that any bytes get a decision or an error that is the caller's. And parsing agrees with protobuf's.
func FuzzCheckRequest(f *testing.F) {
	for _, in := range badInputs(f) {
		if in.method == "Check" {
			f.Add(in.bytes)
		}
	}
	for _, m := range []proto.Message{new(sluicev1.CheckRequest), new(sluicev1.CheckBatchRequest), new(sluicev1.CheckStreamRequest)} {
		for _, n := range []int{7, 300} { // values and lengths of one byte, and of more
			f.Add(wire(f, filled(f, proto.Clone(m), n)))
		}
	}
	f.Add(wire(f, &sluicev1.CheckRequest{Key: "k", Tier: "two", Cost: proto.Uint32(0), Explain: true, RequestId: "r"}))
	c, _ := newConfig(f, small, limiter.Config{MaxKeys: 1000})
	s := newService(decide.New(c))
	f.Fuzz(func(t *testing.T, b []byte) {
		resp, err := invoke(t.Context(), s, "Check", slices.Clone(b))
		answer := new(sluicev1.CheckResponse)
		if b, ok := resp.(mem.Buffer); ok && proto.Unmarshal(b.ReadOnlyData(), answer) != nil {
			t.Errorf("answer %x does not parse", b.ReadOnlyData())
		}
		if d := answer.GetDecision(); (err == nil) != (d.GetExactness() != 0) {
			t.Errorf("decision %v, error %v", d, err)
		}
		if err != nil && status.Code(err) != codes.InvalidArgument {
			t.Errorf("error %v", err)
		}
		agree(t, b, new(sluicev1.CheckRequest))
		agree(t, b, new(sluicev1.CheckBatchRequest))
		agree(t, b, new(sluicev1.CheckStreamRequest))
	})
}

// agree holds that b parses by hand as by protobuf, into the empty message m, and package api.
func agree(t *testing.T, b []byte, m proto.Message) {
	t.Helper()
	wantErr := proto.Unmarshal(b, m)
	got, err := parseByHand(b, m)
	if _, isStream := m.(*sluicev1.CheckStreamRequest); isStream && itemsOf(b, callsField) > 0 {
		return // see FuzzStreamCalls
	}
	if (err == nil) != (wantErr == nil) {
		t.Fatalf("%T: error %v, protobuf has %v", m, err, wantErr)
	}
	if want := translate(m); err == nil && !got.equal(want) {
		t.Fatalf("got %+v, protobuf has %+v", got, want)
	}
}

// sameItem reports whether two items are the same, but for the order of their meters. Of too many meters it does not matter which are kept.
func sameItem(a, b decide.Item) bool {
	for _, item := range []*decide.Item{&a, &b} {
		item.Meters = slices.SortedFunc(slices.Values(item.Meters), func(a, b limiter.Meter) int { return strings.Compare(a.Name, b.Name) })
		if len(item.Meters) > contract.MaxMeters {
			clear(item.Meters)
		}
	}
	return reflect.DeepEqual(a, b)
}

// parsed is what a node takes from a request with checks.
type parsed struct {
	sequence       uint64
	timeoutMs      uint32
	skipLookupWait bool
	items          []decide.Item
}

func (p parsed) equal(other parsed) bool {
	return p.sequence == other.sequence && p.timeoutMs == other.timeoutMs && p.skipLookupWait == other.skipLookupWait &&
		slices.EqualFunc(p.items, other.items, sameItem)
}

// parseByHand parses b as the codec does with a message of the type of kind.
func parseByHand(b []byte, kind proto.Message) (parsed, error) {
	buf := mem.SliceBuffer(b)
	switch kind.(type) {
	case *sluicev1.CheckRequest:
		var in checkRequest
		in.receive(buf)
		return parsed{items: []decide.Item{in.item}}, in.err
	case *sluicev1.CheckBatchRequest:
		var in batchRequest
		in.receive(buf)
		err := in.open()
		return parsed{in.sequence, in.timeoutMs, in.skipLookupWait, in.items}, err
	default:
		var in streamRequest
		in.receive(buf)
		err := in.open()
		return parsed{in.sequence, in.timeoutMs, in.skipLookupWait, in.items}, err
	}
}

// translate returns what package api makes of a request with checks.
func translate(m proto.Message) (p parsed) {
	var checks []*sluicev1.CheckRequest
	switch m := m.(type) {
	case *sluicev1.CheckRequest:
		checks = append(checks, m)
	case *sluicev1.CheckBatchRequest:
		p.skipLookupWait, checks = m.GetSkipLookupWait(), m.GetChecks()
	case *sluicev1.CheckStreamRequest:
		p.sequence, p.timeoutMs, p.skipLookupWait, checks = m.GetSequence(), m.GetTimeoutMs(), m.GetSkipLookupWait(), m.GetChecks()
	}
	for _, c := range checks {
		p.items = append(p.items, api.CheckItem(c))
	}
	return p
}

// filled sets every field of m, each to another value of about the size n, and returns m.
func filled(t testing.TB, m proto.Message, n int) proto.Message {
	of := m.ProtoReflect()
	for i := range of.Descriptor().Fields().Len() {
		switch f := of.Descriptor().Fields().Get(i); {
		case f.FullName() == "sluice.v1.CheckStreamRequest.calls": // a batch has checks or calls: see FuzzStreamCalls
		case f.IsMap():
			for more := range 2 {
				of.Mutable(f).Map().Set(protoreflect.ValueOfString(strings.Repeat("m", n+more)).MapKey(), protoreflect.ValueOfUint32(uint32(n+i)))
			}
		case f.IsList() && f.Kind() == protoreflect.MessageKind:
			filled(t, of.Mutable(f).List().AppendMutable().Message().Interface(), n)
		case f.Kind() == protoreflect.StringKind:
			of.Set(f, protoreflect.ValueOfString(strings.Repeat("x", n+i)))
		case f.Kind() == protoreflect.Uint32Kind:
			of.Set(f, protoreflect.ValueOfUint32(uint32(n+i)))
		case f.Kind() == protoreflect.Uint64Kind:
			of.Set(f, protoreflect.ValueOfUint64(uint64(n+i)))
		case f.Kind() == protoreflect.BoolKind:
			of.Set(f, protoreflect.ValueOfBool(true))
		default:
			t.Fatalf("%s: add its kind to this function", f.FullName())
		}
	}
	if check, ok := m.(*sluicev1.CheckRequest); ok {
		check.Key += "/" + check.GetScope() // with any other key, the scope is ignored
	}
	return m
}

// A field that both the parser and package api lack would not show when they are compared.
func TestEveryFieldOfARequestIsParsed(t *testing.T) {
	for _, kind := range []proto.Message{new(sluicev1.CheckRequest), new(sluicev1.CheckBatchRequest), new(sluicev1.CheckStreamRequest)} {
		full := filled(t, proto.Clone(kind), 7)
		full.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
			without := proto.Clone(full)
			without.ProtoReflect().Clear(f)
			agree(t, wire(t, without), proto.Clone(kind))
			if translate(without).equal(translate(full)) {
				t.Errorf("%s makes no difference", f.FullName())
			}
			return true
		})
	}
}

// FuzzLeaseID holds that only the lease id that was sealed releases its lease.
func FuzzLeaseID(f *testing.F) {
	c, _ := newConfig(f, small, limiter.Config{MaxKeys: 1000})
	s := newService(decide.New(c))
	out, err := invoke(f.Context(), s, "Acquire", wire(f, &sluicev1.AcquireRequest{Key: "k", RunId: "r", TtlMs: 600_000}))
	if err != nil {
		f.Fatal(err)
	}
	id := out.(*sluicev1.AcquireResponse).GetLeaseId()
	f.Add(id[:len(id)-1])
	f.Add("B" + id[1:])
	f.Add(strings.ToLower(id))
	f.Add(strings.Repeat("A", limiter.LeaseIDLen))
	f.Fuzz(func(t *testing.T, forged string) {
		if forged == id {
			return
		}
		_, err := invoke(t.Context(), s, "Release", textField(1, forged))
		if code := status.Code(err); code != codes.NotFound && code != codes.InvalidArgument {
			t.Errorf("%q: %v", forged, err)
		}
		if _, ok := s.decider.Sealer.Open(forged); ok {
			t.Errorf("%q has a good seal", forged)
		}
	})
}

// FuzzMalformed holds that whatever protobuf does not parse gets an error that says where,
// and that nothing else is found fault with.
func FuzzMalformed(f *testing.F) {
	for _, in := range badInputs(f) {
		if len(in.bytes) < 1000 {
			f.Add(in.bytes)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, m := range []proto.Message{
			new(sluicev1.CheckRequest), new(sluicev1.CheckBatchRequest), new(sluicev1.CheckStreamRequest),
			new(sluicev1.AcquireRequest), new(sluicev1.RenewRequest), new(sluicev1.ReleaseRequest),
		} {
			d := m.ProtoReflect().Descriptor()
			where, what := locate(d, b, place{})
			if parses := proto.Unmarshal(b, m) == nil; parses != (what == "") {
				t.Errorf("%T: parses %t, but %q at %q", m, parses, what, where.pointer)
			}
			if what == "" {
				continue
			}
			st := status.Convert(malformed(m, b))
			if st.Code() != codes.InvalidArgument || !strings.HasPrefix(st.Message(), "/") || len(st.Details()) != 2 {
				t.Errorf("%T: %v", m, st)
			}
		}
	})
}
