package server_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
)

// The status of a node reports a full table, and a policy file that was refused.
func TestANodeSaysWhatIsWrongWithIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "policy.yaml")
		write(t, file, clusterPolicy)
		c := newNodes(t)
		c.start("a", withAdmin)
		b := c.start("b", withAdmin, func(c *server.Config) { c.MaxKeys, c.WhenFull, c.PolicyFile = 5, limiter.Displace, file })
		said := func(what string) bool {
			return strings.Contains(strings.Join(b.Cluster().Reporter().Status().Problems, "; "), what)
		}
		if all := b.Cluster().Reporter().Status().Problems; len(all) != 0 {
			t.Errorf("before: %q", all)
		}
		for i := range 40 {
			b.check(t, key(i))
		}
		if !said("the key table is full, so each new key replaces a barely used key") {
			t.Errorf("with a full table: %q", b.Cluster().Reporter().Status().Problems)
		}
		if err := os.WriteFile(file, []byte("tiers: nonsense"), 0o600); err != nil {
			t.Fatal(err)
		}
		b.ReloadPolicy()
		if !said("the policy file was rejected") {
			t.Errorf("with a policy that is none: %q", b.Cluster().Reporter().Status().Problems)
		}
		testwait.Until(t, "the page of the other node shows both", func() bool {
			_, page := c.by["a"].page("/statusz")
			return strings.Contains(page, "not healthy") && strings.Contains(page, "b: the key table is full") && strings.Contains(page, "b: the policy file was rejected")
		})
		write(t, file, clusterPolicy)
		b.ReloadPolicy()
		if said("rejected") {
			t.Errorf("with a good policy: %q", b.Cluster().Reporter().Status().Problems)
		}
	})
}

// A node that left in good order is listed as a former member, but is no problem.
func TestWhoLeftIsShown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a", withAdmin)
		c.start("b")
		c.stop("b")
		testwait.Until(t, "the page shows who left", func() bool {
			_, page := a.page("/statusz")
			return strings.Contains(page, "1 node is serving") && !strings.Contains(page, "not healthy") && strings.Contains(page, "left ")
		})
	})
}

// While a new policy spreads over the nodes, their cluster is healthy.
func TestANewPolicyOnOneNodeIsNoIllness(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a", withAdmin)
		b := c.start("b", withAdmin, withPolicyFile(t, clusterPolicy))
		c.settle()
		if age := b.Cluster().Reporter().Status().PolicyAge; age != 0 {
			t.Errorf("the policy of the start is replaced, %v ago", age)
		}
		b.loadPolicy(strings.Replace(clusterPolicy, "limit: 10", "limit: 11", 1))
		if age := b.Cluster().Reporter().Status().PolicyAge; age <= 0 {
			t.Errorf("the policy was replaced %v ago", age)
		}
		testwait.Until(t, "the page of the other node says that a policy is on its way", func() bool {
			_, page := a.page("/statusz")
			return strings.Contains(page, "A new policy is rolling out") && !strings.Contains(page, "not healthy")
		})
	})
}

// A node that reached nobody of --join is healthy, as it may be the first one. It says whom it could not reach, as a mistake there gives each
// key a second limit.
func TestANodeThatReachedNobodySaysSo(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.launch("a", withAdmin, func(c *server.Config) {
			c.Cluster.Join, c.Cluster.BootstrapAfter = []string{"127.0.0.1:1"}, time.Millisecond
		})
		testwait.Until(t, "the page has the note", func() bool {
			_, page := a.page("/statusz")
			return strings.Contains(page, "healthy: the nodes work, but customers may be affected") && !strings.Contains(page, "not healthy") &&
				strings.Contains(page, "a: the node could not reach any other node in --join") && strings.Contains(page, "127.0.0.1:1")
		})
	})
}
