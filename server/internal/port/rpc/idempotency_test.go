package rpc

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// retryPolicy has two keys with their own limits, and two with only those of the organization acme.
func retryPolicy(statusOfOwn1 string) string {
	return fmt.Sprintf(`
default_tier: ten
tiers:
  ten:   {windows: [{limit: 10, per: 1h}], meters: {tokens: [{limit: 100, per: 1h}], images: [{limit: 100, per: 1h}]}}
  other: {windows: [{limit: 10, per: 1h}], meters: {tokens: unlimited, images: unlimited}}
  one:   {windows: [{limit: 1, per: 1s}], meters: {tokens: unlimited, images: unlimited}}
organizations: {acme: {tier: ten}}
keys:
  - {sha256: %q, organization: acme, tier: ten, status: %s}
  - {sha256: %q, organization: acme, tier: ten}
  - {sha256: %q, organization: acme, tier: "@organization"}
  - {sha256: %q, organization: acme, tier: "@organization"}
`, policy.HashKey("own-1"), statusOfOwn1, policy.HashKey("own-2"), policy.HashKey("shared-1"), policy.HashKey("shared-2"))
}

func retried(key, tier string) *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{Key: key, Tier: tier, IdempotencyKey: "a"}
}

func TestEveryMethodRecognizesARepeat(t *testing.T) {
	r := serve(t, retryPolicy("active"))
	checks := []*sluicev1.CheckRequest{{Key: "k", Cost: proto.Uint32(10), Meters: map[string]uint32{"tokens": 100, "images": 1}, IdempotencyKey: strings.Repeat("a", 128)}}
	first := r.check(t, checks[0])
	batch, err := r.CheckBatch(t.Context(), &sluicev1.CheckBatchRequest{Checks: checks})
	if err != nil {
		t.Fatal(err)
	}
	stream, err := r.CheckStream(t.Context())
	if err != nil || stream.Send(&sluicev1.CheckStreamRequest{Checks: checks}) != nil {
		t.Fatal("the stream failed:", err)
	}
	streamed, err := stream.Recv()
	if err != nil {
		t.Fatal(err)
	}
	for method, got := range map[string]*sluicev1.Decision{
		"Check": r.check(t, checks[0]), "CheckAll": r.checkAll(t, checks...).GetDecisions()[0],
		"CheckBatch": batch.GetResults()[0].GetDecision(), "CheckStream": streamed.GetResults()[0].GetDecision(),
	} {
		if !got.GetAllowed() || !proto.Equal(got, first) {
			t.Errorf("%s returned %v, and the first try %v", method, got, first)
		}
	}
}

func TestARepeatMustMatchTheFirstTry(t *testing.T) {
	for name, pair := range map[string][2]decide.Item{
		"idempotency key": {{Key: "k"}, {Key: "k", IdempotencyKey: "b"}},
		"API key":         {{Key: "k"}, {Key: "l"}},
		"sibling key":     {{Key: "shared-1"}, {Key: "shared-2"}},
		"scope":           {{Key: "shared-1", Scope: "a"}, {Key: "shared-1", Scope: "b"}},
		"tier":            {{Key: "k", Tier: "ten"}, {Key: "k", Tier: "other"}},
		"organization":    {{Key: "k", Tier: "ten", Organization: "x"}, {Key: "k", Tier: "ten", Organization: "y"}},
		"cost":            {{Key: "k"}, {Key: "k", Cost: 2, HasCost: true}},
		"a peek":          {{Key: "k", HasCost: true}, {Key: "k"}},
		"meter":           {{Key: "k", Meters: limiter.Meters{{Name: "tokens", Cost: 1}}}, {Key: "k", Meters: limiter.Meters{{Name: "images", Cost: 1}}}},
		"meter's cost":    {{Key: "k", Meters: limiter.Meters{{Name: "tokens", Cost: 1}}}, {Key: "k", Meters: limiter.Meters{{Name: "tokens", Cost: 2}}}},
	} {
		config, _ := newConfig(t, retryPolicy("active"), limiter.Config{MaxKeys: 100})
		service := decide.New(config)
		for try, item := range []decide.Item{pair[0], pair[1], pair[1]} {
			item.IdempotencyKey += "a"
			c := service.Begin(metadata.NewIncomingContext(t.Context(), metadata.Pairs(gatewayv1.LookedUp, "1")), metrics.Check, "")
			got, err := c.One(item)
			if c.End(&err); err != nil || !got.Allowed || got.Repeat != (try == 2) {
				t.Errorf("%s differs: check %d got %+v, %v", name, try+1, got.Decision, err)
			}
		}
	}
}

func TestRepeatsOfSeveralKeys(t *testing.T) {
	r, acme := serve(t, retryPolicy("active")), retried("acme", policy.OrganizationTier)
	for i, tt := range []struct {
		checks []*sluicev1.CheckRequest
		left   uint32 // of acme, after two tries
	}{
		{[]*sluicev1.CheckRequest{retried("own-1", ""), acme}, 9},
		{[]*sluicev1.CheckRequest{retried("own-2", ""), acme}, 8},
		{[]*sluicev1.CheckRequest{retried("shared-1", ""), acme}, 7},
		{[]*sluicev1.CheckRequest{retried("shared-1", ""), retried("shared-2", "")}, 5},
		{[]*sluicev1.CheckRequest{retried("shared-1", ""), {Key: "shared-2"}}, 1},
	} {
		r.checkAll(t, tt.checks...)
		if res, left := r.checkAll(t, tt.checks...), r.left(t, "acme", policy.OrganizationTier); !res.GetAllowed() || left != tt.left {
			t.Fatalf("call %d: %d units are left, want %d: %v", i+1, left, tt.left, res)
		}
	}
}

func TestRepeatsDoNotExtendTheFiveSeconds(t *testing.T) {
	r := serve(t, retryPolicy("active"))
	for second, want := range []uint32{9, 9, 9, 9, 9, 8, 8} {
		if got := r.check(t, retried("k", "")).GetRemaining(); got != want {
			t.Errorf("after %d s, %d units are left, want %d", second, got, want)
		}
		r.clock.add(time.Second)
	}
}

func TestADeniedCheckIsNotRemembered(t *testing.T) {
	r := serve(t, retryPolicy("active"))
	r.check(t, &sluicev1.CheckRequest{Key: "k", Tier: "one"})
	for range 2 {
		if r.checkAll(t, retried("k", "one"), retried("l", "one")).GetAllowed() || r.check(t, retried("k", "one")).GetAllowed() {
			t.Fatal("allowed above the limit")
		}
	}
	r.clock.add(2 * time.Second)
	if !r.checkAll(t, retried("k", "one"), retried("l", "one")).GetAllowed() || r.left(t, "k", "one")+r.left(t, "l", "one") != 0 {
		t.Error("the try that fits wasn't counted")
	}
}

func TestARevocationComesBeforeARepeat(t *testing.T) {
	config, _ := newConfig(t, retryPolicy("active"), limiter.Config{MaxKeys: 100})
	service := decide.New(config)
	for _, want := range []limiter.Reason{limiter.ReasonNone, limiter.ReasonKeyRevoked} {
		c := service.Begin(t.Context(), metrics.Check, "")
		got, err := c.One(decide.Item{Key: "own-1", IdempotencyKey: "a"})
		if c.End(&err); err != nil || got.Reason != want {
			t.Errorf("got %+v, %v, want %v", got.Decision, err, want)
		}
		service.SetPolicy(parsePolicy(t, retryPolicy("revoked")))
	}
}
