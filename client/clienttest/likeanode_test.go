package clienttest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/servertest"
)

// startNode returns a client of a real node with the contract's tiers, and a directory with a suspended and a revoked
// key.
func startNode(t *testing.T) *client.Client {
	t.Helper()
	rules := `
tiers:
  free:       {windows: [{limit: 10}], concurrent: 2, meters: &unmetered {tokens: unlimited, search: unlimited}}
  pro:        {windows: [{limit: 60}], concurrent: 10, meters: *unmetered}
  enterprise: {windows: [{limit: 600}], concurrent: 50, meters: *unmetered}
  metered:    {windows: [{limit: 10}], concurrent: 2, meters: {tokens: [{limit: 1000}], search: [{limit: 2}]}}
  monthly:    {windows: [{limit: 1000, per: calendar_month}], concurrent: 2, meters: {tokens: [{limit: 9000, per: calendar_month}], search: unlimited}}
organizations:
  org_17: {tier: monthly, renews_on: 17}
call_limits: {}
default_tier: free
keys:
`
	for _, key := range []string{"suspended", "revoked"} {
		rules += fmt.Sprintf("  - {sha256: %s, tier: free, status: %s}\n", policy.HashKey(key), key)
	}
	p, err := policy.Parse([]byte(rules))
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	var ahead atomic.Int64
	clock := servertest.NewClock()
	node, err := server.Start(server.Config{GRPC: "127.0.0.1:0", Policy: p, MaxKeys: 1000, Log: log, Clock: func() (limiter.Instant, time.Time) {
		now, wall := clock()
		return now.Add(time.Duration(ahead.Load())), wall
	}})
	if err != nil {
		t.Fatal(err)
	}
	ahead.Store(int64(time.Minute)) // its history covers the window
	t.Cleanup(func() { _ = node.Shutdown(context.Background()) })
	c, err := client.New(node.Addr(), client.WithTimeout(testwait.Deadline), client.WithoutDenyCache(), client.WithLogger(log))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// describe returns an answer as text. Its waits are in whole minutes, as those of a node depend on the time.
func describe(d client.Decision, err error) string {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return fmt.Sprintf("%s %s", e.Code, e.GRPC)
	}
	return fmt.Sprintf("allowed=%t %v %d/%d reset=%v wait=%v %v", d.Allowed, d.Reason, d.Remaining, d.Limit,
		d.Reset.Round(time.Minute), d.RetryAfter.Round(time.Minute), d.Exactness)
}

// describeRun does the same for the answer to Acquire.
func describeRun(g client.Grant, err error) string {
	if err != nil {
		return describe(client.Decision{}, err)
	}
	return fmt.Sprintf("granted=%t %v %d/%d waits=%t %v; %s", g.Granted, g.Reason, g.InUse, g.Limit, g.RetryAfter > 0, g.Exactness, describe(g.Decision, nil))
}

// A limiter for tests must answer as a real node does.
func TestAnswersAreThoseOfANode(t *testing.T) {
	l := clienttest.New(t)
	l.Limit("limited", 10)
	l.LimitRuns("limited", 2)
	l.Refuse("suspended", client.KeySuspended)
	l.Refuse("revoked", client.KeyRevoked)
	for name, ask := range map[string]func(c *client.Client) string{
		"first requests": func(c *client.Client) (all string) {
			for _, tier := range []string{"", "free", "pro", "enterprise"} {
				for _, cost := range []*uint32{nil, client.Cost(0), client.Cost(3)} {
					all += describe(c.Check(t.Context(), client.CheckRequest{Key: fmt.Sprint("new-", tier, cost == nil, cost), Tier: tier, Cost: cost})) + "\n"
				}
				all += describeRun(c.Acquire(t.Context(), client.AcquireRequest{Key: "runs-" + tier, Tier: tier, RunID: "r"})) + "\n"
				all += describeRun(c.Acquire(t.Context(), client.AcquireRequest{Key: "runs-" + tier, Tier: tier, RunID: "s", RequestCost: client.Cost(1)})) + "\n"
			}
			return all
		},
		"a limit": func(c *client.Client) (all string) {
			for _, cost := range []uint32{1, 11, 6, 4, 0} {
				all += describe(c.Check(t.Context(), client.CheckRequest{Key: "limited", Cost: &cost})) + "\n"
			}
			for _, run := range []string{"a", "b", "a", "c"} {
				all += describeRun(c.Acquire(t.Context(), client.AcquireRequest{Key: "limited", RunID: run})) + "\n"
			}
			for _, cost := range []uint32{0, 1, 3, 4, 11} { // of the 3 units that are left
				all += describeRun(c.Acquire(t.Context(), client.AcquireRequest{Key: "limited", RunID: "d", RequestCost: &cost})) + "\n"
				all += describeRun(c.Acquire(t.Context(), client.AcquireRequest{Key: "limited", RunID: "a", RequestCost: &cost})) + "\n"
			}
			return all
		},
		"refused keys": func(c *client.Client) (all string) {
			for _, key := range []string{"suspended", "revoked"} {
				all += describe(c.Check(t.Context(), client.CheckRequest{Key: key})) + "\n"
				all += describeRun(c.Acquire(t.Context(), client.AcquireRequest{Key: key, RunID: "r"})) + "\n"
				all += describeRun(c.Acquire(t.Context(), client.AcquireRequest{Key: key, RunID: "r", RequestCost: client.Cost(1)})) + "\n"
			}
			return all
		},
		"what is wrong": func(c *client.Client) (all string) {
			for _, req := range []client.CheckRequest{
				{}, {Key: "k", Cost: client.Cost(1_000_000_001)}, {Key: "k", Tier: "60/1m"}, {Key: "k", Tier: "=60/31d"}, {Key: "k", Tier: "=1/1s,1/2s,1/3s,1/4s,1/5s"},
				{Key: "k", Limits: client.PerMinute(0)}, {Key: "k", Limits: client.Per(5, 60)},
			} {
				all += describe(c.Check(t.Context(), req)) + "\n"
			}
			for _, req := range []client.AcquireRequest{
				{RunID: "r"}, {Key: "k", RunID: "r", TTL: time.Millisecond}, {Key: "k", RunID: "r", TTL: time.Hour},
				{Key: "k", RunID: "r", RequestCost: client.Cost(1_000_000_001)}, {Key: "k", Limits: client.PerMinute(1).Runs(100_001)},
				{Key: "k", WithoutSlot: true}, {Key: "k", WithoutSlot: true, RequestCost: client.Cost(0)},
			} {
				all += describeRun(c.Acquire(t.Context(), req)) + "\n"
			}
			all += describe(c.Check(metadata.AppendToOutgoingContext(t.Context(), "x", strings.Repeat("a", 17<<10)), client.CheckRequest{Key: "k"})) + "\n"
			g, err := c.Start(t.Context(), client.RunRequest{Key: "settled"})
			all += describe(client.Decision{}, errors.Join(err, g.Lease.Settle(t.Context(), 1_000_000_001))) + "\n"
			return all
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got, want := ask(l.Client()), ask(startNode(t)); got != want {
				t.Errorf("answered\n%swhere a node answers\n%s", got, want)
			}
		})
	}
}

func TestWrongCallForSeveralKeysTakesNothing(t *testing.T) {
	l := clienttest.New(t)
	l.Limit("k", 10)
	c := l.Client()
	_, err1 := c.CheckAll(t.Context(), client.CheckRequest{Key: "k"}, client.CheckRequest{})
	_, err2 := c.AcquireAll(t.Context(), client.AcquireRequest{Key: "k"}, client.AcquireRequest{})
	d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: client.Cost(0)})
	if err1 == nil || err2 == nil || err != nil || d.Remaining != 10 || len(l.Runs("k")) > 0 {
		t.Errorf("after %v and %v: %d units left (%v), runs %v", err1, err2, d.Remaining, err, l.Runs("k"))
	}
}
