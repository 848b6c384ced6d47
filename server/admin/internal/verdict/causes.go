package verdict

import (
	"net/http"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// A meter is nearly empty if at most one part in lowShare of a window is left.
const lowShare = 10

// A count is one set of limits that a request must fit.
type count struct {
	*adminv1.InspectResponse
	owner adminv1.Owner
}

// counts returns the counts that decide a request now, as far as they are known.
func (f *Facts) counts() []count {
	all := []count{{f.InspectResponse, adminv1.Owner_OWNER_KEY}, {f.GetMemberOfUsage(), adminv1.Owner_OWNER_ORGANIZATION}}
	switch {
	case f.Unverified:
		all = []count{{f.GetUnverifiedUsage(), adminv1.Owner_OWNER_UNVERIFIED_KEY}}
	case f.isOrganization() || f.GetOrganizationOnly():
		all[0].owner = adminv1.Owner_OWNER_ORGANIZATION
	}
	return slices.DeleteFunc(all, func(c count) bool { return c.GetTier() == "" || c.GetCountsUnknown() })
}

// causes returns Verdict.causes.
func (f *Facts) causes() (causes []*adminv1.Cause) {
	for _, c := range f.counts() {
		for _, cause := range f.limitsInTheWay(c) {
			cause.Owner, cause.Shadow = c.owner, c.GetShadow()
			if c.owner == adminv1.Owner_OWNER_UNVERIFIED_KEY {
				hideLongWait(cause)
			}
			causes = append(causes, cause)
		}
	}
	slices.SortStableFunc(causes, compareCauses)
	if status := f.statusCause(); status != nil {
		causes = slices.Insert(slices.DeleteFunc(causes, func(c *adminv1.Cause) bool { return !denies(c) }), 0, status)
	}
	return causes
}

// statusCause returns the cause that denies requests before any limit is checked, or nil.
func (f *Facts) statusCause() *adminv1.Cause {
	c := &adminv1.Cause{Owner: adminv1.Owner_OWNER_KEY, HttpStatus: http.StatusUnauthorized}
	if f.isOrganization() || f.StatusIsOrganizations {
		c.Owner = adminv1.Owner_OWNER_ORGANIZATION
	}
	switch status := f.GetStatus(); {
	case status == adminv1.KeyStatus_KEY_STATUS_SUSPENDED:
		c.Kind, c.HttpStatus = adminv1.CauseKind_CAUSE_KIND_SUSPENDED, http.StatusForbidden
	case status == adminv1.KeyStatus_KEY_STATUS_REVOKED:
		c.Kind = adminv1.CauseKind_CAUSE_KIND_REVOKED
	case status == adminv1.KeyStatus_KEY_STATUS_UNKNOWN:
		c.Kind = adminv1.CauseKind_CAUSE_KIND_UNKNOWN_KEY
	case f.StatusUnrecognized, f.Unverified && !f.HasFallback:
		c.Kind, c.HttpStatus = adminv1.CauseKind_CAUSE_KIND_LOOKUP_FAILS, http.StatusServiceUnavailable
	default:
		return nil
	}
	return c
}

// limitsInTheWay returns the limits of c that are reached, the meters that are nearly empty, and what its
// tier doesn't include.
func (f *Facts) limitsInTheWay(c count) (causes []*adminv1.Cause) {
	for _, w := range c.GetWindows() {
		if w.GetRemaining() == 0 {
			causes = append(causes, f.windowCause(c, "", w))
		}
	}
	for _, m := range c.GetMeters() {
		for _, w := range m.GetWindows() {
			if w.GetRemaining() <= w.GetLimit()/lowShare {
				causes = append(causes, f.windowCause(c, m.GetName(), w))
			}
		}
	}
	var runs uint64
	for _, l := range c.GetLeases() {
		if !l.GetWithoutSlot() {
			runs++
		}
	}
	switch slots := c.GetConcurrent(); {
	case c.GetUnlimitedRuns():
	case slots > 0 && runs >= uint64(slots):
		causes = append(causes, &adminv1.Cause{Kind: adminv1.CauseKind_CAUSE_KIND_SLOTS_FULL, HttpStatus: http.StatusTooManyRequests, Limit: slots, Used: runs})
	case slots == 0 && len(causes) == 0 && f.deniedRecently(c.owner): // without a denial, the customer may never start runs
		causes = append(causes, &adminv1.Cause{Kind: adminv1.CauseKind_CAUSE_KIND_NO_SLOTS, HttpStatus: http.StatusForbidden})
	}
	for _, meter := range c.GetExcludedMeters() {
		causes = append(causes, &adminv1.Cause{Kind: adminv1.CauseKind_CAUSE_KIND_NOT_IN_PLAN, HttpStatus: http.StatusForbidden, Meter: meter})
	}
	return causes
}

func (f *Facts) windowCause(c count, meter string, w *adminv1.Window) *adminv1.Cause {
	cause := &adminv1.Cause{
		Kind: adminv1.CauseKind_CAUSE_KIND_WINDOW, HttpStatus: http.StatusTooManyRequests, Meter: meter,
		Limit: w.GetLimit(), Used: w.GetUsed(), Remaining: w.GetRemaining(), PerMs: w.GetPerMs(),
	}
	switch health.Period(w.GetPerMs(), w.GetCalendar()) {
	case limiter.CalendarDay:
		cause.Kind = adminv1.CauseKind_CAUSE_KIND_DAILY_QUOTA
	case limiter.CalendarMonth:
		cause.Kind, cause.CustomQuota = adminv1.CauseKind_CAUSE_KIND_MONTHLY_QUOTA, c.GetQuota()[unitOf(meter)] == w.GetLimit()
	}
	until := f.Now.Add(time.Duration(min(w.GetResetAfterMs(), w.GetPerMs())) * time.Millisecond) // rounding may exceed the window
	switch kind := health.KindOf(w); {
	case w.GetCalendar() != "":
		until, cause.UntilOffset = time.Unix(w.GetEndsUnix(), 0), w.GetEndsOffset()
	case kind.Fixed:
		cause.Kind, until, cause.UntilOffset = adminv1.CauseKind_CAUSE_KIND_FIXED_WINDOW, f.periodEnd(w), w.GetEndsOffset()
	case kind.IsBucket(): // one that is overdrawn takes longer than its period
		cause.Kind, until = adminv1.CauseKind_CAUSE_KIND_TOKEN_BUCKET, f.Now.Add(time.Duration(w.GetResetAfterMs())*time.Millisecond)
	}
	if wait := until.Sub(f.Now); wait > 0 {
		cause.WaitMs, cause.UntilUnix = uint64((wait+time.Millisecond-1)/time.Millisecond), until.Add(time.Second-1).Unix()
	}
	return cause
}

// periodEnd returns when the period of a fixed window ends. The holder has measured the wait a moment ago,
// so it is rounded to the largest step that divides both the period and the offset of every time zone.
func (f *Facts) periodEnd(w *adminv1.Window) time.Time {
	step := 15 * time.Minute
	for rest := health.Period(w.GetPerMs(), ""); rest > 0; {
		step, rest = rest, step%rest
	}
	return f.Now.Add(time.Duration(w.GetResetAfterMs()) * time.Millisecond).Round(step)
}

// hideLongWait mirrors the nodes, which give an unverified key 503 in place of a long or final denial.
func hideLongWait(c *adminv1.Cause) {
	isRateLimit := slices.Contains([]adminv1.CauseKind{
		adminv1.CauseKind_CAUSE_KIND_WINDOW, adminv1.CauseKind_CAUSE_KIND_TOKEN_BUCKET, adminv1.CauseKind_CAUSE_KIND_FIXED_WINDOW,
	}, c.GetKind())
	short := isRateLimit && c.GetWaitMs() <= uint64(keyname.MaxUnverifiedWait.Milliseconds())
	if !short && c.GetKind() != adminv1.CauseKind_CAUSE_KIND_SLOTS_FULL {
		c.HttpStatus = http.StatusServiceUnavailable
	}
}

func (f *Facts) deniedRecently(owner adminv1.Owner) bool {
	return slices.ContainsFunc(f.GetRecentDenials(), func(d *adminv1.RecentDenials) bool { return d.GetOwner() == owner && d.GetMeter() == "" })
}
