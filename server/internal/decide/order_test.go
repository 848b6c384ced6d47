package decide

import (
	"testing"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

// renewingCluster gets its permit just after the first check.
type renewingCluster struct {
	cluster.Alone
	permitted bool
}

func (r *renewingCluster) Check(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) limiter.Decision {
	if !r.permitted {
		r.permitted = true
		return limiter.Decision{}
	}
	return r.Alone.Check(k, tier, cost, now)
}

func TestChecksOfAKeyStayInOrderIfAPermitArrivesBetweenThem(t *testing.T) {
	var now limiter.Instant
	s := newService(t, &now, func(c *Config) {
		c.Cluster = &renewingCluster{Table: c.Table, Clock: func() limiter.Instant { return now }}
	})
	c := s.Begin(t.Context(), metrics.CheckBatch, "")
	results := make([]Result, 2)
	if err := c.Each([]Item{{Key: "a"}, {Key: "a"}}, results); err != nil {
		t.Fatal(err)
	}
	if !results[0].Allowed || results[1].Reason != limiter.ReasonRateLimited {
		t.Errorf("with a limit of 1, the results are %+v and %+v", results[0].Decision, results[1].Decision)
	}
}
