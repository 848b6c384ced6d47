package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const (
	lower  = "tiers: {ten: {windows: [{limit: 10000000, per: 10m}], concurrent: 3}}"
	higher = "tiers: {ten: {windows: [{limit: 20000000, per: 10m}], concurrent: 5}}"
)

func parsed(t *testing.T, file string) *policy.Policy {
	t.Helper()
	p, err := policy.Parse([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// underLoad calls set many times while clients check keys. No call may fail, each must be decided by one of the two
// policies, and every unit must be counted.
func underLoad(t *testing.T, times int, nodes []*member, set func(i int)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
	defer cancel()
	over, answered := make(chan struct{}), make(chan struct{}, 1)
	var callers, begun sync.WaitGroup
	defer callers.Wait() // also if set fails the test
	defer close(over)
	asked := make([]int, 2*len(nodes))
	var turn sync.Mutex // held for each call: many at once would leave the nodes no processor, and they would take over from each other
	for w := range asked {
		begun.Add(1)
		callers.Go(func() {
			first := sync.OnceFunc(begun.Done)
			defer first()
			c := nodes[w%len(nodes)].rpc
			for {
				select {
				case <-over:
					return
				default:
				}
				batch := &sluicev1.CheckBatchRequest{Checks: []*sluicev1.CheckRequest{{Key: key(w), Tier: "ten"}, {Key: key(w), Tier: "ten"}}}
				turn.Lock()
				resp, err := c.CheckBatch(ctx, batch)
				turn.Unlock()
				if err != nil {
					t.Errorf("a call failed: %v", err)
					return
				}
				for _, r := range resp.Results {
					asked[w]++
					d := r.GetDecision()
					if limit := d.GetLimit(); !d.GetAllowed() || limit != 10000000 && limit != 20000000 || int(limit-d.GetRemaining()) != asked[w] {
						t.Errorf("call %d of %s: %v", asked[w], key(w), r)
						return
					}
				}
				first()
				select {
				case answered <- struct{}{}:
				default:
				}
			}
		})
	}
	begun.Wait()
	for i := range times {
		set(i)
		select {
		case <-answered:
		case <-ctx.Done():
			t.Fatal("no call was answered")
		}
	}
}

func TestAThousandPoliciesUnderLoad(t *testing.T) {
	shorttest.Skip(t)
	path := filepath.Join(t.TempDir(), "policy.yaml")
	write(t, path, lower)
	// This node has no cluster. In a cluster, a node refuses calls for a while if the machine is too busy to run it.
	a := newNodes(t).launch("a", func(c *server.Config) { c.PolicyFile, c.Cluster = path, nil })
	underLoad(t, 1000, []*member{a}, func(i int) {
		write(t, path, []string{higher, lower}[i%2])
		a.ReloadPolicy()
	})
}

func TestPoliciesChangeUnderLoadInACluster(t *testing.T) {
	c := newNodes(t)
	start := withPolicyFile(t, lower)
	for _, name := range []string{"a", "b", "c"} {
		c.launch(name, start)
	}
	c.settle()
	of := []*member{c.by["a"], c.by["b"], c.by["c"]}
	policies := []string{higher, lower}
	underLoad(t, 102, of, func(i int) { of[i%3].loadPolicy(policies[i/3%2]) })
	of[0].loadPolicy(policies[0])
	for i, m := range of {
		want := parsed(t, policies[min(i, 1)]).Fingerprint()
		if got := m.Cluster().Reporter().Status().Policy; got != want {
			t.Errorf("node %d has policy %s, want %s", i, got, want)
		}
	}
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Error(err)
	}
}

// The file of a ConfigMap is a link to ..data/file, and ..data is a link to a folder. An update replaces only the
// second link.
func TestAPolicyBehindLinksIsFollowed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := t.TempDir()
		version := func(i int, content string) {
			folder := filepath.Join(dir, fmt.Sprintf("..version%d", i))
			if err := os.Mkdir(folder, 0o700); err != nil {
				t.Fatal(err)
			}
			write(t, filepath.Join(folder, "policy.yaml"), content)
			if err := os.Symlink(filepath.Base(folder), filepath.Join(dir, "..new")); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(filepath.Join(dir, "..new"), filepath.Join(dir, "..data")); err != nil {
				t.Fatal(err)
			}
		}
		version(1, lower)
		path := filepath.Join(dir, "policy.yaml")
		if err := os.Symlink("..data/policy.yaml", path); err != nil {
			t.Fatal(err)
		}
		var log testlog.Log
		c := newNodes(t)
		a := c.start("a", func(c *server.Config) { c.PolicyFile, c.Log = path, log.Logger(slog.LevelInfo) })
		a.check(t, "k")
		version(2, "tiers: {ten: {windows: [{limit: 0}]}}")
		testwait.Until(t, "a bad file is refused", func() bool { return strings.Contains(log.String(), "keeping the previous policy") })
		if d := a.check(t, "k"); d.Limit != 10000000 || d.Remaining != 9999998 {
			t.Errorf("after a bad file: %v", d)
		}
		version(3, higher)
		testwait.Until(t, "the policy changes", func() bool { return strings.Contains(log.String(), "policy reloaded") })
		if d := a.check(t, "k"); d.Limit != 20000000 || d.Remaining != 19999997 {
			t.Errorf("after a good one: %v", d)
		}
	})
}

const single = `
tiers: {ten: {windows: [{limit: 10, per: 10m}], concurrent: 1}, gone: {windows: [{limit: 5, per: 10m}], concurrent: 1}}
default_tier: ten
keys: [{sha256: %s, windows: [{limit: 3, per: 10m}], concurrent: 2}]
`

// A key with limits of its own has them whichever node is asked.
func TestAKeysOwnLimitsHoldInACluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		for _, name := range []string{"a", "b", "c"} {
			c.launch(name, func(c *server.Config) { c.Policy = parsed(t, fmt.Sprintf(single, policy.HashKey("special"))) })
		}
		c.settle()
		for i := range 6 {
			if d := c.any(i).check(t, "special"); d.Limit != 3 || d.Allowed != (i < 3) {
				t.Errorf("call %d: %v", i, d)
			}
		}
		for i := range 3 {
			g, err := c.any(i).rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "special", RunId: key(i), TtlMs: 60_000})
			if err != nil || g.Limit != 2 || g.Granted != (i < 2) {
				t.Errorf("run %d: %v, %v", i, g, err)
			}
		}
	})
}

// If a policy drops a tier, its leases can still be renewed and released. New calls cannot use the tier.
func TestLeasesOutliveTheirTier(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a", withPolicyFile(t, fmt.Sprintf(single, policy.HashKey("special"))))
		acquire := &sluicev1.AcquireRequest{Key: "k", Tier: "gone", RunId: "r", TtlMs: 60_000}
		g, err := a.rpc.Acquire(t.Context(), acquire)
		if err != nil || !g.Granted {
			t.Fatalf("%v, %v", g, err)
		}
		a.loadPolicy(clusterPolicy)
		if _, err := a.rpc.Acquire(t.Context(), acquire); status.Code(err) != codes.InvalidArgument {
			t.Errorf("a tier that has gone: %v", err)
		}
		renewed, err := a.rpc.Renew(t.Context(), &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: g.LeaseId, TtlMs: 60_000}}})
		if err != nil || renewed.Results[0].GetExpiresInMs() == 0 {
			t.Errorf("renew: %v, %v", renewed, err)
		}
		if resp, err := a.rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: g.LeaseId}); err != nil || !resp.Released {
			t.Errorf("release: %v, %v", resp, err)
		}
	})
}

// A shadow tier denies nothing, whichever node holds the key, and counts no more than its limit.
func TestAShadowTierDeniesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		file := strings.Replace(clusterPolicy, "concurrent: 3", "concurrent: 1, shadow: true", 1)
		for _, name := range []string{"a", "b", "c"} {
			c.launch(name, withPolicyFile(t, file))
		}
		c.settle()
		for i := range 30 {
			d := c.any(i).check(t, "k")
			if left := uint32(max(0, 9-i)); !d.Allowed || d.Remaining != left || d.RetryAfterMs != nil || left == 0 && d.ResetAfterMs != 0 {
				t.Errorf("call %d: %v", i, d)
			}
		}
		cost := uint32(1)
		for i := range 3 {
			g, err := c.any(i).rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "k", Tier: "ten", RunId: key(i), TtlMs: 60_000, RequestCost: &cost})
			if err != nil || !g.Granted || g.Reason != 0 || g.LeaseId == "" || g.RetryAfterMs != nil || g.InUse != uint32(i+1) || !g.Decision.GetAllowed() {
				t.Errorf("run %d: %v, %v", i, g, err)
			}
		}
		for _, m := range c.by {
			m.loadPolicy(strings.Replace(clusterPolicy, "limit: 10", "limit: 11", 1))
		}
		if d := c.any(0).check(t, "k"); !d.Allowed || d.Remaining != 0 {
			t.Errorf("with one more: %v, want the last one", d)
		}
		if d := c.any(1).check(t, "k"); d.Allowed {
			t.Errorf("when it is no shadow any more: %v", d)
		}
	})
}

// While nodes have different policies, the holder of a key may lack the tier. The call then fails, may be retried, and
// is not counted. If the holder lacks only the tier's variant, it decides by the tier itself.
func TestATierThatTheHolderLacks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.launch("a", func(c *server.Config) { c.Policy = parsed(t, fmt.Sprintf(single, policy.HashKey(key(0)))) })
		c.launch("b")
		c.settle()
		a, unknown, decided := c.by["a"].rpc, 0, 0
		// This key has limits of its own: on a those apply, and on b the default tier's.
		if d := c.by["a"].check(t, key(0)); d.Limit != 3 && d.Limit != 10 {
			t.Errorf("the listed key: %v", d)
		}
		for i := 1; i < 40; i++ {
			resp, err := a.Check(t.Context(), &sluicev1.CheckRequest{Key: key(i), Tier: "gone"})
			switch {
			case err == nil && resp.Decision.Limit == 5:
				decided++
			case status.Code(err) == codes.Unavailable && strings.Contains(err.Error(), "has no such tier"):
				unknown++
			default:
				t.Errorf("%v, %v", resp, err)
			}
		}
		if unknown == 0 || decided == 0 {
			t.Errorf("%d were decided, %d not, want some of each", decided, unknown)
		}
	})
}

// A node that announces a new policy waits for a timer while it holds locks. That must not stop
// the clock of a bubble when changes overlap.
func TestOverlappingPolicyChangesEnd(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a", withPolicyFile(t, clusterPolicy))
		c.start("b")
		policies := []*policy.Policy{parsed(t, lower), parsed(t, higher)}
		var changes sync.WaitGroup
		for _, text := range []string{lower, higher} {
			changes.Go(func() { a.loadPolicy(text) })
		}
		c.stop("a")
		changes.Wait()
		if got := a.Cluster().Reporter().Status().Policy; got != policies[0].Fingerprint() && got != policies[1].Fingerprint() {
			t.Errorf("the node has the policy %s, which is neither of the new ones", got)
		}
	})
}
