package clienttest_test

import (
	"errors"
	"strconv"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
)

func TestUsageReportsWhatWasCounted(t *testing.T) {
	l := clienttest.New(t)
	c := l.Client(client.WithPolicy(client.FailOpen))
	l.Limit("org_17", 1000)
	l.LimitMeter("org_17", "tokens", 50)
	check := client.CheckRequest{Key: "key", Organization: "org_17", Cost: client.Cost(800), Meters: client.MetersOf(map[string]uint32{"tokens": 50})}
	if _, err := c.Check(t.Context(), check); err != nil {
		t.Fatal(err)
	}
	results, err := c.Usage(t.Context(), client.Organization{ID: "org_17"}, client.Organization{ID: "quiet"})
	if err != nil {
		t.Fatal(err)
	}
	if month, _ := results[0].Usage.Month("requests"); month.Used != 800 || *month.Limit != 1000 || month.ResetAt.Day() != 1 {
		t.Errorf("requests: %+v", month)
	}
	if month, _ := results[0].Usage.Month("tokens"); month.Used != 50 || *month.Remaining != 0 {
		t.Errorf("tokens: %+v", month)
	}
	if month, ok := results[1].Usage.Month("requests"); !ok || month.Used != 0 || month.Limit != nil {
		t.Errorf("an unknown organization: %+v", month)
	}
	l.SetDown(true)
	if _, err := c.Usage(t.Context(), client.Organization{ID: "org_17"}); !errors.Is(err, client.ErrUndecided) {
		t.Errorf("in an outage: %v", err)
	}
}

func TestUsageOfARealNode(t *testing.T) {
	c := startNode(t)
	run := client.AcquireRequest{Key: "org_17", Tier: "@organization", RequestCost: client.Cost(7), Meters: client.MetersOf(map[string]uint32{"tokens": 2000})}
	if g, err := c.Acquire(t.Context(), run); err != nil || !g.Granted {
		t.Fatal(g, err)
	}
	var list []client.Organization
	for i := range 1000 {
		list = append(list, client.Organization{ID: strconv.Itoa(i)})
	}
	results, err := c.Usage(t.Context(), append(list,
		client.Organization{ID: "org_17"},
		client.Organization{ID: "described", Tier: "monthly", RenewsOn: 7, Quota: map[string]int64{"requests": 5000}},
		client.Organization{ID: "wrong", Tier: "gold"})...)
	if err != nil {
		t.Fatal(err)
	}
	unknown, listed, described := results[0].Usage, results[1000].Usage, results[1001].Usage
	if month, ok := unknown.Month("requests"); !ok || month.Used != 0 || month.Limit != nil || unknown.RunsLimit != nil {
		t.Errorf("unknown: %+v", unknown)
	}
	tokens, _ := listed.Month("tokens")
	if month, _ := listed.Month("requests"); month.Used != 7 || *month.Remaining != 993 || month.ResetAt.Day() != 17 ||
		tokens.Used != 2000 || listed.RunsInUse != 1 || listed.Source != client.PlanFromPolicy {
		t.Errorf("listed: %+v", listed)
	}
	if month, ok := described.Month("requests"); !ok || *month.Limit != 5000 || month.ResetAt.Day() != 7 || described.Source != client.PlanFromRequest {
		t.Errorf("described: %+v", described)
	}
	if e, _ := errors.AsType[*client.Error](results[1002].Err); e == nil || e.Field != "/organizations/1002" {
		t.Errorf("wrong: %v", results[1002].Err)
	}
}
