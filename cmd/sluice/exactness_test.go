package main

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
)

const warmUpPolicy = `
default_tier: hourly
tiers:
  hourly:
    windows: [{limit: 10, per: 1m}, {limit: 100, per: 1h}]
    concurrent: 1
    meters:
      tokens: [{limit: 1000, per: 2d}]
  daily:
    windows: [{limit: 10, per: calendar_day}]
    concurrent: 1
    meters: {tokens: unlimited}
`

var warmingUp = regexp.MustCompile(`exactness +warming up until ((?:[\d-]+ )?[\d:]+)\. `)

// requireWarmUp requires that out reports a warm-up that ends from earliest to latest.
func requireWarmUp(t *testing.T, out string, earliest, latest time.Time) {
	t.Helper()
	m := warmingUp.FindStringSubmatch(out)
	if m == nil || strings.Contains(out, "degraded") {
		t.Fatalf("no warm-up in\n%s", out)
	}
	for at := earliest.Add(-time.Second); at.Before(latest.Add(2 * time.Second)); at = at.Add(time.Second) {
		if strings.HasSuffix(at.Local().Format(time.DateTime), m[1]) {
			return
		}
	}
	t.Errorf("want a warm-up until %v to %v in\n%s", earliest, latest, out)
}

// The second node gets its partitions from the first, so some of these keys have moved.
func TestANewClusterIsWarmingUp(t *testing.T) {
	t.Parallel()
	began := time.Now()
	c := startTwoNodesWith(t, warmUpPolicy)
	lasts := func(d time.Duration, args ...string) {
		t.Helper()
		_, out, stderr := command(t, "", args...)
		requireWarmUp(t, out+stderr, began.Add(d), time.Now().Add(d))
		if args[0] == "check" && strings.Contains(out, "window") {
			t.Errorf("windows without --explain:\n%s", out)
		}
	}
	for i := range 12 {
		key := fmt.Sprint("key", i)
		lasts(time.Hour, "check", "--addr", c.addr, "--key", key)
		lasts(time.Hour, "check", "--addr", c.addr, "--key", key, "--key", "other"+key)
		lasts(48*time.Hour, "check", "--addr", c.addr, "--key", key, "--meter", "tokens=1")
		lasts(48*time.Hour, "inspect", "--admin", c.admin, "--key", key)
	}

	_, out, _ := command(t, "", "check", "--addr", c.addr, "--key", "d", "--tier", "daily")
	if midnight := began.Truncate(24 * time.Hour).Add(24 * time.Hour); time.Now().Before(midnight) {
		requireWarmUp(t, out, midnight, midnight.Add(time.Since(began)))
	}
	_, out, _ = command(t, "", "check", "--addr", c.addr, "--key", "j", "-o", "json")
	if !strings.Contains(out, `"exactness": "degraded"`) || strings.Contains(out, "windows") {
		t.Errorf("the JSON has changed:\n%s", out)
	}
}

func TestAFullTableIsNoWarmUp(t *testing.T) {
	t.Parallel()
	p, err := policy.Parse([]byte(warmUpPolicy))
	if err != nil {
		t.Fatal(err)
	}
	for _, whenFull := range []limiter.WhenFull{limiter.Open, limiter.Closed} {
		began := time.Now()
		n, err := server.Start(server.Config{GRPC: cli.AnyPort, Policy: p, MaxKeys: 1, WhenFull: whenFull, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
		_, out, _ := command(t, "", "check", "--addr", n.Addr(), "--key", "first")
		requireWarmUp(t, out, began.Add(time.Hour), time.Now().Add(time.Hour))
		_, out, _ = command(t, "", "check", "--addr", n.Addr(), "--key", "second")
		if strings.Contains(out, "warming") || !strings.Contains(out, "degraded: ") {
			t.Errorf("when full %d:\n%s", whenFull, out)
		}
	}
}
