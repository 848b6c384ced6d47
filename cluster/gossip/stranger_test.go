package gossip

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/overten/sluice/cluster/internal/proof"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// An oldNode is plain memberlist with the metadata of release 0.6.0. It has no key, so it is also what
// a stranger can run who knows everything about the cluster but its secret.
type oldNode struct {
	*memberlist.Memberlist
	addr  string
	meta  []byte
	boots []byte
}

func startOld(t *testing.T, nw Network, c Config) *oldNode {
	t.Helper()
	sockets, port, err := nw.ListenGossip(netip.MustParseAddrPort(c.Bind))
	if err != nil {
		t.Fatal(err)
	}
	c.Meta.oldRelease = true
	claims := newRoster(c.Meta.Name)
	claims.boot(c.Meta.Name, c.Meta.Boot)
	o := &oldNode{meta: encoded(t, c.Meta), boots: claims.encodeBoots()}
	of := memberlist.DefaultLANConfig()
	of.Name, of.Transport, of.Label, of.Delegate, of.LogOutput = c.Meta.Name+"-old", sockets, c.Label, o, io.Discard
	of.AdvertiseAddr, of.AdvertisePort, of.EnableCompression = "127.0.0.1", port, false
	of.ProbeInterval, of.ProbeTimeout, of.GossipInterval, of.SuspicionMult = defaults.Probe, defaults.ProbeTimeout, defaults.Gossip, 2
	if len(c.Keys) > 0 {
		of.SecretKey = c.Keys[0]
	}
	if o.Memberlist, err = memberlist.Create(of); err != nil {
		t.Fatal(err)
	}
	o.addr = o.LocalNode().Address()
	t.Cleanup(func() { _ = o.Shutdown() })
	return o
}

func (o *oldNode) NodeMeta(int) []byte             { return o.meta }
func (o *oldNode) NotifyMsg([]byte)                {}
func (o *oldNode) GetBroadcasts(int, int) [][]byte { return nil }
func (o *oldNode) LocalState(bool) []byte          { return o.boots }
func (o *oldNode) MergeRemoteState([]byte, bool)   {}

func (o *oldNode) join(addr string) error {
	_, err := o.Join([]string{addr})
	return err
}

// leave ends the node as a shutdown does.
func (o *oldNode) leave(t *testing.T) {
	t.Helper()
	o.meta = slices.Clone(o.meta)
	o.meta[1] |= flagDraining
	for _, err := range []error{o.UpdateNode(time.Minute), o.Leave(time.Minute), o.Shutdown()} {
		if err != nil {
			t.Fatal(err)
		}
	}
}

// inEachSetup runs a test without and with a label and a gossip key. with adds them to a node.
func inEachSetup(t *testing.T, test func(t *testing.T, nw Network, with func(Config) Config)) {
	for name, with := range map[string]func(Config) Config{
		"plain":     func(c Config) Config { return c },
		"label":     func(c Config) Config { c.Label = "production"; return c },
		"encrypted": func(c Config) Config { c.Label, c.Keys = "production", [][]byte{keyOld}; return c },
	} {
		t.Run(name, func(t *testing.T) { inBubble(t, func(t *testing.T, nw Network) { test(t, nw, with) }) })
	}
}

// The stranger claims the name of a member with a higher boot number, which would make that member exit.
func TestAStrangerCannotJoinOrLearnAnything(t *testing.T) {
	inEachSetup(t, func(t *testing.T, nw Network, with func(Config) Config) {
		nodes := startAll(t, nw, 2, func(_ int, c *Config) { *c = with(*c) })
		claim := with(configOf("a"))
		claim.Meta.Boot = 99
		stranger := startOld(t, nw, claim)
		for _, g := range []*Gossip{nodes[0], nodes[1]} {
			if err := stranger.join(g.Addr()); err == nil || !strings.Contains(err.Error(), "sluice admit 0.6.0") {
				t.Errorf("joining at %s: %v", g.Addr(), err)
			}
			if _, err := stranger.Ping(g.transport.id, net.UDPAddrFromAddrPort(g.addr)); err == nil {
				t.Errorf("%s responds to a packet", g.Addr())
			}
		}
		during(t, time.Minute, "nothing has changed", func() bool {
			return !slices.ContainsFunc(nodes, func(g *Gossip) bool { return names(g) != "a b" || g.Highest("a") != 1 || g.gate.IsOpen() })
		})
		if n := stranger.NumMembers(); n != 1 || nodes[0].Refusals()["old_release"] != 1 {
			t.Errorf("the stranger knows %d members, and the cluster has counted %v", n, nodes[0].Refusals())
		}
	})
}

// The fingerprint in the metadata is the cluster's, so only the proof tells this node from a member.
func TestANodeWithAnotherSecretIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		a, x := stranger(t, nw, nil, func(c *Config) { c.Key = proof.Key{1} })
		for _, log := range []*testlog.Log{a, x} {
			if len(log.Lines("WARN", "rejected", "cause=key_file", "the same --key-file")) != 1 {
				t.Errorf("the log has %q", log.Lines())
			}
		}
	})
}

// Even a stranger at a seed's address, which the nodes call themselves, is not believed.
func TestAnOldSeedDoesNotOpenAClosedCluster(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		nodes := startAll(t, nw, 2, nil)
		awaitClosed(t, nodes...)
		stranger := startOld(t, nw, configOf("x"))
		c := start(t, nw, configOf("c", stranger.addr, nodes[0].Addr()))
		during(t, time.Minute, "the gate is shut", func() bool { return !c.gate.IsOpen() })
		if names(c) != "a b c" || stranger.NumMembers() != 1 {
			t.Errorf("the members are %s, and the stranger knows %d", names(c), stranger.NumMembers())
		}
		if err := c.Unread(); err == nil || !strings.Contains(err.Error(), stranger.addr+": the node runs release 0.6.0") {
			t.Errorf("the status doesn't report the seed, which may be counting alone: %v", err)
		}
	})
}

// The first node has neither seeds nor a disk, and the stranger keeps calling it while it restarts.
func TestAStrangerLosesTheRaceForARestartingSeed(t *testing.T) {
	inEachSetup(t, func(t *testing.T, nw Network, with func(Config) Config) {
		nodes := startAll(t, nw, 2, func(_ int, c *Config) { *c = with(*c) })
		a, b, stranger := nodes[0], nodes[1], startOld(t, nw, with(configOf("x")))
		for boot, down := range []time.Duration{0, 100 * time.Millisecond, time.Second, 7 * time.Second, 5 * time.Minute} {
			awaitClosed(t, a, b)
			if err := errors.Join(a.Leave(t.Context()), a.Shutdown()); err != nil {
				t.Fatal(err)
			}
			synctest.Sleep(down)
			c := with(configOf("a"))
			c.Bind, c.Meta.Boot = a.Addr(), uint64(boot+2)
			a = start(t, nw, c)
			during(t, oldClusterCallsWithin, "the stranger stays out", func() bool { return stranger.join(a.Addr()) != nil })
		}
	})
}

func TestOnlyIntactPacketsForThisProcessAreRead(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		nodes := startAll(t, nw, 2, nil)
		a, b := nodes[0].transport, nodes[1].transport
		content := []byte("a message")
		signed := slices.Concat([]byte(signedPrefix), a.packetMAC(b.id, content), content)
		if p := (&memberlist.Packet{Buf: signed}); !b.verify(p) || string(p.Buf) != string(content) {
			t.Fatalf("the packet is read as %q", p.Buf)
		}
		if a.verify(&memberlist.Packet{Buf: signed}) {
			t.Error("a packet for b is read by a")
		}
		for i := range signed {
			changed := slices.Clone(signed)
			changed[i] ^= 1
			if b.verify(&memberlist.Packet{Buf: changed}) || b.verify(&memberlist.Packet{Buf: signed[:i]}) {
				t.Errorf("a packet is read that was changed or cut at byte %d", i)
			}
		}
	})
}

// A node that has just started and is alone believes an old node only if that knows the fingerprint.
func TestALoneNodeTellsNobodyTheFingerprint(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		a := start(t, nw, configOf("a"))
		synctest.Sleep(upgradedClusterCallsWithin)
		guess := configOf("x")
		guess.Meta.Keys++
		stranger := startOld(t, nw, guess)
		if err := stranger.join(a.Addr()); err == nil || stranger.NumMembers() != 1 || a.Highest("x") != 0 {
			t.Errorf("the stranger knows %d members: %v", stranger.NumMembers(), err)
		}
		testwait.Until(t, "it has stopped waiting for an old cluster", func() bool { return !a.gate.MayOpen() })
		if err := startOld(t, nw, configOf("y")).join(a.Addr()); err == nil || names(a) != "a" {
			t.Errorf("the members are %s: %v", names(a), err)
		}
	})
}
