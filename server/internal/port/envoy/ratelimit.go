package envoy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
	"github.com/overten/sluice/proto/rpcerror"
	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/internal/decide"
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
	calls   sync.Pool // of *rateLimitCall
}

// A rateLimitCall has the memory that a call needs. Calls reuse it, as allocations would take longer than the decision.
type rateLimitCall struct {
	request rateLimitRequest
	results []decide.Result
	answer  keyAnswer
}

// handle reads a RateLimitRequest with decode, decides it, and returns the encoded RateLimitResponse. A denial is no error. It
// blocks for the decision. It fails if the request is invalid, no rules have come by xDS yet, or no decision is possible.
func (s *rateLimit) handle(ctx context.Context, decode func(any) error) ([]byte, error) {
	c, ok := s.calls.Get().(*rateLimitCall)
	if !ok {
		c = new(rateLimitCall)
	}
	defer func() {
		if !c.request.large { // else the pool would keep megabytes
			s.calls.Put(c)
		}
	}()
	if err := decode(&c.request); err != nil {
		return nil, err
	}
	resp, err := s.shouldRateLimit(ctx, c)
	if err != nil {
		return nil, err
	}
	return resp.MarshalVT()
}

// shouldRateLimit answers by the Ruleset if that has the request's domain, and otherwise by the keys in the request. It counts
// the hits, and blocks until they are decided. c.request must be decoded. The answer is valid until c is used again. The error is
// for an invalid request, if no rules have come by xDS yet, or if no decision is possible.
func (s *rateLimit) shouldRateLimit(ctx context.Context, c *rateLimitCall) (*envoyv1.RateLimitResponse, error) {
	if c.request.tooLarge != nil {
		return nil, s.reportInvalid(ctx, c.request.tooLarge)
	}
	req := &c.request.RateLimitRequest
	switch set := s.ruleset(); {
	case set == nil && s.NoRules != nil:
		return nil, rpcerror.Unavailable(s.NoRules())
	case set != nil && len(req.GetDescriptors()) > 0 && set.config.Has(text(req.GetDomain())):
		return s.byRules(ctx, set, req)
	}
	return s.byKeys(ctx, c, req)
}

// ruleset returns the Ruleset in force, nil if there is none.
func (s *rateLimit) ruleset() *Ruleset {
	if s.Rules == nil {
		return nil
	}
	return s.Rules()
}

// byKeys decides each descriptor of req by itself, by its entry api_key, and blocks until then: an allowed one counts even if
// another is denied. A descriptor without a key is OK, and one with a malformed key is denied. With s.RulesOnly all count as
// without a key. c only lends its memory: the answer is valid until c is used again. The error is for an invalid request, or if a
// descriptor gets no decision; others may have counted then.
func (s *rateLimit) byKeys(ctx context.Context, c *rateLimitCall, req *envoyv1.RateLimitRequest) (*envoyv1.RateLimitResponse, error) {
	switch {
	case len(req.GetDomain()) == 0:
		return nil, s.reportInvalid(ctx, invalid("domain", "is required"))
	case len(req.GetDescriptors()) == 0:
		return nil, s.reportInvalid(ctx, invalid("descriptors", "is required"))
	}
	all := make([]*decide.Result, len(req.GetDescriptors()))         // nil for a descriptor without a key
	items, positions := make([]decide.Item, 0, 1), make([]int, 0, 1) // positions has the index of each item's descriptor
	keyless := 0
	for i, d := range req.GetDescriptors() {
		// By xDS a proxy may know a new domain before this node does. Its requests pass then, even if they bring limits.
		if s.RulesOnly || s.NoRules != nil && !slices.ContainsFunc(d.GetEntries(), isKey) {
			keyless++
			continue
		}
		item := decide.Item{HasCost: true, Explain: s.Fields, Period: true}
		switch hasKey, err := readDescriptor(&item, req, i); {
		case err != nil:
			return nil, s.reportInvalid(ctx, err)
		case !hasKey:
			keyless++
		case !contract.ValidAPIKey(item.Key), keyname.IsAddress(item.Key): // a client must not use up an address's limit
			all[i] = &unknownKey
		default:
			item.ExpectsReport, item.MayBeReport = item.Cost <= 1, item.Cost > 1
			items, positions = append(items, item), append(positions, i)
		}
	}
	if len(items) > 0 {
		c.results = resize(c.results, len(items))
		if failed, err := s.decideItems(ctx, s.methodOf(req), false, items, c.results); err != nil {
			return nil, descriptorError(err, positions[failed])
		}
		if err := s.settleKeyReports(ctx, items, c.results); err != nil {
			return nil, err
		}
	}
	for i, position := range positions {
		all[position] = &c.results[i]
	}
	if s.Uncounted != nil && keyless > 0 {
		s.Uncounted.Add(metrics.NoRule, keyless)
	}
	return c.answer.build(&s.Config, all), nil
}

// methodOf returns the method under which metrics and traces have a request with keys. Dashboards rely on it.
func (s *rateLimit) methodOf(req *envoyv1.RateLimitRequest) metrics.Method {
	if all := req.GetDescriptors(); len(all) == 1 && all[0].GetHitsAddend() == nil && !s.Fields && s.ruleset() == nil {
		return metrics.Check
	}
	return metrics.CheckBatch
}

// descriptorError returns err, the gRPC error of a check, as one of the request's descriptor at the index i. If err names an
// invalid field, the result has that field's path in Envoy's request. Any other error is returned as it is.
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

// readDescriptor sets the key, tier and cost of item to those of the request's descriptor i. The error names the field that is
// not valid. hasKey reports whether the descriptor has an entry api_key; its value is not validated. The cost is the descriptor's
// hits_addend, else the request's but at least 1. item must have no Key and Tier yet, and the caller sets its HasCost. A limit in
// the descriptor and negative hits are errors.
func readDescriptor(item *decide.Item, req *envoyv1.RateLimitRequest, i int) (hasKey bool, err error) {
	d := req.GetDescriptors()[i]
	switch {
	case d.GetLimit() != nil:
		return false, invalid(pathOf(i)+".limit", "is not taken: limits are those of the policy")
	case d.GetIsNegativeHits():
		return false, invalid(pathOf(i)+".is_negative_hits", "is not taken: what was counted stays counted")
	}
	hasTier := false
	for j, e := range d.GetEntries() {
		to, has := &item.Key, &hasKey
		switch string(e.GetKey()) {
		case keyEntry:
		case tierEntry:
			to, has = &item.Tier, &hasTier
		default:
			continue
		}
		if *has {
			return false, invalid(fmt.Sprintf("%s.entries[%d]", pathOf(i), j), "is the second of its kind")
		}
		*to, *has = text(e.GetValue()), true
	}
	item.Cost = max(1, req.GetHitsAddend())
	if hits := d.GetHitsAddend(); hits != nil && hasKey {
		if hits.GetValue() > 1_000_000_000 {
			return false, invalid(pathOf(i)+".hits_addend", "is above 1000000000")
		}
		item.Cost = uint32(hits.GetValue())
	}
	return hasKey, nil
}

// pathOf returns the path of a descriptor, for errors.
func pathOf(i int) string { return fmt.Sprintf("descriptors[%d]", i) }

func isKey(e *envoyv1.Entry) bool { return string(e.GetKey()) == keyEntry }
