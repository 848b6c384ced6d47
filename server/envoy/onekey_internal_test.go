package envoy

import (
	"bytes"
	"math/rand/v2"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// What is read without protobuf is what protobuf reads, also of requests with bytes that were changed, added or taken out.
func TestOneKeyIsReadAsByProtobuf(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	taken := 0
	for range 50_000 {
		req := &ratelimitv3.RateLimitRequest{Domain: pick("", "api", "api", "é"), HitsAddend: random.Uint32N(3) * 200}
		for range random.IntN(4)/3 + 1 {
			d := new(commonv3.RateLimitDescriptor)
			for range random.IntN(4) {
				d.Entries = append(d.Entries, &commonv3.RateLimitDescriptor_Entry{
					Key: pick("api_key", "api_key", "tier", "path", ""), Value: pick("sk_live_1", "pro", "", "a,b", "é"),
				})
			}
			if random.IntN(10) == 0 {
				d.HitsAddend, d.IsNegativeHits = wrapperspb.UInt64(2), random.IntN(2) == 0
			}
			req.Descriptors = append(req.Descriptors, d)
		}
		b, err := proto.Marshal(req)
		if err != nil {
			t.Fatal(err)
		}
		if len(b) > 0 && random.IntN(2) == 0 {
			at := random.IntN(len(b))
			b = append(b[:at:at], append([]byte{byte(random.Uint32())}, b[min(len(b), at+random.IntN(3)):]...)...)
		}
		read := new(rateLimitRequest)
		if !read.ReadUsual(mem.SliceBuffer(bytes.Clone(b))) {
			continue
		}
		taken++
		want := new(ratelimitv3.RateLimitRequest)
		if err := proto.Unmarshal(b, want); err != nil {
			t.Fatalf("%q is read, but %v", b, err)
		}
		checks, _, err := checksOf(want, false)
		if err != nil || len(want.GetDescriptors()) != 1 || len(checks) != 1 {
			t.Fatalf("%v is read, but has %d checks: %v", want, len(checks), err)
		}
		if read.check != checks[0] {
			t.Fatalf("%v is read as %+v", want, read.check)
		}
	}
	if taken < 2000 {
		t.Errorf("only %d requests were read", taken)
	}
}

// Each message is freed once when the call is over, also if the client has sent a second message.
func TestOneKeyIsFreed(t *testing.T) {
	message := func(key, value string) []byte {
		b, err := proto.Marshal(&ratelimitv3.RateLimitRequest{Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{
			{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: key, Value: value}}},
		}})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for _, second := range [][]byte{nil, message("path", "/"), message("api_key", "another")} {
		b, r := &countedFrees{Buffer: mem.SliceBuffer(message("api_key", "sk_live_1"))}, new(rateLimitRequest)
		if !r.ReadUsual(b) || r.check.Key != "sk_live_1" {
			t.Fatalf("the key is read as %q", r.check.Key)
		}
		if second != nil {
			r.ReadUsual(mem.SliceBuffer(second))
		}
		if r.free(); b.freed != 1 {
			t.Errorf("after a second message %q, the first is freed %d times", second, b.freed)
		}
	}
}

// countedFrees is a buffer that counts how often it is freed.
type countedFrees struct {
	mem.Buffer
	freed int
}

func (b *countedFrees) Free() { b.freed++ }

// No other field hides descriptors from their limit.
func TestTooManyDescriptorsBehindAnotherField(t *testing.T) {
	for name, b := range map[string][]byte{
		"none":        nil,
		"a number":    protowire.AppendVarint(protowire.AppendTag(nil, 1000, protowire.VarintType), 1),
		"four bytes":  protowire.AppendFixed32(protowire.AppendTag(nil, 1000, protowire.Fixed32Type), 1),
		"eight bytes": protowire.AppendFixed64(protowire.AppendTag(nil, 1000, protowire.Fixed64Type), 1),
		"a group":     protowire.AppendTag(protowire.AppendTag(nil, 1000, protowire.StartGroupType), 1000, protowire.EndGroupType),
	} {
		for range maxDescriptors + 1 {
			b = protowire.AppendBytes(protowire.AppendTag(b, 2, protowire.BytesType), nil)
		}
		if r := new(rateLimitRequest); !r.ReadUsual(mem.SliceBuffer(b)) || r.err == nil {
			t.Errorf("behind a field that is %s they are accepted", name)
		}
	}
}

// Entries that say nothing take two bytes each, and a hundred times as much memory once they are decoded.
func TestTooManyEntries(t *testing.T) {
	entry := protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), nil)
	for entries, want := range map[int]bool{maxEntries: false, maxEntries + 1: true} {
		var b []byte
		for _, n := range []int{entries / 2, entries - entries/2} {
			b = protowire.AppendBytes(protowire.AppendTag(b, 2, protowire.BytesType), bytes.Repeat(entry, n))
		}
		if r := new(rateLimitRequest); r.ReadUsual(mem.SliceBuffer(b)) != want || (r.err != nil) != want {
			t.Errorf("%d entries: %v", entries, r.err)
		}
	}
}
