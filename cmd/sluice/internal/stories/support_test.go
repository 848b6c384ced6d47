package stories

import (
	"context"
	"fmt"
	"time"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// This file has the steps of the company's own staff and dashboard. They call the workers' node, whose
// cache has no key that a proxy has sent.

// dashboard reads an organization's usage over HTTP and gRPC. It sends a wrong plan, over which the
// policy and the caches must win. Customers without an organization skip this step.
type dashboard struct {
	used, limits used
	reset        time.Time
}

func (s dashboard) play(w *world) {
	conn := w.DialGRPC(w.workersNode())
	w.each(func(c *customer) error {
		if c.shape == alone {
			return nil
		}
		req := &sluicev1.UsageRequest{Organizations: []*sluicev1.Organization{{Id: c.organization, Tier: "tight", RenewsOn: 9}}}
		overJSON := new(sluicev1.UsageResponse)
		if err := w.worker(context.Background(), "Usage", req, overJSON); err != nil {
			return err
		}
		overGRPC, err := sluicev1.NewUsageServiceClient(conn).Usage(context.Background(), req)
		if err != nil {
			return err
		}
		for _, resp := range []*sluicev1.UsageResponse{overJSON, overGRPC} {
			if err := s.check(resp.GetResults()[0]); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s dashboard) check(result *sluicev1.UsageResult) error {
	u := result.GetUsage()
	if len(u.GetWindows()) != 1 || len(u.GetMeters()[meter].GetWindows()) != 1 {
		return fmt.Errorf("the dashboard has %v %v", u, result.GetError())
	}
	requests, tokens := u.GetWindows()[0], u.GetMeters()[meter].GetWindows()[0]
	got := dashboard{
		used:   used{int(requests.GetUsed()), int(tokens.GetUsed()), int(u.GetRunsInUse())},
		limits: used{int(requests.GetLimit()), int(tokens.GetLimit()), int(u.GetRunsLimit())},
		reset:  time.Unix(requests.GetResetUnix(), 0).UTC(),
	}
	if got != s {
		return fmt.Errorf("the dashboard has %+v\n             want %+v", got, s)
	}
	return nil
}

// setUsage sets the month's counts of the customer's plan through the admin API.
type setUsage struct{ requests, tokens uint32 }

func (s setUsage) play(w *world) {
	admin := adminv1.NewUsageAdminServiceClient(w.Dial(w.workersNode().AdminAddr()))
	w.each(func(c *customer) error {
		req := new(adminv1.SetUsageRequest)
		for name, units := range map[string]uint32{"requests": s.requests, meter: s.tokens} {
			count := &adminv1.UsageCount{Organization: c.organization, Tier: c.plan, RenewsOn: 1, Meter: name, Used: &units}
			if c.shape == alone {
				count.Key = c.keys[first]
			}
			req.Counts = append(req.Counts, count)
		}
		resp, err := admin.SetUsage(context.Background(), req)
		for _, result := range resp.GetResults() {
			if result.GetError() != nil {
				return fmt.Errorf("SetUsage returned %v", result.GetError())
			}
		}
		return err
	})
}
