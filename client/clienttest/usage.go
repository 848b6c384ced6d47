package clienttest

import (
	"cmp"
	"time"

	"github.com/overten/sluice/client"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// report returns what the test has set and what was counted for an organization, as monthly windows.
func (l *Limiter) report(organization *sluicev1.Organization) *sluicev1.UsageResult {
	id := organization.GetId()
	var r rules
	l.mu.Lock()
	if set := l.keys[id]; set != nil {
		r = *set
	}
	l.mu.Unlock()
	usage := &sluicev1.OrganizationUsage{
		Tier:      cmp.Or(organization.GetTier(), organization.GetLimits()),
		RenewsOn:  1,
		Status:    statusOf(r.reason, organization),
		Name:      organization.GetName(),
		Windows:   month(r.counted, r.units),
		Meters:    map[string]*sluicev1.MeterUsage{},
		RunsInUse: uint32(len(l.fake.HeldBy(id))),
		RunsLimit: r.runs,
		Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
	}
	if usage.GetTier() != "" {
		usage.Source = sluicev1.PlanSource_PLAN_SOURCE_REQUEST
	}
	for name, count := range l.fake.MetersOf(id) {
		var limit *uint32
		if count.Limit > 0 {
			limit = &count.Limit
		}
		usage.Meters[name] = &sluicev1.MeterUsage{Windows: month(count.Used, limit)}
	}
	return &sluicev1.UsageResult{Id: id, Result: &sluicev1.UsageResult_Usage{Usage: usage}}
}

func statusOf(reason client.Reason, organization *sluicev1.Organization) string {
	switch reason {
	case client.KeySuspended:
		return "suspended"
	case client.KeyRevoked:
		return "revoked"
	}
	return cmp.Or(organization.GetStatus(), "active")
}

// month returns one monthly window that renews on the 1st. limit may be nil.
func month(used uint32, limit *uint32) []*sluicev1.WindowUsage {
	now := time.Now().UTC()
	window := &sluicev1.WindowUsage{
		Calendar:  sluicev1.Calendar_CALENDAR_MONTH,
		PerMs:     millis(31 * 24 * time.Hour),
		Limit:     limit,
		Used:      used,
		ResetUnix: new(time.Date(now.Year(), now.Month()+1, 1, 0, 0, 0, 0, time.UTC).Unix()),
	}
	if limit != nil {
		window.Remaining = new(*limit - min(used, *limit))
	}
	return []*sluicev1.WindowUsage{window}
}
