package decide

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/rpcerror"
)

// resolveRun validates item.Run, and sets it.cost and it.lease. The lease gets its key and tier when the
// cluster is asked, because the item's plan may still change.
func (r *resolver) resolveRun(it *resolved, item *Item) (err error) {
	run, at := item.Run, r.field(it.place)
	switch {
	case run.ID == "":
		return at.Named("run_id").Invalid("is required")
	case len(run.ID) > limiter.MaxRunIDLen:
		return at.Named("run_id").OutOfRange("has %d bytes, must have 1 to %d", len(run.ID), limiter.MaxRunIDLen)
	case len(run.TaskID) > limiter.MaxRunIDLen:
		return at.Named("task_id").OutOfRange("has %d bytes, must have at most %d", len(run.TaskID), limiter.MaxRunIDLen)
	}
	if err := checkTTL(run.TTL, at); err != nil {
		return err
	}
	if it.cost, err = costOf(item.Cost, at, "request_cost"); err != nil {
		return err
	}
	switch {
	case len(it.meters) > 0:
	case run.WithoutSlot && !item.HasCost:
		return at.Named("request_cost").Invalid("is required with without_slot")
	case run.WithoutSlot && item.Cost == 0:
		return at.Named("request_cost").OutOfRange("is 0, must be from 1 to %d with without_slot", limiter.MaxCost)
	}
	it.lease = &peer.Call{
		Kind: peer.Acquire, RunID: run.ID, TaskID: run.TaskID,
		Nonce: run.Attempt, TTL: run.TTL, NoSlot: run.WithoutSlot, HasCost: item.HasCost, Cost: item.Cost,
		SharesNonce: run.MayOverlap,
	}
	if run.Attempt == 0 {
		it.lease.Nonce = rand.Uint64()
	}
	if run.Estimates != nil {
		it.lease.SetEstimates(*run.Estimates, it.meters)
	}
	it.seeksLostLease = run.SeeksLostLease
	return nil
}

// bind gives an acquisition the item's count and tier.
func (it *resolved) bind(lease *peer.Call, hasher *limiter.Hasher) {
	lease.Key, lease.Of, lease.Tier, lease.AnyTier = it.key, it.tier, it.tier.Ref(), it.plan.Source != account.Caller
	if it.addsUp() && !it.hasUniqueRun { // two keys of an organization may use the same run ID
		lease.Run = hasher.RunOf(it.named, lease.RunID)
	} else {
		lease.Run = hasher.Run(lease.RunID)
	}
}

// checkTTL returns what is wrong with the time to live of a lease in the item at.
func checkTTL(ttl time.Duration, at rpcerror.Field) error {
	if ttl < limiter.MinTTL || ttl > limiter.MaxTTL {
		return at.Named("ttl_ms").OutOfRange("is %d, must be from %d to %d", ttl.Milliseconds(), limiter.MinTTL.Milliseconds(), limiter.MaxTTL.Milliseconds())
	}
	return nil
}

// leaseResult returns the cluster's answer to an acquisition, a renewal or a release as a result. it.lease must be set, and a
// must have a decision: no error, and neither Undecided nor Unknown. The result's Lease is never nil. A granted acquisition gets
// its lease id here. The caller records the result.
func (c *Call) leaseResult(it *resolved, a *peer.Answer) Result {
	asked, g := it.lease, &a.Grant
	if asked.Kind != peer.Acquire {
		return Result{Lease: &Lease{
			ExpiresIn: a.Left, Released: a.Released,
			Settled: costSettled(a) && (asked.HasCost || len(a.Meters) == 0), MetersSettled: a.Settled && len(a.Meters) > 0,
		}}
	}
	forSlot := slotWait(asked, g)
	l := &Lease{
		Granted: g.Granted, Reason: g.Reason, Exactness: g.Exactness, InUse: g.InUse, Limit: g.Limit,
		RetryAfter: max(g.Decision.RetryAfter, forSlot),
	}
	if g.Granted {
		sealer := c.service.Sealer
		l.ID = sealer.Seal(limiter.LeaseRef{Key: it.key, Tier: sealer.Tier(it.tier.Name()), Run: asked.Run, Nonce: g.Nonce, NoSlot: asked.NoSlot})
		l.ExpiresIn, l.Joined = g.ExpiresIn, !limiter.SameAttempt(g.Nonce, asked.Nonce)
	}
	r := Result{Decision: g.Decision, Windows: a.Windows, Meters: a.Meters, Lease: l}
	r.delayEarlyRetry(forSlot)
	return r
}

// costSettled reports whether the cost of a release counts. a.Settled covers the cost and all meters.
// If only meters failed to count, the holder has marked them: see [limiter.Table.SettleMeters].
func costSettled(a *peer.Answer) bool {
	return a.Settled || slices.ContainsFunc(a.Meters, func(m limiter.Meter) bool { return m.Exactness == limiter.Degraded })
}

// slotWait returns a guess at when a slot is free, if g denies the run that asked and all slots are
// taken. Otherwise it returns 0. The guess is mostly random, so that not all runs come back at once.
func slotWait(asked *peer.Call, g *limiter.Grant) time.Duration {
	slotsTaken := !g.Granted && g.Reason == limiter.ReasonConcurrencyLimited ||
		g.Decision.RetryAfter > 0 && g.InUse >= g.Limit && !asked.NoSlot
	if !slotsTaken || g.Limit == 0 { // a tier without runs never has a free slot
		return 0
	}
	if g.FreesIn > 0 && g.FreesIn <= limiter.PendingWait { // mostly the slot is held by a call over several keys that is not decided yet
		return g.FreesIn
	}
	return asked.Of.RunRetryAfter(g.FreesIn, rand.Float64())
}

// A Renewal asks that a lease lives for TTL from now on.
type Renewal struct {
	LeaseID string
	TTL     time.Duration
	Limits  string // those that the acquisition brought in the place of a tier, or ""
}

// Renew extends each lease by itself, and sets the result at the same index; results must be as long as renewals. It blocks until
// shortly after the Deadline at most. A renewal that is wrong or fails has an error in its result. Renew itself fails only if
// there are too many, and renews nothing then. It counts failed renewals itself. c must have been begun with metrics.Renew, and
// the caller ends it.
func (c *Call) Renew(renewals []Renewal, results []Result) error {
	if err := c.setLength(len(renewals)); err != nil {
		return err
	}
	var paired []int // for each second lease, the index of its renewal
	for i := range renewals {
		call, err := c.resolveRenewal(&renewals[i], c.field(i))
		if results[i] = (Result{Err: err}); err != nil {
			c.recordFailure(&Item{}, err)
			continue
		}
		c.addDeferred(&resolved{place: i, lease: call})
		if c.deferSecond(renewals[i].LeaseID, call, nil, len(renewals)+len(paired)) {
			paired = append(paired, i)
		}
	}
	if len(paired) == 0 {
		c.askAboutLeases(results)
		return nil
	}
	all := append(slices.Clip(results), make([]Result, len(paired))...)
	c.askAboutLeases(all)
	copy(results, all)
	for j, i := range paired {
		// If only the organization's lease is gone the run goes on, but without an answer it must try again.
		if err := all[len(renewals)+j].Err; results[i].Err == nil && status.Code(err) == codes.Unavailable {
			results[i] = Result{Err: err}
			c.recordFailure(&Item{}, err)
		}
	}
	return nil
}

// deferSecond defers the same renewal or release as call for the organization's lease, if leaseID is a pair. It reports whether
// it is. The result goes to the index place.
func (c *Call) deferSecond(leaseID string, call *peer.Call, used limiter.Meters, place int) bool {
	ref, ok := c.service.Sealer.OpenSecond(leaseID)
	if !ok {
		return false
	}
	ref.Tier = call.Ref.Tier // the ID has none for it, and a release without one would be peer.OpCancel
	second := *call
	second.Key, second.Ref = ref.Key, ref
	if call.Kind == peer.Renew {
		c.adoptAs(&second, adoptionTier)
	}
	c.addDeferred(&resolved{place: place, lease: &second, meters: used}).second = true
	return true
}

// resolveRenewal validates r, and returns what the cluster is asked for it. at is its place in the request, for errors. A lease
// id that this cluster has not issued gives NotFound. It asks nobody, and leaves the call's Deadline unset.
func (c *Call) resolveRenewal(r *Renewal, at rpcerror.Field) (*peer.Call, error) {
	if r.LeaseID == "" {
		return nil, at.Named("lease_id").Invalid("is required")
	}
	if err := checkTTL(r.TTL, at); err != nil {
		return nil, err
	}
	ref, ok := c.service.Sealer.Open(r.LeaseID)
	if !ok {
		return nil, leaseNotFound()
	}
	call := &peer.Call{Kind: peer.Renew, Key: ref.Key, Ref: ref, TTL: r.TTL}
	c.adoptAs(call, c.rules.tierOfLease(ref, r.Limits, c.service.Sealer))
	return call, nil
}

// adoptAs names the tier under which a renewal restores its lease, should a crash have lost that. With "" it restores none.
func (c *Call) adoptAs(renewal *peer.Call, tier string) {
	renewal.Tier = tier
	renewal.Of, _ = c.rules.policy.ByRef(tier)
}

// Release ends a lease. cost is what its run has really cost, nil if the caller does not say, and used has the Name and the Cost
// of meters, as Item.Meters. Release blocks until the Deadline at most. It goes on if the call's context is canceled, since the
// slot would stay taken otherwise. A lease that has ended already is no error: Released is false then. An id that this cluster
// has not issued gives NotFound. Release sorts used. After an error the Lease is nil. The caller ends c.
func (c *Call) Release(leaseID string, cost *uint32, used limiter.Meters) (*Lease, error) {
	if leaseID == "" {
		return nil, rpcerror.Field{Name: "lease_id"}.Invalid("is required")
	}
	ref, ok := c.service.Sealer.Open(leaseID)
	if !ok {
		return nil, leaseNotFound()
	}
	call := &peer.Call{Kind: peer.Release, Key: ref.Key, Ref: ref}
	if cost != nil {
		if _, err := costOf(*cost, rpcerror.Field{}, "cost"); err != nil {
			return nil, err
		}
		call.HasCost, call.Cost = true, *cost
	}
	if err := c.resolver.resolveUsed(used, ref); err != nil {
		return nil, err
	}
	if role := limiter.RoleOf(leaseID); role == limiter.Bystander || role == limiter.Twin && cost == nil && len(used) == 0 {
		return &Lease{Released: true, Settled: cost != nil, MetersSettled: len(used) > 0}, nil // the lease's other ID ends it
	}
	c.Deadline() // that of the caller counts, and its cancellation does not
	c.ctx = detached{c.service.ended, context.WithoutCancel(c.ctx)}
	c.deferSecond(leaseID, call, used, 1)
	l, err := c.askOnce(call, used)
	if err == nil && l.Released && len(used) > 0 { // a repeated release ends no lease
		c.recordSettled(ref, used)
	}
	return l, err
}

// A detached context has the values of a call, but ends only with the service.
type detached struct {
	context.Context // of the service
	values          context.Context
}

func (d detached) Value(key any) any { return d.values.Value(key) }

// askOnce has the cluster decide one release, and the second one of its pair if that is deferred.
func (c *Call) askOnce(call *peer.Call, used limiter.Meters) (*Lease, error) {
	var results [2]Result
	c.addDeferred(&resolved{lease: call, meters: used})
	c.askAboutLeases(results[:])
	if err := cmp.Or(results[0].Err, results[1].Err); err != nil {
		return nil, err
	}
	l := results[0].Lease
	if second := results[1].Lease; second != nil {
		l.Settled, l.MetersSettled = l.Settled && second.Settled, l.MetersSettled && second.MetersSettled
	}
	return l, nil
}

// askAboutLeases has the cluster decide the deferred renewals or releases.
func (c *Call) askAboutLeases(results []Result) {
	if forwarded := c.ask(results, false); forwarded && c.span != nil {
		c.span.Forwarded()
	}
}
