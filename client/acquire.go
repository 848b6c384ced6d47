package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// DefaultTTL is how long a lease lives after its last renewal unless its request says otherwise.
const DefaultTTL = 30 * time.Second

// An AcquireRequest asks for a slot for one run. It has more choices than [RunRequest], which suits most programs.
type AcquireRequest struct {
	// Key, Tier and Limits as in CheckRequest.
	Key, Tier string
	Limits    Limits `json:",omitzero"`
	// RunID names the run, uniquely within its key: up to 256 bytes. Empty: the client makes an id. A call with the id
	// of a run that has its slot joins that run, whichever client acquired it: the call takes no further slot and no
	// units. See NoJoin and Grant.Joined. After the run has ended the same id starts another.
	RunID string
	// NoJoin refuses a run that is going on already, with an error that is ErrRunning. Set it if API clients choose the
	// id, as by an Idempotency-Key header: otherwise a client that repeats one id has any number of requests served for
	// one slot and one unit.
	NoJoin bool
	// TaskID is shown to operators with the run, in lists and logs: up to 256 bytes, or empty.
	TaskID string
	// TTL is how long the lease lives after its last renewal, and so how long the slot stays taken if this process
	// dies: 1 s to 10 min. 0: DefaultTTL.
	TTL time.Duration
	// RequestCost is how many units the run takes, in the same step as the slot. nil: none, and the run starts even if
	// the key has no units left. Cost(0): the run starts only if a cost of 1 would be allowed, and takes no units.
	// Beside Meters, Cost(0) is the same as nil.
	RequestCost *uint32
	// Meters are the units that the run reserves of the key's meters, in the same step. Lease.SettleMeters says later
	// what it really used.
	Meters Meters `json:",omitzero"`
	// MinMeters are the smallest reservations that will do, for meters in Meters. The node may then reserve less than
	// Meters asks for, to suit the key's limit and what is left of it. MeterState.Fitted has the amount.
	MinMeters Meters `json:",omitzero"`
	// Estimates names the amounts that the settlement is likely to lower: meters, and "requests" for RequestCost.
	// A request that only estimates deny gets a Decision.EarlyRetryAfter. nil: all meters are estimates. With
	// WithoutSlot so is RequestCost, unless it is 1 and there are Meters.
	Estimates *[]string `json:",omitzero"`
	// WithoutSlot asks for a reservation: for RequestCost units or Meters, one of which is required, and no slot, so
	// that the tier may have no runs. Without Meters, Cost(0) is refused. Lease.Settle says later what the work really
	// cost.
	WithoutSlot bool
	// Explain asks for the Windows of Grant.Decision and of its meters. It has no effect without
	// RequestCost or Meters. Nodes of version 0.6.0 ignore it.
	Explain bool `json:",omitzero"`
	// Organization as in CheckRequest. RunID stays unique within Key.
	Organization string `json:",omitzero"`
	// Quota as in CheckRequest.
	Quota string `json:",omitzero"`
	// CustomersOnly as in CheckRequest.
	CustomersOnly bool `json:",omitzero"`
	// KeyOnly leaves out the organization of a key that also has limits of its own. It is for units that
	// concern only this key, such as a penalty.
	KeyOnly bool `json:",omitzero"`
	// PairLease is for an organization's request in AcquireAll, after the first. It makes the Lease of the
	// first request stand for both leases, so that its ID, Share and Detach pass the whole run on to a worker.
	// Both are then settled with the same numbers, and the organization's Grant has no Lease. It has no
	// effect if that Grant has no PairedLeaseID, or if an earlier request of the call was paired.
	PairLease bool `json:",omitzero"`
}

// A Grant is the answer to an AcquireRequest or a RunRequest.
type Grant struct {
	// Granted says whether the run may start.
	Granted bool
	// Joined says that the run was going on already, and that nothing more was taken. If this client acquired the run,
	// Lease is the same as before. If another client did, Lease is a new one of the same slot. Either way its release
	// can free the slot while somebody else still works on the run. A call that is repeated because its answer was
	// lost has not joined.
	Joined bool
	// Lease of the run's slot, which must be released. nil if the run was denied, and also if the fail policy let it
	// pass without a decision: the methods of a nil *Lease do nothing. See also AcquireRequest.PairLease.
	Lease *Lease
	// InUse is how many runs the key has now, and Limit how many its tier allows. If a run is granted
	// with a Limit of 0, the tier has no concurrency limit.
	InUse, Limit uint32
	// RetryAfter is how long to wait before asking again. 0 does not mean now: the run was granted, or no wait is known
	// to help (see Final). For ConcurrencyLimited it is a guess, as a run may end at any time.
	RetryAfter time.Duration
	// Reason of a denial.
	Reason Reason
	// Exactness says how sure the answer is.
	Exactness Exactness
	// Decision about the units, if RequestCost or Meters were given; otherwise zero.
	Decision Decision
	// Subject says whether the key or its organization is the cause of a denial.
	Subject Subject `json:",omitzero"`
	// PairedLeaseID is set only by AcquireAll, in the Grant of an organization. It is one lease ID that stands
	// for this Lease and that of the first request, for a worker that finishes the run. It is empty if
	// the two requests differ in RunID, RequestCost or WithoutSlot.
	PairedLeaseID string `json:"-"`
	// WouldDeny is set if the run is granted only because its tier is a dry run.
	WouldDeny *WouldDeny `json:",omitzero"`
}

// Decided reports whether the limiter decided this. If not, Granted is what the fail policy says.
func (g Grant) Decided() bool { return g.Exactness != Undecided }

// Final reports whether the run was denied and no wait is known to help, as when its tier allows no runs.
func (g Grant) Final() bool { return g.Decided() && !g.Granted && g.RetryAfter <= 0 }

// validate returns an error that names a field for which r must not be sent, or nil. For other faults see refusal.
func (r *AcquireRequest) validate() *Error {
	return cmp.Or(
		checkText("/key", r.Key, maxText), checkText("/run_id", r.RunID, maxText), checkText("/task_id", r.TaskID, maxText),
		checkTier(r.Tier, r.Limits), r.Meters.validate(), r.MinMeters.validate(), checkTTL(cmp.Or(r.TTL, DefaultTTL)),
		checkText("/organization", r.Organization, maxOrganization), checkText("/quota", r.Quota, maxQuota),
	)
}

// proto returns the request as a message without an Attempt. Call validate first. Without a RunID the message gets a new one.
func (r *AcquireRequest) proto() *sluicev1.AcquireRequest {
	runID := r.RunID
	if runID == "" {
		runID = rand.Text()
	}
	return &sluicev1.AcquireRequest{
		Key: r.Key, Tier: tierText(r.Tier, r.Limits), RunId: runID, TaskId: r.TaskID, TtlMs: uint32(cmp.Or(r.TTL, DefaultTTL).Milliseconds()),
		RequestCost: copyOf(r.RequestCost), Meters: r.Meters.proto(), WithoutSlot: r.WithoutSlot, Organization: r.Organization,
		Quota: quotaProto(r.Quota), MinMeters: r.MinMeters.proto(), Estimates: r.estimatesProto(), CustomersOnly: r.CustomersOnly,
		KeyOnly: r.KeyOnly, Explain: r.Explain,
	}
}

// estimatesProto returns r.Estimates as a message. It leaves out names that the request doesn't have,
// which may not be valid in a message.
func (r *AcquireRequest) estimatesProto() *sluicev1.MeterNames {
	if r.Estimates == nil {
		return nil
	}
	list := new(sluicev1.MeterNames)
	if slices.Contains(*r.Estimates, contract.Requests) {
		list.Names = append(list.Names, contract.Requests)
	}
	for name := range r.Meters.All() {
		if slices.Contains(*r.Estimates, name) {
			list.Names = append(list.Names, name)
		}
	}
	return list
}

// Acquire asks for a slot, and for units if RequestCost or Meters are given: it gets all or nothing. The client renews
// the granted Lease until you release or detach it, or it is lost.
//
// A denial is a Grant that is not Granted, and no error. The error is ErrRunning (errors.Is) if the run is going on
// already and NoJoin is set, or if it is going on with another Tier, Limits or TaskID. It is ErrUndecided if the limiter did
// not decide and the client's [Policy] does not let the run start. With any other error the request was wrong, or the
// limiter refuses this client (see [FailOpen]).
//
// Acquire blocks as long as [Client.Check], and for up to one more timeout while another call for
// the same run is under way.
//
// If the answer is lost, the run may have a slot that nobody knows of. The client then finds out in the background and
// frees the slot. The units of Meters and RequestCost are given back. Only if the Policy has let a run with a slot start
// does its RequestCost stay counted. If you call Acquire with the same RunID before the slot is free, the new call gets
// that slot and takes no further units. A later call takes units again.
func (c *Client) Acquire(ctx context.Context, req AcquireRequest) (Grant, error) {
	g, err := c.acquire(ctx, []AcquireRequest{req}, false)
	return g.grant(0), err
}
