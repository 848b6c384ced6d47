package statusz

import (
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/admin/health"
)

// decisions are the recent decisions of this node, as the page shows them.
type decisions struct {
	Since, Ended    string // how long ago the samples begin and end; Since is "" until there are two
	Allowed, Denied chart
	Over            string   // what Tiers cover: about a minute, less after a start
	Columns         []string // outcomes that occurred, allowed first
	Tiers           []tierCount
}

// A tierCount is the number of decisions in one tier, by outcome.
type tierCount struct {
	Tier   string
	Count  []uint64 // for each of decisions.Columns
	Denied float64  // percent
}

// decisions returns the charts of the last ten minutes, and the table of the last minute by tier. Keys without a tier
// have a row only if there were any. now is the node's clock, as for Rates.Sample. It asks no other node.
func (p *page) decisions(now limiter.Instant) decisions {
	all, last := p.node.Rates.intervals(now), p.node.Rates.lastMinute(now)
	d := decisions{Allowed: drawChart(all, 0, 0), Denied: drawChart(all, 1, limiter.MaxReasons-1), Over: limiter.FormatPeriod(last.over.Round(time.Second)), Ended: health.Brief(last.ended)}
	if len(all) > 0 {
		d.Since = health.Brief(min(all[0].from, Span))
	}
	d.Allowed.Label, d.Denied.Label = "Allowed per second in the last ten minutes", "Denied per second, by reason, in the last ten minutes"
	occurred := []int{0}
	for reason := 1; reason < limiter.MaxReasons; reason++ {
		for _, t := range last.tiers {
			if t.Count[reason] > 0 {
				occurred = append(occurred, reason)
				break
			}
		}
	}
	for _, reason := range occurred {
		d.Columns = append(d.Columns, reasonWords(reason))
	}
	for _, t := range last.tiers {
		row := tierCount{Tier: t.Tier}
		var sum uint64
		for _, n := range t.Count {
			sum += n
		}
		for _, reason := range occurred {
			row.Count = append(row.Count, t.Count[reason])
		}
		if sum == 0 && t.Tier == "" {
			continue // no call had a key without a tier
		}
		if sum > 0 {
			row.Denied = 100 * float64(sum-t.Count[0]) / float64(sum)
		}
		d.Tiers = append(d.Tiers, row)
	}
	return d
}
