package gossip

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/internal/upgrade"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

func isClosed(g *Gossip) bool {
	state, _ := g.gate.State()
	return state.Phase == upgrade.Closed
}

func awaitClosed(t *testing.T, nodes ...*Gossip) {
	t.Helper()
	synctest.Sleep(closeAfter + 4*reviewEvery)
	for _, g := range nodes {
		if state, _ := g.gate.State(); !isClosed(g) || len(g.oldReleaseNotes()) > 0 {
			t.Fatalf("%s has the state %v, and the notes %v", g.roster.name, state, g.oldReleaseNotes())
		}
	}
}

// staysOpen checks for d that the nodes admit the old release, say so, and have these members.
func staysOpen(t *testing.T, d time.Duration, members string, nodes ...*Gossip) {
	t.Helper()
	for _, g := range nodes {
		testwait.Until(t, g.roster.name+" has the members "+members, func() bool { return names(g) == members })
	}
	for end := time.Now().Add(d); time.Now().Before(end); synctest.Sleep(time.Second) {
		for _, g := range nodes {
			if !g.gate.IsOpen() || names(g) != members || len(g.oldReleaseNotes()) != 1 {
				t.Fatalf("%s: open is %v, with the members %s", g.roster.name, g.gate.IsOpen(), names(g))
			}
		}
	}
}

func mustJoin(t *testing.T, o *oldNode, addr string) {
	t.Helper()
	if err := o.join(addr); err != nil {
		t.Fatal(err)
	}
}

func TestAnUpgradeAndARollback(t *testing.T) {
	inEachSetup(t, func(t *testing.T, nw Network, with func(Config) Config) {
		var log testlog.Log
		upgraded := func(name string, seeds ...string) *Gossip {
			c := with(configOf(name, seeds...))
			c.Meta.Boot, c.Log = 2, log.Logger(slog.LevelInfo)
			return start(t, nw, c)
		}
		oldB, oldC := startOld(t, nw, with(configOf("b"))), startOld(t, nw, with(configOf("c")))
		mustJoin(t, oldC, oldB.addr)
		a := upgraded("a", oldB.addr)
		staysOpen(t, time.Minute, "a b c", a)

		oldB.leave(t)
		b := upgraded("b", a.Addr())
		staysOpen(t, time.Minute, "a b c", a, b)
		if n := oldC.NumMembers(); n != 3 || len(log.Lines("WARN")) > 0 {
			t.Fatalf("the old node has %d members, and the log has %q", n, log.Lines("WARN"))
		}

		oldC.leave(t)
		c := upgraded("c", a.Addr())
		awaitClosed(t, a, b, c)
		oldD := startOld(t, nw, with(configOf("d")))
		if oldD.join(b.Addr()) == nil {
			t.Fatal("an old node joins without an invitation")
		}

		a.gate.Invite()
		if err := a.ShareGate(); err != nil {
			t.Fatal(err)
		}
		mustJoin(t, oldD, b.Addr())
		staysOpen(t, 3*time.Minute, "a b c d", a, b, c)

		oldD.leave(t)
		awaitClosed(t, a, b, c, upgraded("d", a.Addr()))
	})
}

func TestASlowSeedDoesNotDelayTheFirstUpgradedNode(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		c := configOf("a", startOld(t, nw, configOf("b")).addr, "slow.test:7946")
		c.Resolve = func(ctx context.Context, _ string) ([]netip.Addr, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		a := start(t, nw, c)
		if synctest.Sleep(defaults.Gossip); !a.Joined() || names(a) != "a b" {
			t.Errorf("joined is %v, with the members %s", a.Joined(), names(a))
		}
	})
}

// The first node of a cluster often has no seeds, and others may have seeds that are long gone.
func TestANodeThatReachesNoSeedIsFoundByItsOldCluster(t *testing.T) {
	inEachSetup(t, func(t *testing.T, nw Network, with func(Config) Config) {
		for _, seeds := range [][]string{nil, {"127.0.0.1:1"}} {
			b := startOld(t, nw, with(configOf("b")))
			a := start(t, nw, with(configOf("a", seeds...)))
			synctest.Sleep(defaults.Rejoin * 5 / 4)
			mustJoin(t, b, a.Addr())
			staysOpen(t, time.Minute, "a b", a)
		}
	})
}

func TestANodeThatHasDemandedTheProofBelievesNoOldNode(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		old := startOld(t, nw, configOf("x"))
		c := configOf("a", old.addr)
		c.Gate = upgrade.NewGate(true, nil)
		a := start(t, nw, c)
		synctest.Wait()
		if err := old.join(a.Addr()); err == nil || names(a) != "a" {
			t.Errorf("the members are %s: %v", names(a), err)
		}
		if err := a.Refusal(); err == nil || !strings.Contains(err.Error(), "sluice admit 0.6.0") {
			t.Fatalf("it would start alone next to the old node: %v", err)
		}
		a.gate.Invite()
		staysOpen(t, time.Minute, "a x", a)
	})
}

// A stranger that has fooled a restarting node is dropped when that node meets the cluster.
func TestAClosedGateWinsOverAnOpenOne(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		nodes := startAll(t, nw, 2, nil)
		awaitClosed(t, nodes...)
		c := start(t, nw, configOf("c"))
		synctest.Sleep(upgradedClusterCallsWithin)
		mustJoin(t, startOld(t, nw, configOf("x")), c.Addr())
		staysOpen(t, time.Second, "c x", c)
		if _, err := nodes[0].transport.join(nodes[0].list, c.addr, false); err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, c)
		if slices.ContainsFunc(nodes, func(g *Gossip) bool { return !isClosed(g) }) {
			t.Error("a gate is not closed")
		}
		for _, g := range nodes {
			testwait.Until(t, "the stranger is gone", func() bool { return names(g) == "a b c" })
		}
	})
}

// The node that has vanished may still be serving behind a partition. Only a has met it.
func TestTheGateWaitsForAnOldNodeThatHasVanished(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		old := startOld(t, nw, configOf("c"))
		a := start(t, nw, configOf("a", old.addr))
		staysOpen(t, time.Second, "a c", a)
		if err := old.Shutdown(); err != nil {
			t.Fatal(err)
		}
		staysOpen(t, time.Minute, "a", a)
		b := start(t, nw, configOf("b", a.Addr()))
		staysOpen(t, 2*oldNodeReturnsWithin, "a b", a, b)
		if note := a.oldReleaseNotes()[0].Text; !strings.Contains(note, "upgrade c.") {
			t.Errorf("the note doesn't name the node: %s", note)
		}
		a.Forget("c")
		awaitClosed(t, a, b)
	})
}

// What a said before it vanished is never corrected.
func TestAnUpgradedNodeThatHasVanishedDoesNotKeepTheGateOpen(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		old := startOld(t, nw, configOf("c"))
		a, b := start(t, nw, configOf("a", old.addr)), start(t, nw, configOf("b", old.addr))
		staysOpen(t, 5*time.Second, "a b c", a, b)
		if err := a.Shutdown(); err != nil {
			t.Fatal(err)
		}
		staysOpen(t, 5*time.Second, "b c", b)
		old.leave(t)
		c := start(t, nw, configOf("c", b.Addr()))
		synctest.Sleep(oldNodeReturnsWithin)
		awaitClosed(t, b, c)
	})
}

func TestTheGateWaitsBrieflyForAnOldNodeThatHasLeft(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		old := startOld(t, nw, configOf("b"))
		a := start(t, nw, configOf("a", old.addr))
		staysOpen(t, time.Second, "a b", a)
		old.leave(t)
		staysOpen(t, oldNodeReturnsWithin-5*time.Second, "a", a)
		synctest.Sleep(5 * time.Second)
		awaitClosed(t, a)
	})
}

func TestAnUnusedInvitationEnds(t *testing.T) {
	for name, end := range map[string]func(*Gossip){
		"by time":     func(*Gossip) { synctest.Sleep(upgrade.InvitationLasts - time.Minute) },
		"by a cancel": func(g *Gossip) { g.gate.EndInvitation(); _ = g.ShareGate() },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw Network) {
				nodes := startAll(t, nw, 2, nil)
				nodes[0].gate.Invite()
				if err := nodes[0].ShareGate(); err != nil {
					t.Fatal(err)
				}
				staysOpen(t, time.Minute, "a b", nodes...)
				end(nodes[1])
				awaitClosed(t, nodes...)
			})
		})
	}
}

func TestAnUnusedInvitationEndsOnASingleNode(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		a := start(t, nw, configOf("a"))
		a.gate.Invite()
		staysOpen(t, time.Minute, "a", a)
		synctest.Sleep(upgrade.InvitationLasts)
		if err := startOld(t, nw, configOf("x")).join(a.Addr()); err == nil || a.gate.IsOpen() {
			t.Errorf("open is %v: %v", a.gate.IsOpen(), err)
		}
	})
}

func TestShareGateNamesAMemberThatItCannotReach(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		nodes := startAll(t, nw, 3, nil)
		if err := nodes[2].Shutdown(); err != nil {
			t.Fatal(err)
		}
		nodes[0].gate.Invite()
		if err := nodes[0].ShareGate(); err == nil || !strings.HasPrefix(err.Error(), "c: ") || !nodes[1].gate.IsOpen() {
			t.Errorf("b is open: %v, and the error is %v", nodes[1].gate.IsOpen(), err)
		}
	})
}
