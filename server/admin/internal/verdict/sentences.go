package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// Scripts find the rows of inspect's table by patterns such as "per calendar_month" and "per 1m", so
// no sentence may describe a window in those words.

// explain returns the main sentence, and one for each further cause.
func (f *Facts) explain(v *adminv1.Verdict, gap string) (sentences []string) {
	for i, c := range v.GetCauses() {
		sentences = append(sentences, f.causeSentence(c, i == 0))
	}
	switch v.GetOutcome() {
	case adminv1.Outcome_OUTCOME_UNKNOWN:
		sentences = slices.Insert(sentences, 0, "Not known: "+gap)
	case adminv1.Outcome_OUTCOME_ALLOWED:
		sentences = slices.Insert(sentences, 0, f.allowedSentence(v.GetCauses()))
	default:
		if gap != "" {
			sentences = append(sentences, "Other limits may apply too: "+gap)
		} else if v.GetOutcome() == adminv1.Outcome_OUTCOME_PARTLY_DENIED {
			sentences = append(sentences, otherRequests(v.GetCauses()))
		}
	}
	if v.GetUncertain() {
		sentences[0] = "Probably " + strings.ToLower(sentences[0][:1]) + sentences[0][1:]
	}
	return append(sentences, f.remarks(v.GetCauses(), gap)...)
}

func (f *Facts) allowedSentence(causes []*adminv1.Cause) string {
	text := "Allowed: a request would pass now"
	if f.isOrganization() {
		text = "Allowed: the organization's limits would let a request pass now"
	}
	switch {
	case len(causes) == 0:
	case isReached(causes[0]):
		return "Allowed only because the tier is a shadow (dry run). Otherwise requests would be denied."
	case causes[0].GetRemaining() > 0 && !causes[0].GetShadow():
		text += ", unless it needs too many " + causes[0].GetMeter()
	}
	return text + "."
}

// causeSentence says which requests c denies, until when, and why.
func (f *Facts) causeSentence(c *adminv1.Cause, isFirst bool) string {
	verb := "Also denied"
	switch {
	case c.GetShadow():
		verb = "Would be denied"
	case !isReached(c):
		return fmt.Sprintf("%s get %d, because %s.", upperFirst(affected(c)), c.GetHttpStatus(), f.reason(c))
	case isFirst:
		verb = "Denied"
	}
	text := fmt.Sprintf("%s (%d)", verb, c.GetHttpStatus())
	if requests := affected(c); requests != "" {
		text += " for " + requests
	}
	if c.GetUntilUnix() > 0 && isReached(c) {
		text += fmt.Sprintf(" until %s (in %s)", clock(c.GetUntilUnix(), c.GetUntilOffset()), brief(c.GetWaitMs()))
	}
	return text + ": " + f.reason(c) + "."
}

// affected returns which requests c denies, or "" if it denies all.
func affected(c *adminv1.Cause) string {
	switch {
	case c.GetRemaining() > 0:
		return fmt.Sprintf("requests that need more than %d %s", c.GetRemaining(), c.GetMeter())
	case c.GetMeter() != "":
		return "requests that use the meter " + c.GetMeter()
	case c.GetKind() == adminv1.CauseKind_CAUSE_KIND_SLOTS_FULL, c.GetKind() == adminv1.CauseKind_CAUSE_KIND_NO_SLOTS:
		return "requests that start a run"
	}
	return ""
}

func (f *Facts) reason(c *adminv1.Cause) string {
	owner := f.ownerName(c.GetOwner())
	used := fmt.Sprintf("%s has used %d of its ", owner, c.GetUsed())
	limit := fmt.Sprintf("%d %s", c.GetLimit(), unitOf(c.GetMeter()))
	switch c.GetKind() {
	case adminv1.CauseKind_CAUSE_KIND_WINDOW:
		return used + limit + " in the last " + limiter.FormatPeriod(time.Duration(c.GetPerMs())*time.Millisecond)
	case adminv1.CauseKind_CAUSE_KIND_FIXED_WINDOW:
		return used + limit + " in the current period of " + limiter.FormatPeriod(time.Duration(c.GetPerMs())*time.Millisecond)
	case adminv1.CauseKind_CAUSE_KIND_TOKEN_BUCKET:
		return used + "burst of " + limit
	case adminv1.CauseKind_CAUSE_KIND_DAILY_QUOTA:
		return used + "daily quota of " + limit
	case adminv1.CauseKind_CAUSE_KIND_MONTHLY_QUOTA:
		if c.GetCustomQuota() {
			limit += ", which your database sets"
		}
		return used + "monthly quota of " + limit
	case adminv1.CauseKind_CAUSE_KIND_SLOTS_FULL:
		return fmt.Sprintf("%s is using %d of its %d concurrency slots. A slot becomes free when a run ends or times out", owner, c.GetUsed(), c.GetLimit())
	case adminv1.CauseKind_CAUSE_KIND_NO_SLOTS:
		return "the tier of " + owner + " has no concurrency slots"
	case adminv1.CauseKind_CAUSE_KIND_NOT_IN_PLAN:
		return "the tier of " + owner + " doesn't include it"
	case adminv1.CauseKind_CAUSE_KIND_SUSPENDED:
		return owner + " is suspended"
	case adminv1.CauseKind_CAUSE_KIND_REVOKED:
		return owner + " is revoked"
	case adminv1.CauseKind_CAUSE_KIND_UNKNOWN_KEY:
		if f.GetLookedUp() {
			return "your application doesn't know this key"
		}
		return "the policy doesn't list this key"
	default:
		if f.StatusUnrecognized {
			return "your application returns a status for " + owner + " that Sluice doesn't know"
		}
		return "the key's lookup fails, and no node has a cached result"
	}
}

func (f *Facts) ownerName(owner adminv1.Owner) string {
	switch owner {
	case adminv1.Owner_OWNER_ORGANIZATION:
		return "organization " + cmp.Or(f.GetOrganization(), f.GetMemberOf())
	case adminv1.Owner_OWNER_UNVERIFIED_KEY:
		return "the unverified key"
	default:
		return "the key"
	}
}

// remarks returns the sentences about the paths on which the causes apply.
func (f *Facts) remarks(causes []*adminv1.Cause, gap string) (sentences []string) {
	switch {
	case f.GetCountsUnknown() && f.GetMemberOfUsage().GetExactness() != adminv1.Exactness_EXACTNESS_UNSPECIFIED && !slices.ContainsFunc(causes, denies):
		sentences = append(sentences, "The limits of "+f.ownerName(adminv1.Owner_OWNER_ORGANIZATION)+" would let a request pass now.")
	case f.Unverified && f.HasFallback && gap == "":
		sentences = append(sentences, "The key is unverified because its lookup fails. Until a lookup succeeds, it gets the default tier in a separate count.")
	}
	if f.Unverified {
		sentences = append(sentences, "A sluice gateway that has cached the key still applies the key's own plan.")
	}
	return sentences
}

// recentDenials returns a sentence for each count that denied requests, unless one denies them all now.
func (f *Facts) recentDenials(outcome adminv1.Outcome) (sentences []string) {
	if outcome == adminv1.Outcome_OUTCOME_DENIED {
		return nil
	}
	for _, d := range f.GetRecentDenials() {
		limits, pointer := "the limits of "+f.ownerName(d.GetOwner()), " To see why, pass --hash "+d.GetIdentity()[:16]+"."
		switch {
		case d.GetOwner() == adminv1.Owner_OWNER_OTHER_COUNT:
			limits = "a separate count of this key, such as an endpoint's own,"
		case d.GetOwner() == adminv1.Owner_OWNER_KEY && f.isOrganization():
			limits = "the own limits of " + keyName(d.GetName())
		default:
			pointer = ""
		}
		text := fmt.Sprintf("In the last two minutes, %s denied %s, most recently %s ago", limits, requests(d.GetCount()), brief(max(1, d.GetLastMs())))
		if d.GetMeter() != "" {
			text += ", for needing more " + d.GetMeter() + " than were left"
		}
		sentences = append(sentences, text+"."+pointer)
	}
	return sentences
}

func keyName(name string) string {
	if name == "" {
		return "one of its keys"
	}
	return `its key "` + name + `"`
}

func requests(n uint64) string {
	if n == 1 {
		return "1 request"
	}
	return fmt.Sprintf("%d requests", n)
}

// otherRequests returns the sentence about the requests that none of the causes denies. A gateway names
// the meter of its on_denial in every request, and nodes don't know which meter that is.
func otherRequests(causes []*adminv1.Cause) string {
	for _, c := range causes {
		if c.GetMeter() != "" && !c.GetShadow() && !isMissingFeature(c) {
			return "Other requests would pass now, unless on_denial uses that meter. In that case, this is a lockout, which blocks all requests."
		}
	}
	return "Other requests would pass now."
}

// unitOf returns what a window counts, which is also its name in a quota.
func unitOf(meter string) string { return cmp.Or(meter, limiter.QuotaRequests) }

func upperFirst(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// clock returns a time in UTC or at the end of a quota in a time zone, with seconds unless they are zero.
func clock(unix int64, offset int32) string {
	if unix%60 == 0 {
		return health.LocalDate(unix, offset)
	}
	return time.Unix(unix, 0).UTC().Format(time.DateTime) + " UTC"
}

// brief returns a wait in at most two units, rounded up.
func brief(ms uint64) string {
	return health.BriefAtLeast(time.Duration(ms) * time.Millisecond) //nolint:gosec // at most 49 days
}
