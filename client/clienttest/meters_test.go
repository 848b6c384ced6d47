package clienttest_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
)

func tokens(n uint32) client.Meters { return client.Meter("tokens", n) }

// describeMeters returns what describe leaves out.
func describeMeters(d client.Decision) string {
	text := fmt.Sprintf(" by=%q windows=%d", d.DeniedBy, len(d.Windows))
	for _, name := range slices.Sorted(maps.Keys(d.Meters)) {
		m := d.Meters[name]
		text += fmt.Sprintf(" [%s %v %d/%d reset=%v wait=%v reserved=%d windows=%d]", name, m.Reason, m.Remaining, m.Limit,
			m.Reset.Round(time.Minute), m.RetryAfter.Round(time.Minute), m.Reserved, len(m.Windows))
	}
	return text
}

func TestMetersAreThoseOfANode(t *testing.T) {
	search := client.Meter("search", 1)
	ask := func(c *client.Client) (all []string) {
		check := func(key, tier string, cost uint32, m client.Meters) {
			d, err := c.Check(t.Context(), client.CheckRequest{Key: key, Tier: tier, Cost: &cost, Meters: m})
			all = append(all, describe(d, err)+describeMeters(d))
		}
		start := func(key, id string, m client.Meters) *client.Lease {
			g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: key, Tier: "metered", RunID: id, Meters: m})
			all = append(all, describeRun(g, err)+describeMeters(g.Decision))
			return g.Lease
		}
		check("unlimited", "free", 1, tokens(5000))
		check("suspended", "", 1, tokens(1))
		check("k", "metered", 1, tokens(100).And(search))
		check("k", "metered", 1, tokens(901).And(search))
		check("k", "metered", 1, tokens(1001))
		first := start("k", "a", tokens(600))
		start("k", "a", tokens(600))
		start("k", "b", tokens(600))
		second := start("k", "c", search)
		start("k", "d", tokens(1))
		start("suspended", "a", tokens(1))
		err := errors.Join(first.SettleMeters(t.Context(), nil, tokens(50)), second.SettleMeters(t.Context(), client.Cost(9), tokens(10)))
		all = append(all, fmt.Sprint(err))
		check("k", "metered", 1, tokens(1))
		check("k", "metered", 0, tokens(1))
		check("k", "metered", 0, client.Meter("search", 0))
		return all
	}
	l := clienttest.New(t)
	l.Limit("k", 10)
	l.LimitRuns("k", 2)
	l.LimitMeter("k", "tokens", 1000)
	l.LimitMeter("k", "search", 2)
	l.Refuse("suspended", client.KeySuspended)
	got := ask(l.Client())
	for i, want := range ask(startNode(t)) {
		if got[i] != want {
			t.Errorf("answer %d is\n%s\nwhere a node answers\n%s", i, got[i], want)
		}
	}
	if used, first := l.MeterUsed("k", "tokens"), l.Requests()[0]; used != 161 || first.Meters != tokens(5000) {
		t.Errorf("%d tokens are used, and the first request is %+v", used, first)
	}
	l.Allow("k")
	if d, err := l.Client().Check(t.Context(), client.CheckRequest{Key: "k", Meters: tokens(5000)}); err != nil || !d.Allowed {
		t.Errorf("after Allow: %+v, %v", d, err)
	}
}

func TestUnknownMeterBeforeANode(t *testing.T) {
	c, req := startNode(t), client.RunRequest{Key: "k", Tier: "metered", Meters: tokens(100)}
	for range 3 { // the key has 2 slots
		g, err := c.Start(t.Context(), req)
		if err != nil || !g.Granted {
			t.Fatalf("%+v, %v", g, err)
		}
		if err := g.Lease.SettleMeters(t.Context(), nil, client.Meter("images", 1)); !errors.Is(err, client.ErrNotSettled) || !strings.Contains(err.Error(), "images") {
			t.Errorf("settling: %v", err)
		}
	}
	req.Meters = client.Meter("images", 1)
	if g, err := c.Start(t.Context(), req); g.Granted || err == nil || errors.Is(err, client.ErrUndecided) {
		t.Errorf("reserving: %+v, %v", g, err)
	}
}

func TestLimitsWithMetersBeforeANode(t *testing.T) {
	limits := client.PerMinute(60).Runs(1).Meter("tokens", client.PerMinute(1000).And(client.PerSecond(900))).Meter(strings.Repeat("m", 32), client.PerMinute(5))
	req := client.AcquireRequest{Key: "k", Limits: limits, Meters: tokens(800)}
	if g, err := clienttest.New(t).Client().Acquire(t.Context(), req); err != nil || g.Limit != 1 {
		t.Errorf("clienttest: %+v, %v", g, err)
	}
	c := startNode(t)
	g, err := c.Acquire(t.Context(), req)
	if m := g.Decision.Meters["tokens"]; err != nil || !g.Granted || m.Limit != 900 || m.Remaining != 100 {
		t.Fatalf("%+v, %v", g, err)
	}
	if err := g.Lease.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	req.Meters = tokens(1)
	all, err := c.AcquireAll(t.Context(), req, client.AcquireRequest{Key: "org", Tier: "metered", Meters: tokens(1), WithoutSlot: true})
	if err != nil || !all.Granted {
		t.Fatalf("%+v, %v", all, err)
	}
	if err := all.SettleMeters(t.Context(), nil, tokens(30)); err != nil {
		t.Fatal(err)
	}
	d, err := c.CheckAll(t.Context(), client.CheckRequest{Key: "k", Limits: limits, Meters: tokens(0), Explain: true}, client.CheckRequest{Key: "org", Tier: "metered", Meters: tokens(0)})
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(d.Each[0].Meters["tokens"].Windows, func(w client.WindowState) bool { return w.Per == time.Minute && w.Used == 830 })
	if i < 0 || d.Each[1].Meters["tokens"].Remaining != 970 {
		t.Errorf("want 830 tokens used of one key and 30 of the other: %+v", d)
	}
}

// Settlements neither take a count below 0, when Limit has forgotten what was reserved, nor around from its largest value.
func TestSettlementsDoNotWrapAround(t *testing.T) {
	for _, test := range []struct {
		name       string
		limitAgain bool
		used       []uint32 // by one reservation each
		left       uint32
	}{
		{"overdrawn", false, []uint32{150}, 0},
		{"overdrawn by 2³²", false, []uint32{1e9, 1e9, 1e9, 1e9, 1<<32 - 4e9}, 0},
		{"given back after Limit", true, []uint32{0}, 100},
	} {
		l := clienttest.New(t)
		c := l.Client()
		limit := func() {
			l.Limit("k", 100)
			l.LimitMeter("k", "tokens", 100)
		}
		limit()
		var leases []*client.Lease
		for i := range test.used {
			g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", RunID: fmt.Sprint(i), RequestCost: client.Cost(10), Meters: tokens(10)})
			if err != nil || !g.Granted {
				t.Fatalf("%s: %+v, %v", test.name, g, err)
			}
			leases = append(leases, g.Lease)
		}
		if test.limitAgain {
			limit()
		}
		for i, units := range test.used {
			if err := leases[i].SettleMeters(t.Context(), &units, tokens(units)); err != nil {
				t.Fatal(err)
			}
		}
		d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: client.Cost(0), Meters: tokens(0)})
		if err != nil || d.Remaining != test.left || d.Meters["tokens"].Remaining != test.left {
			t.Errorf("%s: %d units and %d tokens are left, want %d (%v)", test.name, d.Remaining, d.Meters["tokens"].Remaining, test.left, err)
		}
	}
}

func TestAnExcludedMeterDeniesOnlyItsOwnRequests(t *testing.T) {
	l := clienttest.New(t)
	l.ExcludeMeter("k", "exports")
	c := l.Client()
	d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Meters: client.Meter("exports", 1)})
	if err != nil || d.Reason != client.NotInPlan || d.DeniedBy != "exports" || !d.Final() {
		t.Errorf("with the meter: %+v, %v", d, err)
	}
	if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Meters: tokens(1)}); err != nil || !d.Allowed {
		t.Errorf("with another one: %+v, %v", d, err)
	}
}
