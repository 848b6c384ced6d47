package check_test

import (
	"fmt"
	"testing"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// TestMeters makes the requests of the timeline of meters and compares the decisions.
func TestMeters(t *testing.T) {
	rows := 0
	for _, tl := range allTimelines(t) {
		if !tl.has("costs") {
			continue
		}
		table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 2})
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range tl.rows {
			rows++
			cost, units, err := contract.ParseCost(tl.cell(row, "costs"))
			if err != nil {
				t.Fatalf("%v: %v", row, err)
			}
			meters := limiter.Meters{{Name: "tokens", Cost: limiter.Cost(units["tokens"])}}
			d := table.CheckMeters(limiter.KeyCheck{Tier: tl.tier(t, row), Cost: limiter.Cost(cost)}, meters, start.Add(duration(t, tl.cell(row, "time"))))
			got := "yes"
			if m := meters.Denier(&d.Decision); m != nil {
				got = "no: " + m.Name + ", " + seconds(d.RetryAfter)
			} else if !d.Allowed {
				got = "no: " + contract.Requests + ", " + seconds(d.RetryAfter)
			}
			got += fmt.Sprint(" ", d.Remaining, " ", meters[0].Remaining)
			if got != tl.cell(row, "allowed")+" "+tl.cell(row, "requests left")+" "+tl.cell(row, "tokens left") {
				t.Errorf("%v: got %s", row, got)
			}
		}
	}
	if rows < 5 {
		t.Errorf("only %d rows were found", rows)
	}
}
