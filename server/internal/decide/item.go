package decide

import (
	"strings"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/metrics"
)

// An Item is a request of one key: a check, or with Run an acquisition. It is as the caller sent it, not validated. The call keeps no
// reference to its strings, so they may share the memory of a message.
type Item struct {
	Key   string
	Scope string // gives the key separate rate limits and slots, under Key + "/" + Scope: see scope.go
	Tier  string // a tier's name, or limits; "": the policy says it
	// TierIsForScope says that Tier replaces the key's plan in Scope, even if the key is a customer's.
	TierIsForScope bool
	// Organization is the ID of the key's organization if the key has no limits of its own. It counts
	// only if the caller has looked up the key itself, and Tier is then the organization's.
	Organization string
	// Quota has monthly limits that replace those of Tier. It too counts only if the caller has looked up
	// the key itself. A port may leave out all beyond MaxQuotaLimits but one.
	Quota     map[string]uint32
	RequestID string // for the log, of an item in a batch that has an id of its own
	Cost      uint32
	HasCost   bool // without a cost a check takes 1 unit, and a run none
	Explain   bool // Result.Windows is wanted
	Period    bool // Result.Per is wanted; not for a run
	// ExpectsReport says that the real cost of a check may be reported later: see [Service.ClaimReports].
	ExpectsReport bool
	// MayBeReport says that the cost may be that of a request that has already run. An overloaded node
	// still counts it.
	MayBeReport bool
	// CustomersOnly asks not to count a key that is no customer's: see [Result.NotACustomer]. Only a
	// gateway may set it.
	CustomersOnly bool
	// KeyOnly leaves out the organization of a key that also has limits of its own.
	KeyOnly bool
	// Meters has the Name and the Cost of each meter that the item takes, each name once. The call uses this memory for Result.Meters. A
	// port may leave out all beyond contract.MaxMeters but one.
	Meters limiter.Meters
	Run    *Run  // nil: the item is a check
	Rule   *Rule // takes the place of Key and Tier; nil: these count
	// IdempotencyKey is the same in each try of a check, so that the check counts once. It may be empty,
	// and runs and rules ignore it. A port must never take it from something that a customer controls.
	IdempotencyKey string
}

// CutScope splits a key of the form KEY/SCOPE, and returns any other key as it is, with no scope.
// Callers send that form so that nodes that know no scopes use the same count.
func CutScope(whole, named string) (key, scope string) {
	if key, ok := strings.CutSuffix(whole, "/"+named); ok && key != "" && named != "" {
		return key, named
	}
	return whole, ""
}

// UseScopeOfCall applies the field scope of a check or an acquisition. Set Key and Tier before.
func (item *Item) UseScopeOfCall(scope string) {
	if scope != "" && !item.namesOrganization() {
		item.Key, item.Scope = CutScope(item.Key, scope)
		item.TierIsForScope = item.Scope != "" && item.Tier != ""
	}
}

// countedKey returns the key under which the item is counted.
func (item *Item) countedKey() string {
	if item.Scope == "" {
		return item.Key
	}
	return item.Key + "/" + item.Scope
}

// counts reports whether the item takes a slot or any units if it is allowed.
func (item Item) counts() bool {
	return item.Run != nil || !item.HasCost || item.Cost > 0 || takesAny(item.Meters)
}

// namesOrganization reports whether the item's key is the ID of an organization.
func (item Item) namesOrganization() bool { return item.Tier == policy.OrganizationTier }

// A Run asks for a lease: see sluice.v1.AcquireRequest.
type Run struct {
	ID, TaskID  string
	TTL         time.Duration
	Attempt     uint64 // the same in each retry; 0: the call is no retry, and gets none
	WithoutSlot bool   // a reservation

	// Estimates names the amounts that are estimates, as in limiter.Acquisition. nil: the default applies.
	Estimates *[]string
	// MayOverlap says that the caller may have several tries with this Attempt in flight.
	MayOverlap bool
	// SeeksLostLease says that the caller only wants to find a lease whose response was lost, and release it.
	SeeksLostLease bool
}

// A Rule is a key and its limits that a port has found by itself, and no client can name. The tier must be one of limits in a call, which
// every node can read. The port logs the denials, as it knows what the rule is called.
type Rule struct {
	Key  limiter.Key
	Tier *limiter.Tier

	// These are set if the key is that of a resolved item: see room.go.
	class   limiter.Class
	sponsor limiter.Sponsor
}

// A Result is what became of an item. If Err is set, nothing else is.
type Result struct {
	limiter.Decision                       // what the windows say; with meters its verdict is that of all; zero for a run without a cost and meters
	ResetUnix        int64                 // when Reset ends, in Unix seconds, rounded up
	Per              time.Duration         // with Item.Period: the length of the window that Limit is of; 0 if none was consulted
	Windows          []limiter.WindowState // with Item.Explain, and if a limit denies an item with meters
	Meters           limiter.Meters        // those of the item, sorted by name
	DecidedAt        int64                 // in Unix nanoseconds
	Lease            *Lease                // nil for a check
	WouldDeny        *WouldDeny            // nil unless the request passes only because the item's tier is a shadow
	Err              error

	DeniedCalendar  sluicev1.Calendar // the kind of calendar window whose period must end before the request passes
	Subject         contract.Subject  // whose limit or status denied the request
	Shadow          bool              // Limit is a shadow tier's or, if it is 0, all tiers of the item are shadows
	OverShadowLimit bool              // a shadow tier has counted nothing because of its limits, even if WouldDeny is nil
	NotACustomer    bool              // only Item.CustomersOnly denies the item, and the gateway will ask again

	// MaxBody and TierMeters describe the item's tier to sluice gateway, which may not have the policy.
	// They are zero for other callers. TierMeters is set only if the item reads usage.
	MaxBody    int64
	TierMeters []string

	// HasRoute says that the caller should learn Route, the partition that counts the key: see
	// [Call.ReportRoutes].
	HasRoute bool
	Route    limiter.PartitionID

	partition limiter.PartitionID // of the key, if the decision was made without asking the cluster
}

// A Lease is the part of a Result that is about a run. A renewal sets only ExpiresIn, a release only Released and Settled.
type Lease struct {
	Granted      bool           // among items that are decided together: by this key. Only if all are granted is there an ID
	Reason       limiter.Reason // why it is not
	Exactness    limiter.Exactness
	InUse, Limit uint32        // slots of the key
	RetryAfter   time.Duration // how long a denied run should wait; 0: no wait is known to help

	ID        string
	PairedID  string // of an organization's lease: one ID for it and the lease of the call's first run, or ""
	ExpiresIn time.Duration
	Joined    bool // the run had the lease already, by another attempt

	Released      bool // there was a lease
	Settled       bool // the real cost counts
	MetersSettled bool // so does what was used of meters
}

// Verdict returns whether the item may pass. If not it also returns why, and how long to wait: 0 if no wait helps.
func (r *Result) Verdict() (passes bool, why limiter.Reason, wait time.Duration) {
	if l := r.Lease; l != nil {
		return l.Granted, l.Reason, l.RetryAfter
	}
	return r.Allowed, r.Reason, r.RetryAfter
}

// DeniedBy returns the name of the meter that denies an item with meters, or contract.Requests if its windows do; else "".
func (r *Result) DeniedBy() string {
	if m := r.Meters.Denier(&r.Decision); m != nil && m.Reason != limiter.ReasonTableFull {
		return m.Name
	}
	if len(r.Meters) > 0 && (r.Reason == limiter.ReasonRateLimited || r.Reason == limiter.ReasonCostExceedsLimit) {
		return contract.Requests
	}
	return ""
}

// Cause returns why the item was denied, for [contract.Explain].
func (r *Result) Cause() contract.Cause {
	_, why, wait := r.Verdict()
	cause := contract.Cause{
		Reason: sluicev1.Reason(why).String(), Subject: r.Subject, DeniedBy: r.DeniedBy(), Run: r.Lease != nil, RetryAfter: wait,
	}
	if !r.HasCalendarReset() || wait != r.RetryAfter || r.EarlyRetryAfter > 0 {
		return cause
	}
	cause.Quota = contract.Quota{Renewal: r.ResetTime(), Remaining: r.Remaining}
	if m := r.Meters.Denier(&r.Decision); m != nil {
		cause.Quota.Remaining = m.Remaining
	}
	switch r.DeniedCalendar {
	case sluicev1.Calendar_CALENDAR_DAY:
		cause.Quota.Period = contract.Daily
	case sluicev1.Calendar_CALENDAR_MONTH:
		cause.Quota.Period = contract.Monthly
	}
	return cause
}

// ResetUnixOf returns when the Reset of one of r's meters ends, as ResetUnix does.
func (r *Result) ResetUnixOf(m *limiter.Meter) int64 { return resetUnix(r.DecidedAt, &m.Decision) }

// resetUnix returns when the Reset of d ends if it begins at these Unix nanoseconds, in Unix seconds, rounded up. The end of a
// period is exact, however long the decision took to arrive.
func resetUnix(from int64, d *limiter.Decision) int64 {
	switch {
	case d.ResetDate != 0:
		return d.ResetDate.Time().Unix()
	case !d.ResetAt.IsZero():
		return int64(d.ResetAt.Unix)
	}
	return (from + int64(d.Reset+time.Second-1)) / int64(time.Second)
}

// VerdictOfAll returns whether items that were decided together pass. If not it also returns the longest wait: 0 if for one of them no wait helps.
func VerdictOfAll(results []Result) (pass bool, longest time.Duration) {
	pass = true
	for i := range results {
		passes, _, wait := results[i].Verdict()
		if !passes && wait == 0 {
			return false, 0
		}
		pass, longest = pass && passes, max(longest, wait)
	}
	return pass, longest
}

// MaxBatch is how many checks a batch may have.
const MaxBatch = 100_000

// listOf returns the name of the field with the items of a method, and how few and how many it may have. The name is "" for a method
// with one item.
func listOf(m metrics.Method) (name string, minItems, maxItems int) {
	switch m {
	case metrics.CheckBatch, metrics.CheckStream:
		return "checks", 0, MaxBatch
	case metrics.CheckAll:
		return "checks", 1, limiter.MaxTogether
	case metrics.AcquireAll:
		return "runs", 1, limiter.MaxTogether
	case metrics.Renew:
		return "leases", 0, 10_000
	case metrics.Usage:
		return "organizations", 0, peer.MaxUsageItems
	}
	return "", 0, 1
}

// CheckLength returns an error if a call of the method may not have so many items. Calls check it by themselves. A port does it too before
// it parses a list, as an item of two bytes takes fifty times as much memory then.
func CheckLength(m metrics.Method, items int) error {
	list, minItems, maxItems := listOf(m)
	switch {
	case minItems <= items && items <= maxItems:
		return nil
	case minItems > 0:
		return rpcerror.Field{Name: list}.OutOfRange("has %d items, must have %d to %d", items, minItems, maxItems)
	}
	return rpcerror.Field{Name: list}.OutOfRange("has %d items, must have at most %d", items, maxItems)
}
