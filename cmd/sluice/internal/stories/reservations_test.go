package stories

import (
	"context"
	"fmt"

	"github.com/overten/sluice/customer/policy"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// reserve has a worker reserve requests of the customer's plan, without using any way in.
type reserve struct {
	run  string // names the reservation for finish
	cost uint32
}

func (s reserve) play(w *world) {
	w.each(func(c *customer) error {
		run := func(key, tier string) *sluicev1.AcquireRequest {
			return &sluicev1.AcquireRequest{
				Key: key, Tier: tier, RunId: s.run, TtlMs: leaseTTLMillis, WithoutSlot: true, RequestCost: &s.cost,
			}
		}
		runs := []*sluicev1.AcquireRequest{run(c.keys[first], "")}
		if id := c.namedOrganization(); id != "" {
			runs = append(runs, run(id, policy.OrganizationTier))
		}
		got, err := program{w, w.worker}.acquireRuns(context.Background(), runs)
		if err == nil && got.lease == "" {
			return fmt.Errorf("the reservation got %v", got.visible)
		}
		c.leases[s.run] = got.lease
		return err
	})
}

// deniedBriefly is denied with the random Retry-After for reservations that are in the way. That is 10
// to 20 s, and up to a second less in a cached denial.
type deniedBriefly denied

func (d deniedBriefly) check(c *customer, k kind, got visible) error {
	d.retryAfter = min(max(got.retryAfter, 9), 20)
	return denied(d).check(c, k, got)
}
