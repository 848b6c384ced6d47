package api

import (
	"encoding/json"
	"time"

	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
)

// Usage returns the usage of each organization. The caller begins c with metrics.Usage, and ends it.
func Usage(c *decide.Call, req *sluicev1.UsageRequest) (*sluicev1.UsageResponse, error) {
	organizations := make([][]byte, len(req.GetOrganizations()))
	for i, o := range req.GetOrganizations() {
		// The generated struct has the field names of a lookup's JSON, so one decoder validates both.
		organizations[i], _ = json.Marshal(o) // it has only strings and integers
	}
	return UsageOfJSON(c, organizations)
}

// UsageOfJSON is Usage for organizations that are JSON objects, in any form that a key lookup accepts.
func UsageOfJSON(c *decide.Call, organizations [][]byte) (*sluicev1.UsageResponse, error) {
	all, err := c.Usage(organizations)
	if err != nil {
		return nil, err
	}
	resp := &sluicev1.UsageResponse{Results: make([]*sluicev1.UsageResult, len(all))}
	for i := range all {
		u, result := &all[i], &sluicev1.UsageResult{Id: all[i].ID}
		if resp.Results[i] = result; u.Err != nil {
			result.Result = &sluicev1.UsageResult_Error{Error: status.Convert(u.Err).Proto()}
		} else {
			result.Result = &sluicev1.UsageResult_Usage{Usage: organizationUsage(u)}
		}
	}
	return resp, nil
}

func organizationUsage(u *decide.OrganizationUsage) *sluicev1.OrganizationUsage {
	m := &sluicev1.OrganizationUsage{
		Source: u.Source, RenewsOn: uint32(u.RenewsOn), Name: u.Name, RunsInUse: u.Runs, Exactness: sluicev1.Exactness(u.Exactness),
	}
	if u.Status != policy.Unknown && u.Status != policy.Unrecognized {
		m.Status = u.Status.String()
	}
	if u.Tier == nil {
		return m
	}
	if u.Source != sluicev1.PlanSource_PLAN_SOURCE_UNSPECIFIED {
		if m.Tier, m.Shadow = u.Tier.Name(), u.Tier.Shadow(); !u.Tier.UnlimitedRuns() {
			m.RunsLimit = new(u.Tier.Concurrent())
		}
		if u.RenewsOn == 0 && u.Tier.HasMonthlyWindows() { // the caller named no day, and no month is stored
			m.RenewsOn = 1
		}
	}
	m.Windows, m.Meters = windowUsages(u.Windows, m, u), make(map[string]*sluicev1.MeterUsage)
	for i, meter := range u.Tier.Meters() {
		if windows := windowUsages(u.Meters[i], m, u); len(windows) > 0 {
			m.Meters[meter.MeterName()] = &sluicev1.MeterUsage{Windows: windows}
		}
	}
	return m
}

// windowUsages returns the messages for windows of u. of is the message for u so far.
func windowUsages(states []limiter.WindowState, of *sluicev1.OrganizationUsage, u *decide.OrganizationUsage) (all []*sluicev1.WindowUsage) {
	for _, w := range limiter.ShownStates(states) {
		m := &sluicev1.WindowUsage{Calendar: Calendar(w.Per), PerMs: Millis(w.Per), Used: w.Used, Refill: refill(w.Kind), Fixed: fixed(w.Kind)}
		if of.GetTier() != "" {
			m.Limit, m.Remaining = new(w.Limit), new(w.Remaining)
		}
		switch {
		case u.ZoneUnknown:
		case w.Per == limiter.CalendarDay, w.Per == limiter.CalendarMonth && of.GetRenewsOn() > 0, w.Kind.Fixed && !w.EndAt.IsZero():
			m.ResetUnix, m.ResetOffset = new(w.EndTime().Unix()), offset(w.EndAt)
		case w.Reset > 0:
			m.ResetUnix = new(u.ReadAt.Add(w.Reset + time.Second - 1).Unix())
		}
		all = append(all, m)
	}
	return all
}
