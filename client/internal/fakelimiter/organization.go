package fakelimiter

import (
	"cmp"
	"slices"
	"strings"

	"github.com/overten/sluice/client/internal/tierfield"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// An Item is a check or a run.
type Item interface {
	GetKey() string
	GetTier() string
	GetOrganization() string
}

// CountedKey returns the key that an item counts for. The Limiter has no policy, so it believes the
// organization that an item names.
func CountedKey(item Item) string { return cmp.Or(item.GetOrganization(), item.GetKey()) }

func isOrganization(item Item) bool { return item.GetTier() == tierfield.Organization }

func namesOrganization[T Item](items []T) bool {
	return slices.ContainsFunc(items, func(item T) bool { return isOrganization(item) })
}

// subject returns who is the cause if item is denied for this reason. withOrganization says that its
// call also names an organization.
func subject(item Item, reason sluicev1.Reason, withOrganization bool) sluicev1.Subject {
	byLimit := isLimit(reason) || reason == sluicev1.Reason_REASON_CONCURRENCY_LIMITED
	suspended := reason == sluicev1.Reason_REASON_KEY_SUSPENDED
	switch {
	case !byLimit && !suspended:
	case isOrganization(item) || item.GetOrganization() != "":
		return sluicev1.Subject_SUBJECT_ORGANIZATION
	case withOrganization || suspended:
		return sluicev1.Subject_SUBJECT_KEY
	}
	return sluicev1.Subject_SUBJECT_UNSPECIFIED
}

// setSubject says in d, which may be nil, whose limit or status denies item. A subject that
// Limiter.Decide has set stays.
func setSubject(item Item, d *sluicev1.Decision, withOrganization bool) {
	if d != nil {
		d.Subject = cmp.Or(d.GetSubject(), subject(item, d.GetReason(), withOrganization))
	}
}

func setRunSubject(item Item, res *sluicev1.AcquireResponse, withOrganization bool) {
	res.Subject = cmp.Or(res.GetSubject(), subject(item, res.GetReason(), withOrganization))
	setSubject(item, res.GetDecision(), withOrganization)
}

// pairSeparator joins the two lease IDs of a pair.
const pairSeparator = "+"

// splitPair returns the leases that id stands for. second is empty unless id is that of a pair.
func splitPair(id string) (first, second string) {
	first, second, _ = strings.Cut(id, pairSeparator)
	return first, second
}

// pairLeases gives the first organization of a granted call one ID for its lease and the first run's.
func (f *Limiter) pairLeases(req *sluicev1.AcquireAllRequest, res *sluicev1.AcquireAllResponse) {
	runs, results := req.GetRuns(), res.GetResults()
	i := slices.IndexFunc(runs, func(run *sluicev1.AcquireRequest) bool {
		return isOrganization(run) && run.GetRunId() == runs[0].GetRunId() &&
			run.GetRequestCost() == runs[0].GetRequestCost() && run.GetWithoutSlot() == runs[0].GetWithoutSlot()
	})
	if i < 1 {
		return
	}
	results[i].PairedLeaseId = results[0].GetLeaseId() + pairSeparator + results[i].GetLeaseId()
	f.mu.Lock()
	defer f.mu.Unlock()
	if first := f.leases[results[0].GetLeaseId()]; first != nil {
		first.pairedID = results[i].GetPairedLeaseId()
	}
}
