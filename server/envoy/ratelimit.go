package envoy

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/decide"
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
	checks, positions, err := checksOf(req, s.Fields)
	if err != nil {
		return nil, s.reportInvalid(ctx, err)
	}
	results := make([]*decide.Result, len(req.GetDescriptors())) // nil for a descriptor without a key
	if err := s.decideKeys(ctx, checks, positions, results); err != nil {
		return nil, err
	}
	if s.Uncounted != nil && len(positions) < len(results) {
		s.Uncounted.Add(metrics.NoRule, len(results)-len(positions))
	}
	return s.answer(results), nil
}

// answer returns the encoded answer for descriptors with these results, nil for one without a key.
func (s *rateLimit) answer(results []*decide.Result) mem.Buffer {
	var strictest *decide.Result
	for _, r := range results {
		if r != nil && stricter(r, strictest) {
			strictest = r
		}
	}
	if strictest == nil {
		return encodeAnswer(ratelimitv3.RateLimitResponse_OK, results, nil, nil)
	}
	h, denial := s.forClient(withLongestWait(*strictest, results))
	var body []byte
	if denial.Code != "" {
		body = denial.Body().Encode()
	}
	return encodeAnswer(limitCode(strictest.Allowed), results, h, body)
}

// withLongestWait returns the strictest result, unless that is a denial and the request has used up another key for longer. That key
// would deny the retry, so the denial has its numbers then.
func withLongestWait(strictest decide.Result, all []*decide.Result) *decide.Result {
	for _, r := range all {
		if r != nil && !strictest.Allowed && r.Allowed && r.Remaining == 0 && r.Reset > waitOf(&strictest) {
			why := strictest.Reason
			strictest = *r
			strictest.Allowed, strictest.Reason, strictest.RetryAfter = false, why, r.Reset
		}
	}
	return &strictest
}

// decideKeys sets results[positions[i]] to the result of checks[i]. Malformed keys are denied without a call.
func (s *rateLimit) decideKeys(ctx context.Context, checks []decide.Item, positions []int, results []*decide.Result) error {
	var asked []decide.Item
	var of []int
	for i, c := range checks {
		if !contract.ValidAPIKey(c.Key) {
			results[positions[i]] = &unknownKey
			continue
		}
		asked, of = append(asked, c), append(of, positions[i])
	}
	if len(asked) == 0 {
		return nil
	}
	decided := make([]decide.Result, len(asked))
	if i, err := s.decideEach(ctx, metrics.CheckBatch, asked, decided); i >= 0 {
		return descriptorError(err, of[i])
	} else if err != nil {
		return err
	}
	for i := range decided {
		results[of[i]] = &decided[i]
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
// that is not valid. explain asks for the windows.
func checksOf(req *ratelimitv3.RateLimitRequest, explain bool) (checks []decide.Item, positions []int, err error) {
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
		c.Cost, c.HasCost, c.Explain, c.Period = cost, true, explain, true
		checks, positions = append(checks, *c), append(positions, i)
	}
	return checks, positions, nil
}

// checkOf returns the check of a descriptor, nil if it has no key. i is the index of the descriptor, for errors.
func checkOf(d *commonv3.RateLimitDescriptor, i int) (*decide.Item, error) {
	c := new(decide.Item)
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
func stricter(a, b *decide.Result) bool {
	switch {
	case b == nil:
		return true
	case a.Allowed != b.Allowed:
		return b.Allowed
	case !a.Allowed:
		return waitOf(a) > waitOf(b)
	}
	return a.Remaining < b.Remaining
}

// waitOf returns how long a denied client must wait. If waiting does not help, the result is longer than any real wait.
func waitOf(r *decide.Result) time.Duration { return cmp.Or(r.RetryAfter, math.MaxInt64) }
