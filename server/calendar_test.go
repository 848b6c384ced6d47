package server_test

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/rpc"
)

const monthlyTiers = `
tiers:
  plan:
    windows: [{limit: 100000, per: 1m}, {limit: 200, per: calendar_month}]
    meters: {tokens: [{limit: 3000, per: calendar_month}]}
`

func midnight(year int, month time.Month, day int) time.Time {
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
}

// wallClockAt makes the wall clocks of nodes show the given time at this moment.
func wallClockAt(p *policy.Policy, at time.Time) func(*server.Config) {
	offset := time.Until(at)
	return func(config *server.Config) {
		clock := rpc.NewClock()
		config.Policy, config.Clock = p, func() (limiter.Instant, time.Time) {
			now, wall := clock()
			return now, wall.Add(offset)
		}
	}
}

// usage returns the month of a key, and that of its tokens.
func (m *member) usage(key string) (requests, tokens *sluicev1.WindowState) {
	m.t.Helper()
	resp, err := m.rpc.Check(m.t.Context(), &sluicev1.CheckRequest{Key: key, Cost: new(uint32(0)), Explain: true, Meters: map[string]uint32{"tokens": 0}})
	if err != nil {
		m.t.Fatal(err)
	}
	return resp.GetDecision().GetWindows()[1], resp.GetDecision().GetMeters()["tokens"].GetWindows()[0]
}

func TestUnitsOfTheFirstCountOnTheThirtyFirst(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, p, dirs := newNodes(t), parsed(t, monthlyTiers), []string{t.TempDir(), t.TempDir()}
		var want uint32
		for _, at := range []time.Time{
			midnight(2027, time.July, 1), midnight(2027, time.July, 31).Add(23 * time.Hour), midnight(2027, time.August, 1).Add(-time.Minute),
		} {
			c.seeds = nil
			for i, dir := range dirs {
				c.launch(fmt.Sprint("n", i), wallClockAt(p, at), keepIn(dir))
			}
			c.settle()
			if _, err := c.any(0).rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: "k", Meters: map[string]uint32{"tokens": 7}}); err != nil {
				t.Fatal(err)
			}
			want++
			if requests, tokens := c.any(1).usage("k"); requests.GetUsed() != want || tokens.GetUsed() != 7*want {
				t.Fatalf("at %v: %v and %v, want %d requests", at, requests, tokens, want)
			}
			c.stopAll()
		}
	})
}

// The node has no cluster, and so keeps its table's wall clock itself.
func TestLookedUpBillingDays(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var app lookuptest.App
		p := parsed(t, monthlyTiers+"  team: {windows: [{limit: 2, per: calendar_month}], meters: {tokens: unlimited}}\ndefault_tier: plan\n"+
			"key_lookup: {url: '"+app.Serve(t, listen(t))+"', ttl: 2s}")
		app.Set("sk_ann", `{"tier": "plan", "renews_on": "07", "organization": {"id": "acme", "tier": "team", "renews_on": 31}}`)
		m := newNodes(t).launch("n", wallClockAt(p, midnight(2027, time.February, 28).Add(-time.Minute)), func(config *server.Config) {
			config.Cluster, config.HTTP, config.Log = nil, "127.0.0.1:0", slog.New(slog.DiscardHandler)
		})
		authorize := func() string {
			req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.HTTPAddr()+"/v1/auth", nil)
			req.Header.Set("X-Api-Key", "sk_ann")
			res, err := newTransport(t, nil).RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			body, _ := io.ReadAll(res.Body)
			return fmt.Sprintf("%d %s %s %s", res.StatusCode, res.Header.Get("X-RateLimit-Reset"), res.Header.Get("Retry-After"), body)
		}
		february, march := midnight(2027, time.February, 28).Unix(), midnight(2027, time.March, 31).Unix()
		for _, want := range []string{fmt.Sprint("200 ", february), fmt.Sprint("200 ", february), fmt.Sprint("429 ", february, " 60 ")} {
			if got := authorize(); !strings.HasPrefix(got, want) || strings.HasPrefix(got, "429") && !strings.Contains(got, "2027-02-28") {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		time.Sleep(time.Minute)
		if got := authorize(); !strings.HasPrefix(got, fmt.Sprint("200 ", march)) {
			t.Errorf("in the organization's next month: %s", got)
		}
		if own, _ := m.usage("sk_ann"); own.GetUsed() != 3 || own.GetEndsUnix() != midnight(2027, time.March, 7).Unix() {
			t.Errorf("the key's own month: %v", own)
		}
	})
}
