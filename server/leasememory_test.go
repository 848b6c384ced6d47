package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

func (m *member) acquire(t *testing.T, key string) *sluicev1.AcquireResponse {
	t.Helper()
	run, err := m.rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: key, Tier: "ten", RunId: "r", TtlMs: 600_000})
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// The last node ends up with far more leases than its limit allows, and loses none.
func TestFullLeaseMemoryDeniesOnlyNewRuns(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const limit = 20_000
		c := newNodes(t)
		for _, name := range []string{"a", "b", "c"} {
			c.start(name, withProbes, func(c *server.Config) { c.MaxLeaseMemory = limit })
		}
		c.settle()
		renew := new(sluicev1.RenewRequest)
		for i := range 200 {
			if run := c.any(i).acquire(t, key(i)); run.GetGranted() {
				renew.Leases = append(renew.Leases, &sluicev1.LeaseRenewal{LeaseId: run.GetLeaseId(), TtlMs: 600_000})
			} else if run.GetReason() != sluicev1.Reason_REASON_TABLE_FULL {
				t.Fatalf("run %d: %v", i, run)
			}
		}
		if n := len(renew.Leases); n < 50 || n > 100 { // two of three nodes have each lease, in about 450 bytes
			t.Errorf("%d runs were granted", n)
		}
		a := c.by["a"]
		if report := fmt.Sprint(a.healthReport(t)); !strings.Contains(report, "New runs are denied: the memory for leases is full on") {
			t.Errorf("the status is %s", report)
		}
		if d := a.check(t, "new key"); !d.GetAllowed() {
			t.Errorf("a check: %v", d)
		}

		c.stop("b")
		c.stop("c")
		var used, reportedLimit float64
		_, page := a.page("/metrics")
		for line := range strings.Lines(page) {
			_, _ = fmt.Sscanf(line, "sluice_lease_bytes %g", &used)
			_, _ = fmt.Sscanf(line, "sluice_lease_limit_bytes %g", &reportedLimit)
		}
		if reportedLimit != limit || used < 1.25*limit {
			t.Errorf("the metrics report %g of %g bytes", used, reportedLimit)
		}
		if got := a.Cluster().Reporter().Status().ProblemDetails; len(got) != 1 || got[0].Code != "lease_memory_full" {
			t.Errorf("above the limit: %q", got)
		}
		renewed, err := a.rpc.Renew(t.Context(), renew)
		if err != nil {
			t.Fatal(err)
		}
		for i, lease := range renew.Leases {
			released, err := a.rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: lease.GetLeaseId()})
			if renewed.GetResults()[i].GetExpiresInMs() == 0 || !released.GetReleased() {
				t.Fatalf("lease %d: %v, %v, %v", i, renewed.GetResults()[i], released, err)
			}
		}
		if run := a.acquire(t, "another key"); !run.GetGranted() {
			t.Errorf("after the releases: %v", run)
		}
		if problems := a.Cluster().Reporter().Status().Problems; len(problems) > 0 {
			t.Errorf("after the releases: %q", problems)
		}
	})
}

func TestTheMemoryForLeasesFollowsKeyLookups(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const withLookups = customerTiers + "key_lookup: {url: 'http://127.0.0.1:1/keys', prefixes: [sk_]}"
		node := newNodes(t).start("a", withProbes, withPolicyFile(t, withLookups), func(c *server.Config) {
			c.MaxLeaseMemory, c.MaxLeaseMemoryWithLookups = 5000, 1000
		})
		wantLimit := func(bytes string) {
			t.Helper()
			if _, page := node.page("/metrics"); !strings.Contains(page, "sluice_lease_limit_bytes "+bytes+"\n") {
				t.Errorf("the limit is not %s", bytes)
			}
		}
		wantLimit("1000")
		node.loadPolicy(customerTiers)
		wantLimit("5000")
		node.loadPolicy(withLookups)
		wantLimit("1000")
	})
}

func TestOneKeyAndItsExpiredLeasesDenyNobodyElse(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		for _, name := range []string{"a", "b", "c"} {
			c.start(name, withProbes, func(c *server.Config) {
				c.Policy, c.MaxLeaseMemory = parsed(t, "tiers: {ten: {windows: [{limit: 10}], concurrent: 10000}}"), 100_000
			})
		}
		for i := 0; ; i++ {
			run, err := c.any(i).rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "greedy", Tier: "ten", RunId: fmt.Sprint(i), TtlMs: 30_000})
			if err != nil {
				t.Fatal(err)
			}
			if !run.GetGranted() {
				break
			}
		}
		if report := fmt.Sprint(c.any(0).healthReport(t)); !strings.Contains(report, "for keys with many leases") {
			t.Errorf("the status is %s", report)
		}
		for i := range 20 {
			run, err := c.any(i).rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: key(i), Tier: "ten", RunId: "r", TtlMs: 1000})
			if !run.GetGranted() {
				t.Errorf("the run of another key: %v, %v", run, err)
			}
		}

		time.Sleep(45 * time.Second)
		for name, m := range c.by {
			if _, page := m.page("/metrics"); !strings.Contains(page, "\nsluice_lease_bytes 0\n") {
				t.Errorf("node %s still has leases 15 s after the last one expired", name)
			}
		}
	})
}
