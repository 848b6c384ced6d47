package server_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const (
	roomKeys  = 400 // --max-keys
	roomTiers = `
tiers:
  free: {windows: [{limit: 6, per: 1h}], concurrent: 2}
  huge: {windows: [{limit: 100000, per: 1h}], concurrent: 2}
  item: {any_key: true, windows: [{limit: 5, per: 1h}], concurrent: 2}
default_tier: free
`
)

// listing returns the entries of the keys listed-0 to listed-(n-1), and of the key greedy.
func listing(n int) string {
	entries := []string{"{sha256: " + policy.HashKey("greedy") + ", tier: huge}"}
	for i := range n {
		entries = append(entries, "{sha256: "+policy.HashKey(fmt.Sprint("listed-", i))+"}")
	}
	return "keys: [" + strings.Join(entries, ", ") + "]\n"
}

// A crowd is a cluster with a small key table, which its test floods.
type crowd struct {
	*customers
	used int // how many names it has handed out
}

func newCrowd(t *testing.T, size int, file string, whenFull limiter.WhenFull) *crowd {
	c := &crowd{customers: &customers{nodes: newNodes(t)}}
	tokens := t.TempDir() + "/tokens"
	write(t, tokens, trustedToken)
	withPolicy := withPolicyFile(t, strings.ReplaceAll(file, "LOOKUP", c.app.Serve(t, listen(t))))
	for i := range size {
		c.ways = append(c.ways, waysOf(t, c.launch(fmt.Sprint("n", i), withProbes, withPolicy, func(config *server.Config) {
			config.MaxKeys, config.WhenFull = roomKeys, whenFull
			config.HTTP, config.HTTPTokenFile, config.EnvoyRateLimit, config.EnvoyAuthz = "127.0.0.1:0", tokens, true, true
		})))
	}
	c.settle()
	return c
}

func (c *crowd) name(prefix string) string {
	c.used++
	return fmt.Sprint(prefix, c.used)
}

func (c *crowd) item() string { return keyname.NewItem("item").Value(c.name("")).Key() }

// flood checks four times as many new keys as a table holds, and returns how many were counted.
func (c *crowd) flood(ctx context.Context, tier string, newKey func() string) (counted int) {
	req := new(sluicev1.CheckBatchRequest)
	for range 4 * roomKeys {
		req.Checks = append(req.Checks, &sluicev1.CheckRequest{Key: newKey(), Tier: tier})
	}
	resp, err := c.ways[0].rpc.CheckBatch(ctx, req)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, r := range resp.Results {
		if r.GetError() != nil {
			c.t.Fatal(r.GetError())
		}
		if isCounted(r.GetDecision()) {
			counted++
		}
	}
	return counted
}

func (c *crowd) floodWithKeys() int {
	return c.flood(c.t.Context(), "", func() string { return c.name("unknown-") })
}

// floodWithAddresses calls as a gateway does, which names a tier for addresses.
func (c *crowd) floodWithAddresses() int {
	ctx := metadata.AppendToOutgoingContext(c.t.Context(), gatewayv1.LookedUp, "1")
	return c.flood(ctx, "free", func() string { return c.name("ip:10.0.0.") })
}

func isCounted(d *sluicev1.Decision) bool { return d.GetAllowed() && d.GetRemaining() < d.GetLimit() }

// countsWithItem reports whether a request counts for both the key and a new item.
func (c *crowd) countsWithItem(w *ways, key string) bool {
	resp, err := w.rpc.CheckAll(c.t.Context(), &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{{Key: key}, {Key: c.item(), Tier: "item"}}})
	if err != nil {
		c.t.Fatal(err)
	}
	return resp.Allowed && isCounted(resp.Decisions[0]) && isCounted(resp.Decisions[1])
}

// wantRoom sends the first request of a new customer in each way.
func (c *crowd) wantRoom(w *ways, newCustomer func() string) {
	t := c.t
	t.Helper()
	for _, way := range w.all {
		if got, want := way.ask(keyRequest{key: newCustomer(), cost: 1}), (answer{200, 6, 5}); got != want {
			t.Errorf("%s: %+v, want %+v", way.name, got, want)
		}
	}
	if !c.countsWithItem(w, newCustomer()) {
		t.Error("a check with an item isn't counted")
	}
	runs := []*sluicev1.AcquireRequest{{Key: newCustomer(), RunId: "r", TtlMs: 9000}, {Key: c.item(), Tier: "item", RunId: "r", TtlMs: 9000}}
	if resp, err := w.acquireAll(runs, false); !resp.GetGranted() {
		t.Errorf("a run with an item: %v, %v", resp, err)
	}
	scoped := http.Header{"X-Api-Key": {newCustomer() + "/search"}, "X-Sluice-Scope": {"search"}, "X-Sluice-Token": {trustedToken}}
	if got := answerOfHeaders(w.send(http.MethodGet, "/v1/auth?scoped=1", scoped)); got != (answer{200, 6, 5}) {
		t.Errorf("a scope: %+v", got)
	}
	descriptor := func(key string) *commonv3.RateLimitDescriptor {
		return &commonv3.RateLimitDescriptor{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: key}}}
	}
	resp, err := w.limits.ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{
		Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{descriptor(c.name("project-")), descriptor(newCustomer())},
	})
	if resp.GetOverallCode() != ratelimitv3.RateLimitResponse_OK || resp.GetStatuses()[0].GetLimitRemaining() != 5 {
		t.Errorf("Envoy with a second key: %v, %v", resp, err)
	}
}

func TestNoFloodDeniesACustomer(t *testing.T) {
	for name, test := range map[string]struct {
		size     int
		whenFull limiter.WhenFull
		lookup   bool
	}{
		"one node": {size: 1}, "open": {size: 1, whenFull: limiter.Open}, "displace": {size: 1, whenFull: limiter.Displace},
		"three nodes": {size: 3}, "three nodes with a lookup": {size: 3, lookup: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				file, listed := roomTiers+listing(60), 0
				if test.lookup {
					file += "key_lookup: {url: 'LOOKUP', prefixes: [sk_, 'ip:10.0.']}"
				}
				c := newCrowd(t, test.size, file, test.whenFull)
				newCustomer := func() string {
					if listed++; test.lookup {
						key := c.name("sk_")
						c.app.Set(key, `{"tier": "free"}`)
						return key
					}
					return fmt.Sprint("listed-", listed)
				}
				early := newCustomer()
				c.ways[0].check(keyRequest{key: early, cost: 1})
				c.flood(t.Context(), "item", c.item)
				c.floodWithAddresses()
				c.floodWithKeys()
				greedy := 0
				for range 150 {
					if c.countsWithItem(c.ways[0], "greedy") {
						greedy++
					}
				}
				if test.whenFull != limiter.Displace && greedy != 16*test.size {
					t.Errorf("one customer has got room for %d items, want 16 on each node", greedy)
				}
				for _, w := range c.ways {
					c.wantRoom(w, newCustomer)
				}
				if test.size > 1 { // the others' tables grow by half
					c.stop("n2")
					c.wantRoom(c.ways[0], newCustomer)
				}
				if got := c.ways[0].check(keyRequest{key: early, cost: 1}); got != (answer{200, 6, 4}) {
					t.Errorf("the second request of a customer from before the flood: %+v", got)
				}
			})
		})
	}
}

func TestWhoKeepsRoomAfterAFloodOfAddresses(t *testing.T) {
	for name, test := range map[string]struct {
		entries  string
		keys     int // how many unknown keys then fit
		headline string
		kind     diagnosis.Kind
		metric   string
	}{
		"no entries":      {"", roomKeys / 2, "customers are affected", diagnosis.TableDenies, "1"},
		"a blocked key":   {"keys: [{sha256: " + policy.HashKey("bad") + ", status: revoked}]", roomKeys / 2, "customers are affected", diagnosis.TableDenies, "1"},
		"a few customers": {listing(3), roomKeys / 2, "customers may be affected", diagnosis.NoRoomForUnlistedKeys, "1"},
		"many customers":  {listing(100), 0, "customers may be affected", diagnosis.NoRoomForUnlistedKeys, "1"},
		"a lookup":        {"key_lookup: {url: 'LOOKUP', prefixes: [sk_]}", 0, "customers are not affected", diagnosis.NoRoomForVisitors, "0"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCrowd(t, 1, roomTiers+test.entries, limiter.Closed)
				if addresses, keys := c.floodWithAddresses(), c.floodWithKeys(); addresses != roomKeys || keys != test.keys {
					t.Errorf("%d addresses and %d keys fit, want %d and %d", addresses, keys, roomKeys, test.keys)
				}
				report := c.any(0).healthReport(t)
				if p := report.ProblemDetails; !strings.Contains(report.Headline, test.headline) || len(p) != 1 || p[0].Kind() != test.kind {
					t.Errorf("the status is %q with %+v", report.Headline, p)
				}
				metricsHave(t, c.any(0), "sluice_table_full 1", "sluice_customers_lack_room "+test.metric)
			})
		})
	}
}

func TestListingTheFirstCustomerGivesItRoom(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCrowd(t, 1, roomTiers, limiter.Closed)
		if keys := c.floodWithKeys(); keys != roomKeys {
			t.Errorf("%d keys fit, want %d", keys, roomKeys)
		}
		if d := c.ways[0].decision(&sluicev1.CheckRequest{Key: "listed-0"}); d.Reason != sluicev1.Reason_REASON_TABLE_FULL {
			t.Errorf("before it is listed: %v", d)
		}
		c.any(0).loadPolicy(roomTiers + listing(1))
		if d := c.ways[0].decision(&sluicev1.CheckRequest{Key: "listed-0"}); !isCounted(d) {
			t.Errorf("after it is listed: %v", d)
		}
	})
}
