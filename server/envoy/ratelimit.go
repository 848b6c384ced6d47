package envoy

import (
	"context"
	"fmt"
	"strings"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/metrics"
)

// The entries of a descriptor that count.
const (
	keyEntry  = "api_key"
	tierEntry = "tier"
)

// rateLimit implements Envoy's rate limit service.
type rateLimit struct {
	Config
	markers markers
}

// shouldRateLimit answers by the Ruleset if that has the request's domain. Otherwise it decides each descriptor separately: an allowed one is counted even if another is denied. A descriptor
// without a key is OK and is not counted. The headers are those of the strictest decision. The answer is a RateLimitResponse, encoded or not.
func (s *rateLimit) shouldRateLimit(ctx context.Context, req *ratelimitv3.RateLimitRequest) (any, error) {
	if s.Rules != nil && len(req.GetDescriptors()) > 0 {
		if set := s.Rules(); set != nil && set.config.Has(req.GetDomain()) {
			return s.byRules(ctx, set, req)
		}
	}
	checks, positions, err := checksOf(req)
	if err != nil {
		return nil, s.reportInvalid(ctx, err)
	}
	decisions := make([]*sluicev1.Decision, len(req.GetDescriptors())) // nil for a descriptor without a key
	if err := s.decide(ctx, checks, positions, decisions); err != nil {
		return nil, err
	}
	if s.Uncounted != nil && len(positions) < len(decisions) {
		s.Uncounted.Add(metrics.NoRule, len(decisions)-len(positions))
	}
	return s.answer(decisions), nil
}

// answer returns the encoded answer for descriptors with these decisions, nil for one without a key.
func (s *rateLimit) answer(decisions []*sluicev1.Decision) mem.Buffer {
	var strictest *sluicev1.Decision
	for _, d := range decisions {
		if d != nil && stricter(d, strictest) {
			strictest = d
		}
	}
	if strictest == nil {
		return encodeAnswer(ratelimitv3.RateLimitResponse_OK, decisions, nil, nil)
	}
	h := s.headersOf(withLongestWait(strictest, decisions))
	var body []byte
	if !strictest.GetAllowed() {
		body = completeDenial(contract.Denial(strictest.GetReason().String()), h).Body().Encode()
	}
	return encodeAnswer(limitCode(strictest.GetAllowed()), decisions, h, body)
}

// withLongestWait returns the strictest decision, unless that is a denial and the request has used up another key for longer. That key
// would deny the retry, so the result has its numbers then.
func withLongestWait(strictest *sluicev1.Decision, all []*sluicev1.Decision) *sluicev1.Decision {
	longest := strictest
	for _, d := range all {
		if !strictest.GetAllowed() && d.GetAllowed() && d.GetRemaining() == 0 && uint64(d.GetResetAfterMs()) > retryAfter(longest) {
			longest = proto.CloneOf(d)
			longest.RetryAfterMs = proto.Uint32(d.GetResetAfterMs())
		}
	}
	return longest
}

// decide sets decisions[positions[i]] to the decision of checks[i]. Malformed keys are denied without asking the limiter.
func (s *rateLimit) decide(ctx context.Context, checks []*sluicev1.CheckRequest, positions []int, decisions []*sluicev1.Decision) error {
	var asked []*sluicev1.CheckRequest
	var of []int
	for i, c := range checks {
		if !contract.ValidAPIKey(c.GetKey()) {
			decisions[positions[i]] = unknownKey
			continue
		}
		asked, of = append(asked, c), append(of, positions[i])
	}
	if len(asked) == 0 {
		return nil
	}
	answer, err := s.Limiter.CheckBatch(ctx, &sluicev1.CheckBatchRequest{Checks: asked})
	if err != nil {
		return err
	}
	for i, result := range answer.GetResults() {
		if e := result.GetError(); e != nil {
			return descriptorError(status.ErrorProto(e), of[i])
		}
		decisions[of[i]] = result.GetDecision()
	}
	return nil
}

// descriptorError returns the error err of a single check as one of the descriptor i. If a field is not valid, the error has its path in Envoy's
// request.
func descriptorError(err error, i int) error {
	for _, detail := range status.Convert(err).Details() {
		bad, ok := detail.(*errdetails.BadRequest)
		if !ok || len(bad.GetFieldViolations()) == 0 {
			continue
		}
		v := bad.GetFieldViolations()[0]
		field := v.GetField()[strings.LastIndexByte(v.GetField(), '.')+1:] // of checks[0].tier in a batch
		return invalid(pathOf(i)+"."+field, v.GetDescription())
	}
	return err
}

// checksOf returns a check for each descriptor with a key, and the index of that descriptor. The error names the field
// that is not valid.
func checksOf(req *ratelimitv3.RateLimitRequest) (checks []*sluicev1.CheckRequest, positions []int, err error) {
	switch {
	case req.GetDomain() == "":
		return nil, nil, invalid("domain", "is required")
	case len(req.GetDescriptors()) == 0:
		return nil, nil, invalid("descriptors", "is required")
	}
	for i, d := range req.GetDescriptors() {
		switch {
		case d.GetLimit() != nil:
			return nil, nil, invalid(pathOf(i)+".limit", "is not taken: limits are those of the policy")
		case d.GetIsNegativeHits():
			return nil, nil, invalid(pathOf(i)+".is_negative_hits", "is not taken: what was counted stays counted")
		}
		c, err := checkOf(d, i)
		if err != nil {
			return nil, nil, err
		}
		if c == nil {
			continue
		}
		cost := max(1, req.GetHitsAddend())
		if d.GetHitsAddend() != nil {
			if d.GetHitsAddend().GetValue() > 1_000_000_000 {
				return nil, nil, invalid(pathOf(i)+".hits_addend", "is above 1000000000")
			}
			cost = uint32(d.GetHitsAddend().GetValue())
		}
		c.Cost, c.Explain = &cost, true
		checks, positions = append(checks, c), append(positions, i)
	}
	return checks, positions, nil
}

// checkOf returns the check of a descriptor, nil if it has no key. i is the index of the descriptor, for errors.
func checkOf(d *commonv3.RateLimitDescriptor, i int) (*sluicev1.CheckRequest, error) {
	c := new(sluicev1.CheckRequest)
	var hasKey, hasTier bool
	for j, e := range d.GetEntries() {
		to, has := &c.Key, &hasKey
		switch e.GetKey() {
		case keyEntry:
		case tierEntry:
			to, has = &c.Tier, &hasTier
		default:
			continue
		}
		if *has {
			return nil, invalid(fmt.Sprintf("%s.entries[%d]", pathOf(i), j), "is the second of its kind")
		}
		*to, *has = e.GetValue(), true
	}
	if !hasKey {
		return nil, nil //nolint:nilnil // there is nothing to check, and nothing wrong
	}
	return c, nil
}

// pathOf returns the path of a descriptor, for errors.
func pathOf(i int) string { return fmt.Sprintf("descriptors[%d]", i) }

// stricter reports whether a is stricter than b, which may be nil. A denial is stricter than any allowed decision. Of
// two denials the one with the longer wait is stricter, of two allowed decisions the one with fewer units left.
func stricter(a, b *sluicev1.Decision) bool {
	switch {
	case b == nil:
		return true
	case a.GetAllowed() != b.GetAllowed():
		return b.GetAllowed()
	case !a.GetAllowed():
		return retryAfter(a) > retryAfter(b)
	}
	return a.GetRemaining() < b.GetRemaining()
}

// retryAfter returns how long a denied client must wait, in milliseconds. If waiting does not help, the result is longer than
// any real wait.
func retryAfter(d *sluicev1.Decision) uint64 {
	if d.RetryAfterMs == nil {
		return 1 << 32
	}
	return uint64(d.GetRetryAfterMs())
}
