package envoy_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

// descriptor returns a descriptor. entries are alternating keys and values.
func descriptor(entries ...string) *commonv3.RateLimitDescriptor {
	d := new(commonv3.RateLimitDescriptor)
	for i := 0; i < len(entries); i += 2 {
		d.Entries = append(d.Entries, &commonv3.RateLimitDescriptor_Entry{Key: entries[i], Value: entries[i+1]})
	}
	return d
}

func (r *rig) limit(t *testing.T, hits uint32, descriptors ...*commonv3.RateLimitDescriptor) *ratelimitv3.RateLimitResponse {
	t.Helper()
	resp, err := r.limits.ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{Domain: "api", Descriptors: descriptors, HitsAddend: hits})
	if err != nil {
		t.Fatal(err)
	}
	if len(resp.GetStatuses()) != len(descriptors) {
		t.Fatalf("%d statuses for %d descriptors", len(resp.GetStatuses()), len(descriptors))
	}
	return resp
}

// brief returns a response on few lines.
func brief(resp *ratelimitv3.RateLimitResponse) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%v", resp.GetOverallCode())
	for _, s := range resp.GetStatuses() {
		fmt.Fprintf(&b, "; %v %d/%d a %v, %v", s.GetCode(), s.GetLimitRemaining(), s.GetCurrentLimit().GetRequestsPerUnit(),
			s.GetCurrentLimit().GetUnit(), s.GetDurationUntilReset().AsDuration())
	}
	for _, h := range resp.GetResponseHeadersToAdd() {
		fmt.Fprintf(&b, "\n%s: %s", strings.ToLower(h.GetKey()), h.GetValue())
	}
	return b.String() + "\n" + string(resp.GetRawBody())
}

func wants(t *testing.T, resp *ratelimitv3.RateLimitResponse, want string) {
	t.Helper()
	if got := brief(resp); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestRateLimit(t *testing.T) {
	r := start(t, nil)
	a := descriptor("api_key", "a", "path", "/x")
	wants(t, r.limit(t, 0, a), "OK; OK 1/2 a MINUTE, 1m0s\ncache-control: private\nvary: Authorization, X-Api-Key\nx-ratelimit-limit: 2\nx-ratelimit-remaining: 1\nx-ratelimit-reset: 1800000060\n")
	r.wait(10 * time.Second)
	wants(t, r.limit(t, 1, a), "OK; OK 0/2 a MINUTE, 50s\ncache-control: private\nvary: Authorization, X-Api-Key\nx-ratelimit-limit: 2\nx-ratelimit-remaining: 0\nx-ratelimit-reset: 1800000060\n")
	wants(t, r.limit(t, 0, a), "OVER_LIMIT; OVER_LIMIT 0/2 a MINUTE, 50s\ncache-control: no-store\ncontent-type: application/json\n"+
		"retry-after: 50\nx-ratelimit-limit: 2\nx-ratelimit-remaining: 0\nx-ratelimit-reset: 1800000060\n"+limited)
	r.wait(50 * time.Second)
	if got := r.limit(t, 0, a); got.GetOverallCode() != ratelimitv3.RateLimitResponse_OK {
		t.Errorf("after the wait: %s", brief(got))
	}
}

func TestHitsAddend(t *testing.T) {
	r := start(t, nil)
	pro := descriptor("api_key", "a", "tier", "pro")
	remaining := func(hits uint32, of *wrapperspb.UInt64Value) uint32 {
		pro.HitsAddend = of
		return r.limit(t, hits, pro).GetStatuses()[0].GetLimitRemaining()
	}
	for i, c := range []struct {
		hits uint32
		of   *wrapperspb.UInt64Value
		want uint32
	}{
		{0, nil, 9}, // 0 of the request is 1
		{3, nil, 6},
		{3, wrapperspb.UInt64(2), 4}, // the descriptor's counts
		{3, wrapperspb.UInt64(0), 4}, // whose 0 is a peek
	} {
		if got := remaining(c.hits, c.of); got != c.want {
			t.Errorf("%d: %d remain, want %d", i, got, c.want)
		}
	}
	if unit := r.limit(t, 1, pro).GetStatuses()[0].GetCurrentLimit().GetUnit(); unit != ratelimitv3.RateLimitResponse_RateLimit_SECOND {
		t.Errorf("the window that binds is a %v", unit)
	}
}

func TestDescriptorsAreDecidedByThemselves(t *testing.T) {
	r := start(t, nil)
	a, b, none := descriptor("api_key", "a"), descriptor("api_key", "b"), descriptor("generic_key", "rule")
	r.limit(t, 2, a)
	resp := r.limit(t, 0, none, a, b)
	var got []string
	for _, s := range resp.GetStatuses() {
		got = append(got, fmt.Sprint(s.GetCode(), " ", s.GetLimitRemaining(), " ", s.GetCurrentLimit() != nil))
	}
	if want := "[OK 0 false OVER_LIMIT 0 true OK 1 true]"; fmt.Sprint(got) != want || resp.GetOverallCode() != ratelimitv3.RateLimitResponse_OVER_LIMIT {
		t.Errorf("got %v %v, want %s", resp.GetOverallCode(), got, want)
	}
	if left := r.limit(t, 0, b).GetStatuses()[0].GetLimitRemaining(); left != 0 {
		t.Errorf("b has %d left: what it was allowed beside a denial counts", left)
	}
	wants(t, r.limit(t, 0, none), "OK; OK 0/0 a UNKNOWN, 0s\n")
}

func TestRateLimitRefusesWhatItCannotMean(t *testing.T) {
	r := start(t, nil)
	negative, limit, large := descriptor("api_key", "a"), descriptor("api_key", "a"), descriptor("api_key", "a")
	negative.IsNegativeHits = true
	limit.Limit = &commonv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 5}
	large.HitsAddend = wrapperspb.UInt64(1 << 40)
	for want, req := range map[string]*ratelimitv3.RateLimitRequest{
		"domain":                          {Descriptors: []*commonv3.RateLimitDescriptor{descriptor("api_key", "a")}},
		"descriptors":                     {Domain: "api"},
		"descriptors: has 1001 items":     {Domain: "api", Descriptors: slices.Repeat([]*commonv3.RateLimitDescriptor{descriptor("api_key", "a")}, 1001)},
		"descriptors[0].is_negative_hits": {Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{negative}},
		"descriptors[0].limit":            {Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{limit}},
		"descriptors[0].hits_addend":      {Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{large}},
		"descriptors[0].entries[1]":       {Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{descriptor("api_key", "a", "api_key", "b")}},
		"descriptors[1].tier":             {Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{descriptor("path", "/"), descriptor("api_key", "a", "tier", "gold")}},
	} {
		_, err := r.limits.ShouldRateLimit(t.Context(), req)
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// Clients choose what they send as a key. If a malformed key caused an error, Envoy might let the request pass.
func TestBadKeysAreDenied(t *testing.T) {
	r := start(t, nil)
	const want = "OVER_LIMIT; OVER_LIMIT 0/0 a UNKNOWN, 0s\ncache-control: no-store\ncontent-type: application/json\n" +
		noSuchKey
	for _, key := range []string{"", strings.Repeat("k", 257), "caf\x1a"} {
		wants(t, r.limit(t, 0, descriptor("api_key", key)), want)
	}
	wants(t, r.limitRaw(t, unreadable(t, descriptor("api_key", "caf\x7f"))), want)

	resp := r.limit(t, 0, descriptor("api_key", "a"), descriptor("api_key", ""))
	if got := resp.GetStatuses()[0]; got.GetCode() != ratelimitv3.RateLimitResponse_OK || got.GetLimitRemaining() != 1 {
		t.Errorf("beside a bad key: %v", got)
	}
	if string(resp.GetRawBody()) != noSuchKey || resp.GetOverallCode() != ratelimitv3.RateLimitResponse_OVER_LIMIT {
		t.Errorf("with a bad key: %v", resp)
	}
}

// unreadable returns an encoded request in which each byte 0x7f is replaced by 0xff, which is never valid in UTF-8.
func unreadable(t *testing.T, descriptors ...*commonv3.RateLimitDescriptor) []byte {
	t.Helper()
	b, err := proto.Marshal(&ratelimitv3.RateLimitRequest{Domain: "api", Descriptors: descriptors})
	if err != nil {
		t.Fatal(err)
	}
	return bytes.ReplaceAll(b, []byte{0x7f}, []byte{0xff})
}

func (r *rig) limitRaw(t *testing.T, request []byte) *ratelimitv3.RateLimitResponse {
	t.Helper()
	resp := new(ratelimitv3.RateLimitResponse)
	if err := r.raw(t, ratelimitv3.RateLimitService_ShouldRateLimit_FullMethodName, request, resp); err != nil {
		t.Fatal(err)
	}
	return resp
}

// raw calls a method with arbitrary bytes as the request.
func (r *rig) raw(t *testing.T, method string, request []byte, resp proto.Message) error {
	t.Helper()
	var answer mem.BufferSlice
	if err := r.conn.Invoke(t.Context(), method, request, &answer, grpc.ForceCodecV2(rawCodec{})); err != nil {
		return err
	}
	if err := proto.Unmarshal(answer.Materialize(), resp); err != nil {
		t.Fatal(err)
	}
	return nil
}

// rawCodec passes messages through as bytes.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (rawCodec) Unmarshal(data mem.BufferSlice, v any) error {
	data.Ref()
	*v.(*mem.BufferSlice) = data
	return nil
}

// The error names the descriptor that is not valid. The other descriptors are counted all the same.
func TestAFailedDescriptorKeepsNoOtherFromCounting(t *testing.T) {
	r := start(t, nil)
	a := descriptor("api_key", "a")
	_, err := r.limits.ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{
		Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{a, descriptor("api_key", "b", "tier", "gold")},
	})
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("got %v", err)
	}
	if got := r.limit(t, 0, a).GetStatuses()[0].GetLimitRemaining(); got != 0 {
		t.Errorf("%d remain, want 0", got)
	}
}

func TestWindowsOfOtherLengths(t *testing.T) {
	for per, want := range map[string]string{
		"1s": "SECOND <nil>", "10s": "SECOND value:10", "90s": "SECOND value:90", "1m": "MINUTE <nil>", "5m": "MINUTE value:5", "1500ms": "UNKNOWN <nil>",
	} {
		r := start(t, func(c *server.Config) {
			p, err := policy.Parse([]byte("tiers:\n  free: {windows: [{limit: 2, per: " + per + "}], concurrent: 1}\ndefault_tier: free\n"))
			if err != nil {
				t.Fatal(per, err)
			}
			c.Policy = p
		})
		l := r.limit(t, 0, descriptor("api_key", "a")).GetStatuses()[0].GetCurrentLimit()
		if got := fmt.Sprint(l.GetUnit(), " ", l.GetUnitMultiplier()); got != want {
			t.Errorf("%s: %s, want %s", per, got, want)
		}
	}
}
