package rpc

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// acquire answers one AcquireRequest: it takes a slot for a run, or makes a reservation.
func (s *service) acquire(c *call, req *sluicev1.AcquireRequest) (*sluicev1.AcquireResponse, error) {
	if err := c.expired(); err != nil {
		return nil, err
	}
	r, err := c.prepareRun(req, field{})
	if err != nil {
		return nil, err
	}
	if r.refused != limiter.ReasonNone {
		g := r.refusal()
		return c.answerRun(&r, &g, false, c.wall), nil
	}
	call := acquireCall(&r.Acquisition)
	call.Deadline, call.Trace = deadline(c.ctx, c.now), c.trace()
	answer, err := s.ask(c.ctx, call)
	if err != nil {
		return nil, err
	}
	_, wall := s.clock()
	return c.answerRun(&r, &answer.Grant, answer.Forwarded, wall), nil
}

// preparedRun is an acquisition that can be decided. It shares no memory with its request.
type preparedRun struct {
	limiter.Acquisition
	listed  [sha256.Size]byte // the key's hash in the policy's directory; zero if it is not there
	refused limiter.Reason    // why the policy refuses the key; ReasonNone if it does not. Then Key is zero, and Tier may be nil
}

// prepareRun validates req, which is the part at of its request, and finds its tier.
func (c *call) prepareRun(req *sluicev1.AcquireRequest, at field) (r preparedRun, err error) {
	tier, listed, refused, err := c.resolve(req.Key, req.Tier, at)
	if err != nil {
		return r, err
	}
	if r.Acquisition, err = acquisition(req, at); err != nil {
		return r, err
	}
	r.Tier, r.listed, r.refused = tier, listed, refused
	if refused == limiter.ReasonNone {
		r.Key, r.Run, r.RequestID = policy.KeyOf(&c.hasher, req.Key, req.Tier), c.hasher.Run(req.RunId), c.requestID()
		if r.Nonce = req.Attempt; r.Nonce == 0 {
			r.Nonce = rand.Uint64()
		}
	}
	return r, nil
}

// refusal returns the answer for a key that the policy refuses.
func (r *preparedRun) refusal() limiter.Grant {
	g := limiter.Grant{Reason: r.refused, Exactness: limiter.Exact}
	if r.Tier != nil {
		g.Limit = r.Tier.Concurrent()
	}
	if r.Cost != nil {
		g.Decision = limiter.Decision{Reason: r.refused, Exactness: limiter.Exact, Limit: limitOf(r.Tier)}
	}
	return g
}

// answerRun counts, logs and traces an acquisition that was decided at wall, and returns the answer for the caller. forwarded
// says that another node has decided.
func (c *call) answerRun(r *preparedRun, g *limiter.Grant, forwarded bool, wall time.Time) *sluicev1.AcquireResponse {
	c.granted(&r.Acquisition, &r.listed, g)
	resp := c.grant(&r.Acquisition, g, wall)
	if !g.Granted && c.of.denials.due(g.Reason, c.now) {
		wait := time.Duration(resp.GetRetryAfterMs()) * time.Millisecond
		c.logDenial(&denial{reason: g.Reason, wait: wait, run: r.RunID, task: r.TaskID, key: r.Key.ID, listed: r.listed})
	}
	if c.span != nil {
		c.span.Decided(acquiredOf(&r.Acquisition, g, forwarded))
	}
	return resp
}

// acquisition validates the fields of req, which is the part at of its request, and returns them, but for key, tier and attempt.
func acquisition(req *sluicev1.AcquireRequest, at field) (a limiter.Acquisition, err error) {
	if req.RunId == "" {
		return a, at.named("run_id").invalid("is required")
	}
	if n := len(req.RunId); n > limiter.MaxRunIDLen {
		return a, at.named("run_id").outOfRange(fmt.Sprintf("has %d bytes, must have 1 to %d", n, limiter.MaxRunIDLen))
	}
	if n := len(req.TaskId); n > limiter.MaxRunIDLen {
		return a, at.named("task_id").outOfRange(fmt.Sprintf("has %d bytes, must have at most %d", n, limiter.MaxRunIDLen))
	}
	if a.TTL, err = ttlOf(req.TtlMs, at.named("ttl_ms")); err != nil {
		return a, err
	}
	if req.RequestCost != nil {
		cost, err := costOf(*req.RequestCost, at, "request_cost")
		if err != nil {
			return a, err
		}
		a.Cost = &cost
	}
	if a.NoSlot = req.WithoutSlot; a.NoSlot {
		switch {
		case a.Cost == nil:
			return a, at.named("request_cost").invalid("is required with without_slot")
		case *a.Cost == 0:
			return a, at.named("request_cost").outOfRange(fmt.Sprintf("is 0, must be from 1 to %d with without_slot", limiter.MaxCost))
		}
	}
	// The lease outlives the call, and the request's strings do not.
	a.RunID, a.TaskID = strings.Clone(req.RunId), strings.Clone(req.TaskId)
	return a, nil
}

// ttlOf validates a lease's time to live, which is in the field at.
func ttlOf(ms uint32, at field) (time.Duration, error) {
	ttl := time.Duration(ms) * time.Millisecond
	if ttl < limiter.MinTTL || ttl > limiter.MaxTTL {
		return 0, at.outOfRange(fmt.Sprintf("is %d, must be from %d to %d", ms, limiter.MinTTL.Milliseconds(), limiter.MaxTTL.Milliseconds()))
	}
	return ttl, nil
}

// grant returns the answer for an acquisition that was decided at wall.
func (s *service) grant(a *limiter.Acquisition, g *limiter.Grant, wall time.Time) *sluicev1.AcquireResponse {
	resp := &sluicev1.AcquireResponse{
		Granted: g.Granted, InUse: g.InUse, Limit: g.Limit,
		Reason: sluicev1.Reason(g.Reason), Exactness: sluicev1.Exactness(g.Exactness),
	}
	if g.Granted {
		resp.LeaseId = s.sealer.Seal(limiter.LeaseRef{Key: a.Key, Tier: s.sealer.Tier(a.Tier.Name()), Run: a.Run, Nonce: g.Nonce, NoSlot: a.NoSlot})
		resp.ExpiresInMs = inMillis(g.ExpiresIn)
		resp.Joined = !limiter.SameAttempt(g.Nonce, a.Nonce)
	}
	if a.Cost != nil {
		resp.Decision = decisionMessage(g.Decision, wall)
	}
	if wait := retryAfter(a, g); wait > 0 {
		ms := inMillis(wait)
		resp.RetryAfterMs = &ms
	}
	return resp
}

// retryAfter returns how long a denied run should wait: exactly as long as its windows say, and if all slots are taken at least as long as
// a random hint, so that not all come back at once. 0: no wait is known to help.
func retryAfter(a *limiter.Acquisition, g *limiter.Grant) time.Duration {
	wait := g.Decision.RetryAfter
	slotsTaken := g.Reason == limiter.ReasonConcurrencyLimited || wait > 0 && g.InUse >= g.Limit && !a.NoSlot
	if !slotsTaken || g.Limit == 0 { // a tier without runs never has a free slot
		return wait
	}
	if g.FreesIn > 0 && g.FreesIn <= limiter.PendingWait { // mostly the slot is held by a call over several keys that is not decided yet
		return max(wait, g.FreesIn)
	}
	return max(wait, a.Tier.RunRetryAfter(g.FreesIn, rand.Float64()))
}

// renew extends leases, each on its own: one that fails is an error in its place.
func (s *service) renew(c *call, req *sluicev1.RenewRequest) (*sluicev1.RenewResponse, error) {
	c.parts = len(req.Leases)
	resp := &sluicev1.RenewResponse{Results: make([]*sluicev1.LeaseRenewalResult, len(req.Leases))}
	until, trace := deadline(c.ctx, c.now), c.trace()
	var calls []*peer.Call
	var places []int // of calls, in req.Leases
	for i, l := range req.Leases {
		ref, ttl, err := s.renewal(l, field{list: "leases", index: i})
		if err != nil {
			resp.Results[i] = c.renewalError(err)
			continue
		}
		tier := c.rules.tierOfLease(ref, l.Limits, s.sealer)
		calls = append(calls, &peer.Call{Kind: peer.Renew, Key: ref.Key, Ref: ref, TTL: ttl, Tier: tier, Deadline: until, Trace: trace})
		places = append(places, i)
	}
	for j, a := range s.cluster.Ask(c.ctx, calls) {
		if c.span != nil && a.Forwarded {
			c.span.Forwarded()
		}
		if err := s.answerError(a); err != nil {
			resp.Results[places[j]] = c.renewalError(err)
			continue
		}
		resp.Results[places[j]] = renewed(a.Left)
	}
	return resp, nil
}

// renewed returns the result for a lease that was renewed, and expires after left.
func renewed(left time.Duration) *sluicev1.LeaseRenewalResult {
	return &sluicev1.LeaseRenewalResult{Result: &sluicev1.LeaseRenewalResult_ExpiresInMs{ExpiresInMs: inMillis(left)}}
}

// renewalError counts a renewal that failed with err, and returns its result.
func (c *counting) renewalError(err error) *sluicev1.LeaseRenewalResult {
	c.failed(err)
	return &sluicev1.LeaseRenewalResult{Result: &sluicev1.LeaseRenewalResult_Error{Error: toProto(err)}}
}

// renewal validates one renewal, the part at of its request, and decodes its lease id.
func (s *service) renewal(l *sluicev1.LeaseRenewal, at field) (ref limiter.LeaseRef, ttl time.Duration, err error) {
	at.name = "lease_id"
	if l.GetLeaseId() == "" {
		return ref, 0, at.invalid("is required")
	}
	at.name = "ttl_ms"
	if ttl, err = ttlOf(l.GetTtlMs(), at); err != nil {
		return ref, 0, err
	}
	ref, ok := s.sealer.Open(l.GetLeaseId())
	if !ok {
		return ref, 0, leaseNotFound()
	}
	return ref, ttl, nil
}

// release answers one ReleaseRequest. It ends the lease even if the caller is gone, since the slot would stay taken otherwise.
func (s *service) release(c *call, req *sluicev1.ReleaseRequest) (*sluicev1.ReleaseResponse, error) {
	if req.LeaseId == "" {
		return nil, field{name: "lease_id"}.invalid("is required")
	}
	ref, ok := s.sealer.Open(req.LeaseId)
	if !ok {
		return nil, leaseNotFound()
	}
	call := &peer.Call{Kind: peer.Release, Key: ref.Key, Ref: ref, Deadline: deadline(c.ctx, c.now), Trace: c.trace()}
	if call.HasCost = req.Cost != nil; call.HasCost {
		cost, err := costOf(*req.Cost, field{}, "cost")
		if err != nil {
			return nil, err
		}
		call.Cost = uint32(cost)
	}
	// The caller's deadline counts, and its cancellation does not.
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.ctx))
	defer cancel()
	defer context.AfterFunc(s.cut, cancel)()
	a, err := s.ask(ctx, call)
	if err != nil {
		return nil, err
	}
	if c.span != nil && a.Forwarded {
		c.span.Forwarded()
	}
	return &sluicev1.ReleaseResponse{Released: a.Released, Settled: a.Settled}, nil
}

// acquireCall returns an acquisition as a call for the Cluster, without deadline and trace.
func acquireCall(a *limiter.Acquisition) *peer.Call {
	c := &peer.Call{
		Kind: peer.Acquire, Key: a.Key, Tier: a.Tier.Ref(), Of: a.Tier, Run: a.Run, RunID: a.RunID, TaskID: a.TaskID,
		RequestID: strings.Clone(a.RequestID), Nonce: a.Nonce, TTL: a.TTL, NoSlot: a.NoSlot,
	}
	if a.Cost != nil {
		c.HasCost, c.Cost = true, uint32(*a.Cost)
	}
	return c
}

// decisionMessage returns a decision, which was made at wall, as a message.
func decisionMessage(from limiter.Decision, wall time.Time) *sluicev1.Decision {
	d := &sluicev1.Decision{
		Allowed: from.Allowed, Limit: from.Limit, Remaining: from.Remaining,
		ResetUnix: ceilUnix(wall.Add(from.Reset)), ResetAfterMs: inMillis(from.Reset),
		Reason: sluicev1.Reason(from.Reason), Exactness: sluicev1.Exactness(from.Exactness),
	}
	if from.RetryAfter > 0 {
		d.RetryAfterMs = proto.Uint32(inMillis(from.RetryAfter))
	}
	return d
}

// ceilUnix returns t in Unix seconds, rounded up.
func ceilUnix(t time.Time) int64 {
	s := t.Unix()
	if t.Nanosecond() > 0 {
		s++
	}
	return s
}
