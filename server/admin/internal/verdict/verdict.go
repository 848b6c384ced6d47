// Package verdict works out from the result of Inspect whether a customer's request would pass,
// and explains that in sentences. It asks no node and reads no clock.
package verdict

import (
	"cmp"
	"slices"
	"time"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// Facts is everything that a verdict depends on.
type Facts struct {
	*adminv1.InspectResponse
	Now time.Time

	// StatusIsOrganizations says that a key is suspended or revoked because its organization is.
	StatusIsOrganizations bool
	// StatusUnrecognized says that the application has returned a status that Sluice doesn't know.
	StatusUnrecognized bool
	// Unverified says that the key's lookup fails, and that no node has a cached result.
	Unverified bool
	// HasFallback says that the policy gives an unverified key the default tier.
	HasFallback bool
	// Unlisted says that it is an organization which the policy neither lists nor looks up.
	Unlisted bool
	// Notes are further sentences, which come last.
	Notes []string
}

// Of returns the verdict.
func Of(f *Facts) *adminv1.Verdict {
	v := &adminv1.Verdict{Causes: f.causes()}
	gap, doubts := f.gap(), f.doubts()
	v.Outcome = outcomeOf(v.GetCauses(), gap != "")
	v.Uncertain = len(doubts) > 0 && v.GetOutcome() != adminv1.Outcome_OUTCOME_UNKNOWN
	v.Sentences = slices.Concat(f.explain(v, gap), doubts, f.recentDenials(v.GetOutcome()), f.Notes)
	return v
}

func outcomeOf(causes []*adminv1.Cause, hasGap bool) adminv1.Outcome {
	switch {
	case slices.ContainsFunc(causes, deniesAll):
		return adminv1.Outcome_OUTCOME_DENIED
	case slices.ContainsFunc(causes, denies):
		return adminv1.Outcome_OUTCOME_PARTLY_DENIED
	case hasGap:
		return adminv1.Outcome_OUTCOME_UNKNOWN
	}
	return adminv1.Outcome_OUTCOME_ALLOWED
}

// isReached reports whether c has no room at all, as opposed to little room or a missing feature.
func isReached(c *adminv1.Cause) bool {
	return c.GetRemaining() == 0 && !isMissingFeature(c)
}

func isMissingFeature(c *adminv1.Cause) bool {
	return c.GetKind() == adminv1.CauseKind_CAUSE_KIND_NO_SLOTS || c.GetKind() == adminv1.CauseKind_CAUSE_KIND_NOT_IN_PLAN
}

func denies(c *adminv1.Cause) bool { return isReached(c) && !c.GetShadow() }

func deniesAll(c *adminv1.Cause) bool {
	return denies(c) && c.GetMeter() == "" && c.GetKind() != adminv1.CauseKind_CAUSE_KIND_SLOTS_FULL
}

// compareCauses puts what denies before what only would, and otherwise the longest wait first.
func compareCauses(a, b *adminv1.Cause) int {
	rank := func(c *adminv1.Cause) int {
		return slices.Index([]bool{denies(c), isReached(c), c.GetRemaining() > 0, true}, true)
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.GetWaitMs(), a.GetWaitMs()))
}

func (f *Facts) isOrganization() bool { return f.GetOrganization() != "" }

// isRejected reports whether the status alone denies every request.
func (f *Facts) isRejected() bool {
	return f.StatusUnrecognized || f.GetStatus() != adminv1.KeyStatus_KEY_STATUS_ACTIVE && f.GetStatus() != adminv1.KeyStatus_KEY_STATUS_UNSPECIFIED
}

// gap returns what is missing for a complete verdict, as the end of a sentence, or "".
func (f *Facts) gap() string {
	switch {
	case f.isRejected(), f.Unverified && !f.HasFallback:
		return ""
	case f.Unverified && f.GetUnverifiedUsage() == nil:
		return "the key's lookup fails, so it gets the default tier in a separate count, which can't be read. " +
			"Without the API key itself, that count is found only after a recent denial."
	case f.Unlisted:
		return "the policy doesn't list this organization and has no key_lookup, so no request counts for it yet."
	case f.GetTier() == "" && f.isOrganization():
		return "no node knows this organization's tier right now. Pass --tier, or inspect one of its keys with --hash and the full SHA-256."
	case f.GetTier() == "" && !f.Unverified:
		return "no node knows this key's tier right now. Pass --tier, or the API key itself."
	case f.GetCountsUnknown() && !f.Unverified:
		return "the key's own counts can't be found, because no running node has had a request for it. " +
			"Try again after its next request, or pass the API key itself."
	case f.GetMemberOf() != "" && !f.GetOrganizationOnly() && f.GetMemberOfUsage() == nil:
		return "the counts of organization " + f.GetMemberOf() + " can't be read. Run sluice status to see the cause."
	}
	for _, c := range f.counts() {
		if c.GetExactness() == adminv1.Exactness_EXACTNESS_UNSPECIFIED {
			return "the node that holds the counts can't decide right now, so requests wait and may fail. Run sluice status to see the cause."
		}
		if c.GetHistoryTruncated() && !c.GetWindowsComplete() {
			return "only a part of the usage could be read. Try again."
		}
	}
	return ""
}

// doubts returns a sentence for each reason why the outcome may be wrong.
func (f *Facts) doubts() (sentences []string) {
	switch {
	case f.Unverified, f.Unlisted:
	case f.GetDatabase() != nil:
		sentences = append(sentences, `Your database has a change that isn't enforced everywhere yet. See "lookup" below.`)
	case f.GetLookupProblem() != "" && (f.GetTier() != "" || f.isRejected()):
		sentences = append(sentences, `Your application hasn't confirmed the plan and status. See "lookup" below.`)
	case f.GetTierAssumed():
		sentences = append(sentences, "The tier "+f.GetTier()+" is only assumed. If the key uses another one, pass --tier or --limit.")
	case f.isRejected() && f.GetLookedUp() && !f.GetDeniedEverywhere():
		sentences = append(sentences, `Some requests may still pass. See "lookup" below.`)
	}
	return sentences
}
