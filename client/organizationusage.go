package client

import (
	"strconv"
	"time"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// OrganizationUsage is what an organization has used, and what its plan allows.
type OrganizationUsage struct {
	// Tier is the name of the tier, or the custom limits. If it is empty, no tier is known. The
	// windows are then the kinds of calendar windows that the policy has, without limits.
	Tier string
	// Source says where the tier and the billing day come from.
	Source PlanSource
	// RenewsOn is the billing day, from 1 to 31. It is 0 if it is not known, or there is no monthly window.
	RenewsOn int
	// Status is "active", "suspended" or "revoked". It is empty if it is not known.
	Status string
	// Name is the organization's name for people, if one is known.
	Name string
	// Windows are the windows that count requests, in the tier's order.
	Windows []WindowUsage
	// Meters has the windows of each of the tier's meters, by the meter's name.
	Meters map[string][]WindowUsage
	// RunsInUse is how many runs are in progress.
	RunsInUse uint32
	// RunsLimit is how many concurrent runs the tier allows. It is nil if no tier is known.
	RunsLimit *uint32
	// Exactness says whether counts may be missing. It is never Undecided.
	Exactness Exactness
	// Shadow says that the tier is a dry run, whose limits deny nothing.
	Shadow bool
}

// Month returns the monthly window of "requests" ([contract.Requests]) or of the meter with this
// name. It returns false if there is no such window.
func (u *OrganizationUsage) Month(name string) (WindowUsage, bool) {
	if u == nil {
		return WindowUsage{}, false
	}
	windows := u.Meters[name]
	if name == contract.Requests {
		windows = u.Windows
	}
	for _, w := range windows {
		if w.Calendar == CalendarMonth {
			return w, true
		}
	}
	return WindowUsage{}, false
}

// WindowUsage is the usage of one window.
type WindowUsage struct {
	// Calendar is Sliding, CalendarDay or CalendarMonth.
	Calendar Calendar
	// Per is the length of the window. It is 31 days for a CalendarMonth, however long the month is.
	Per time.Duration
	// Limit is how many units the window allows. It is nil if no tier is known.
	Limit *uint32
	// Used includes the units that runs in progress have reserved. It can be above Limit.
	Used uint32
	// Remaining is how many more units the window would allow now. It is nil if no tier is known.
	Remaining *uint32
	// ResetAt is when the period of a calendar window or a fixed window ends, with the offset of the
	// tier's time zone. For other windows it is when Remaining next grows, or zero if nothing is used.
	// It is also zero if that time is not known, because the tier isn't.
	ResetAt time.Time `json:",omitzero"`
	// Refill is zero unless the window is a token bucket. Limit is then the burst, and Per is how long
	// it takes to fill.
	Refill Rate `json:",omitzero"`
	// Fixed says that the window's periods are fixed to the clock.
	Fixed bool `json:",omitzero"`
}

// A PlanSource says which description of an organization a node used. The policy takes precedence
// over the lookup cache, and both take precedence over the request.
type PlanSource int32

// The sources of a plan. Their numbers are those of the API.
const (
	NoPlan          PlanSource = iota // no tier is known
	PlanFromPolicy                    // the policy lists the organization
	PlanFromLookup                    // a node has looked up one of the organization's keys
	PlanFromRequest                   // the Organization that the caller passed
)

// String returns none, policy, lookup or request, and source_N for any other number N.
func (s PlanSource) String() string {
	switch s {
	case NoPlan:
		return "none"
	case PlanFromPolicy:
		return "policy"
	case PlanFromLookup:
		return "lookup"
	case PlanFromRequest:
		return "request"
	}
	return "source_" + strconv.Itoa(int(s))
}

func readOrganizationUsage(u *sluicev1.OrganizationUsage) *OrganizationUsage {
	out := &OrganizationUsage{
		Tier:      u.GetTier(),
		Source:    PlanSource(u.GetSource()),
		RenewsOn:  int(u.GetRenewsOn()),
		Status:    u.GetStatus(),
		Name:      u.GetName(),
		Windows:   readWindowUsages(u.GetWindows()),
		RunsInUse: u.GetRunsInUse(),
		RunsLimit: u.RunsLimit,
		Exactness: Exactness(u.GetExactness()),
		Shadow:    u.GetShadow(),
	}
	if len(u.GetMeters()) > 0 {
		out.Meters = make(map[string][]WindowUsage, len(u.GetMeters()))
		for name, meter := range u.GetMeters() {
			out.Meters[name] = readWindowUsages(meter.GetWindows())
		}
	}
	return out
}

func readWindowUsages(windows []*sluicev1.WindowUsage) (out []WindowUsage) {
	for _, w := range windows {
		out = append(out, WindowUsage{
			Calendar:  Calendar(w.GetCalendar()),
			Per:       millis(w.GetPerMs()),
			Limit:     w.Limit,
			Used:      w.GetUsed(),
			Remaining: w.Remaining,
			ResetAt:   newPeriodEnd(w.GetResetUnix(), w.ResetUnix != nil, w.ResetOffset).time(),
			Refill:    readRate(w.GetRefill()),
			Fixed:     w.GetFixed(),
		})
	}
	return out
}
