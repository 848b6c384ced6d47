package check_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

var (
	reserveCall = regexp.MustCompile(`^reserve (\d+) as (\w+)$`)
	settleCall  = regexp.MustCompile(`^settle (\w+) with (\d+)$`)
)

// TestSettledCosts makes the calls of the timeline of reservations and compares the answers.
func TestSettledCosts(t *testing.T) {
	rows := 0
	for _, tl := range allTimelines(t) {
		if !tl.has("call") || tl.has("in use") {
			continue
		}
		r := &runs{t: t, table: newTable(t), tier: tl.tier(t, nil), leases: map[string]limiter.LeaseRef{}}
		for _, row := range tl.rows {
			rows++
			r.now = start.Add(duration(t, tl.cell(row, "time")))
			if got, want := r.reservation(tl.cell(row, "call")), tl.cell(row, "result"); got != want {
				t.Errorf("%v: got %s", row, got)
			}
			d := r.table.Check(limiter.Key{}, r.tier, 0, r.now)
			if want := number(t, tl.cell(row, "remaining")); d.Remaining != want {
				t.Errorf("%v: %d remain", row, d.Remaining)
			}
		}
	}
	if rows < 8 {
		t.Errorf("only %d rows were found", rows)
	}
}

// reservation makes a call about a reservation and returns the answer in the words of the page.
func (r *runs) reservation(text string) string {
	r.t.Helper()
	if m := reserveCall.FindStringSubmatch(text); m != nil {
		return r.reserve(limiter.Cost(number(r.t, m[1])), m[2])
	}
	if m := settleCall.FindStringSubmatch(text); m != nil {
		cost := limiter.Cost(number(r.t, m[2]))
		return r.settle(m[1], &cost)
	}
	if m := releaseCall.FindStringSubmatch(text); m != nil {
		return r.settle(m[1], nil)
	}
	r.t.Fatalf("no such call: %q", text)
	return ""
}

func (r *runs) reserve(cost limiter.Cost, name string) string {
	r.t.Helper()
	a := &limiter.Acquisition{
		Tier: r.tier, Run: hasher.Run(name), RunID: name, TTL: 2 * time.Minute, Nonce: uint64(len(r.leases) + 1), Cost: &cost, NoSlot: true,
	}
	g, err := r.table.Acquire(a, r.now)
	if err != nil {
		r.t.Fatal(err)
	}
	if !g.Granted {
		return "denied, " + seconds(g.Decision.RetryAfter)
	}
	r.leases[name] = limiter.LeaseRef{Run: a.Run, Nonce: g.Nonce, NoSlot: true}
	return "reserved"
}

func (r *runs) settle(name string, cost *limiter.Cost) string {
	r.t.Helper()
	released, settled, err := r.table.SettleMeters(r.leases[name], cost, nil, r.now)
	switch {
	case err != nil:
		r.t.Fatal(err)
	case settled:
		return "settled"
	case released:
		return "released"
	}
	return "nothing"
}

// TestKeysTogether makes the requests of the timeline of several keys and compares the decisions.
func TestKeysTogether(t *testing.T) {
	names := []string{"a", "b", "all"}
	rows := 0
	for _, tl := range allTimelines(t) {
		if !tl.has("keys") {
			continue
		}
		table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: len(names)})
		if err != nil {
			t.Fatal(err)
		}
		check := func(name string, cost uint32) limiter.KeyCheck {
			tier, ok := tl.policy.Tier(name)
			if !ok {
				tier, _ = tl.policy.Tier("key")
			}
			return limiter.KeyCheck{Key: hasher.Key(name), Tier: tier, Cost: limiter.Cost(cost)}
		}
		for _, row := range tl.rows {
			rows++
			now := start.Add(duration(t, tl.cell(row, "time")))
			var checks []limiter.KeyCheck
			for name := range strings.SplitSeq(tl.cell(row, "keys"), ", ") {
				checks = append(checks, check(name, number(t, tl.cell(row, "cost"))))
			}
			decisions, allowed := table.CheckAll(checks, now)
			got := "yes -"
			if !allowed {
				var wait time.Duration
				for _, d := range decisions {
					wait = max(wait, d.RetryAfter)
				}
				got = "no " + seconds(wait)
			}
			want := tl.cell(row, "allowed") + " " + tl.cell(row, "retry after")
			for _, name := range names {
				got += fmt.Sprint(" ", table.Check(hasher.Key(name), check(name, 0).Tier, 0, now).Remaining)
				want += " " + tl.cell(row, "left for "+name)
			}
			if got != want {
				t.Errorf("%v: got %s", row, got)
			}
		}
	}
	if rows < 5 {
		t.Errorf("only %d rows were found", rows)
	}
}
