package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// clientCalls has each way in which the Go client takes one unit of a key, and returns the decision.
var clientCalls = map[string]func(context.Context, *client.Client, string) (client.Decision, error){
	"Check": func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		return c.Check(ctx, client.CheckRequest{Key: key, Meters: client.Meter("tokens", 1)})
	},
	"CheckWithMetadata": func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		return c.Check(metadata.AppendToOutgoingContext(ctx, "x-alone", "1"), client.CheckRequest{Key: key})
	},
	"CheckAll": func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		d, err := c.CheckAll(ctx, client.CheckRequest{Key: key, Meters: client.Meter("tokens", 1)})
		return d.Tightest(), err
	},
	"Acquire": func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		g, err := c.Acquire(ctx, client.AcquireRequest{Key: key, RequestCost: client.Cost(1), Meters: client.Meter("tokens", 1)})
		return g.Decision, err
	},
	"AcquireAll": func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		g, err := c.AcquireAll(ctx, client.AcquireRequest{Key: key, RequestCost: client.Cost(1)})
		return g.Tightest().Decision, err
	},
}

// startForClient starts two nodes that look keys up in app, and returns one of them with a client
// that fails open.
func startForClient(t *testing.T, app *lookuptest.App, onFailure string) (*member, *client.Client) {
	p, err := policy.Parse(fmt.Appendf(nil, `
tiers:
  ten: {windows: [{limit: 10, per: 10m}], concurrent: 3, meters: {tokens: [{limit: 100, per: 10m}]}}
default_tier: ten
key_lookup: {url: %q, prefixes: [sk_], on_failure: %s}
`, app.Serve(t, listen(t)), onFailure))
	if err != nil {
		t.Fatal(err)
	}
	withPolicy := func(c *server.Config) { c.Policy = p }
	cluster := newNodes(t)
	a := cluster.start("a", withPolicy)
	cluster.start("b", withPolicy)
	c := newClient(t, a.Addr(), client.WithPolicy(client.FailOpen), client.WithLogger(slog.New(slog.DiscardHandler)))
	time.Sleep(time.Second) // the client learns the members
	return a, c
}

// checkNewKeys makes each of clientCalls with a new key. All must get the reason want, and count one
// unit if they pass.
func checkNewKeys(t *testing.T, app *lookuptest.App, c *client.Client, timeout, latency time.Duration, want client.Reason) {
	app.SetLatency(latency)
	var calls sync.WaitGroup
	for name, call := range clientCalls {
		key := fmt.Sprintf("sk_%s_%v_%v", name, timeout, latency)
		app.Set(key, `{"tier": "ten"}`)
		calls.Go(func() {
			first, err := call(client.WithCallTimeout(t.Context(), timeout), c, key)
			if err != nil || !first.Decided() || first.Reason != want {
				t.Errorf("%s: got %+v, %v; want a decision with the reason %v", key, first, err, want)
			}
			time.Sleep(2 * latency) // all nodes have finished
			left := uint32(10)
			if first.Allowed && latency < timeout { // otherwise it has counted under the default tier, apart from the key
				left--
			}
			if d, err := c.Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(0)}); err != nil || d.Remaining != left {
				t.Errorf("%s: got %+v, %v afterwards; want %d units left", key, d, err, left)
			}
		})
	}
	calls.Wait()
}

// A new key's first request passes if its lookup fits into the timeout, and then counts once.
func TestClientWithANewKey(t *testing.T) {
	const ms = time.Millisecond
	for onFailure, ifLate := range map[string]client.Reason{"deny": client.LookupPending, "default_tier": client.NotDenied} {
		t.Run(onFailure, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				app := new(lookuptest.App)
				_, c := startForClient(t, app, onFailure)
				checkNewKeys(t, app, c, 50*ms, 5*ms, client.NotDenied)
				checkNewKeys(t, app, c, 50*ms, 100*ms, ifLate)
				checkNewKeys(t, app, c, time.Second, 100*ms, client.NotDenied)
				checkNewKeys(t, app, c, time.Second, 600*ms, client.NotDenied) // a second node is asked too
				checkNewKeys(t, app, c, time.Second, 1200*ms, ifLate)
			})
		})
	}
}

// The Python and Node.js clients may give up before their gRPC deadline, and say so in metadata.
func TestLookupWaitEndsWithinTheCallersPatience(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		app := new(lookuptest.App)
		app.Override(lookuptest.Hang)
		node, _ := startForClient(t, app, "deny")
		ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), "x-sluice-patience-ms", "45"), time.Second)
		defer cancel()
		begun := time.Now()
		res, err := node.rpc.Check(ctx, &sluicev1.CheckRequest{Key: "sk_new"})
		if took := time.Since(begun); res.GetDecision().GetReason() != sluicev1.Reason_REASON_LOOKUP_PENDING || took != 30*time.Millisecond {
			t.Errorf("got %v, %v after %v; want LOOKUP_PENDING after 30 ms", res, err, took)
		}
	})
}

// Calls wait for their key's lookup next to a call for a known key, until their callers give up.
func TestACallThatWaitsDelaysNoOtherAndTakesNothingOnceCanceled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		app := new(lookuptest.App)
		_, c := startForClient(t, app, "deny")
		patient := client.WithCallTimeout(t.Context(), time.Minute)
		for _, name := range []string{"CheckAll", "Acquire", "AcquireAll"} {
			call, known, slow := clientCalls[name], "sk_known_"+name, "sk_slow_"+name
			app.Set(known, `{"tier": "ten"}`)
			app.Set(slow, `{"tier": "ten"}`)
			app.SetLatency(0)
			if d, err := call(patient, c, known); err != nil || !d.Allowed {
				t.Fatalf("%s: got %+v, %v", name, d, err)
			}
			app.SetLatency(500 * time.Millisecond)
			ctx, cancel := context.WithCancel(patient)
			var waiting sync.WaitGroup
			for range 10 {
				waiting.Go(func() { _, _ = call(ctx, c, slow) })
			}
			begun := time.Now()
			if d, err := call(patient, c, known); err != nil || d.Remaining != 8 || time.Since(begun) > 20*time.Millisecond {
				t.Errorf("%s: the known key got %+v, %v after %v", name, d, err, time.Since(begun))
			}
			time.AfterFunc(100*time.Millisecond, cancel)
			waiting.Wait()
			time.Sleep(10 * time.Second)
			everything := client.AcquireRequest{Key: slow, RequestCost: client.Cost(10), Meters: client.Meter("tokens", 100)}
			g, err := c.Acquire(patient, everything)
			if err != nil || !g.Granted || g.InUse != 1 {
				t.Errorf("%s: the canceled calls have left something behind: %+v, %v", name, g, err)
			}
		}
	})
}
