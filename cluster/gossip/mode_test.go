package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// modes are those of Mode's table, in its order: "" stands for a node without keys.
var modes = []Mode{"", AcceptEncrypted, DialEncrypted, RequireEncrypted}

// in returns a change that gives a node this mode, and a key with it.
func in(m Mode) func(*Config) {
	return func(c *Config) {
		if c.KeyMode = m; m != "" {
			c.Keys = [][]byte{keyOld}
		}
	}
}

// hears reports whether g gets an answer from other to a packet and over a connection.
func hears(g, other *Gossip) bool {
	for _, n := range g.list.Members() {
		if n.Address() != other.Addr() {
			continue
		}
		_, packet := g.list.Ping(n.Name, &net.UDPAddr{IP: n.Addr, Port: int(n.Port)})
		_, connection := g.list.Join([]string{other.Addr()})
		return packet == nil && connection == nil
	}
	return false
}

// Nodes hear each other if their modes are at most one step apart. Otherwise they refuse each other, and both say so: no node
// takes itself for a member of a cluster that does not hear it.
func TestModesThatGoTogether(t *testing.T) {
	for i, first := range modes {
		for j, second := range modes {
			t.Run(fmt.Sprintf("%q joins %q", second, first), func(t *testing.T) {
				inBubble(t, func(t *testing.T, nw Network) {
					var log testlog.Log
					config := configOf("a")
					config.Label = "production"
					in(first)(&config)
					a := start(t, nw, config)
					config = configOf("b", a.Addr())
					config.Label, config.Log = "production", log.Logger(slog.LevelInfo)
					in(second)(&config)
					b := start(t, nw, config)
					if max(i-j, j-i) <= 1 {
						testwait.Until(t, "both have joined", func() bool { return a.Joined() && b.Joined() })
						testwait.Until(t, "each hears the other", func() bool { return hears(a, b) && hears(b, a) })
						if a.Refusal() != nil || b.Refusal() != nil || len(log.Lines("rejected")) != 0 {
							t.Errorf("refused: %v, %v, %q", a.Refusal(), b.Refusal(), log.Lines())
						}
						return
					}
					testwait.Until(t, "b is refused", func() bool { return b.Refusal() != nil })
					testwait.Until(t, "b refuses a", func() bool {
						_, err := a.list.Join([]string{b.Addr()})
						return err != nil && refusalIn(err.Error()) != nil
					})
					during(t, 5*defaults.Rejoin, "neither has joined", func() bool { return !a.Joined() && !b.Joined() })
				})
			})
		}
	}
}

// Only the two modes in between take a packet or a connection in plain text. The last one does not, whether it is named or not.
func TestPlainTextIsTakenOnlyInBetween(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		config := configOf("sender")
		in(AcceptEncrypted)(&config) // sends plain text, and can read each answer
		sender := start(t, nw, config)
		for mode, takes := range map[Mode]bool{AcceptEncrypted: true, DialEncrypted: true, RequireEncrypted: false, "": false} {
			config := configOf("receiver")
			config.Keys, config.KeyMode = [][]byte{keyOld}, mode
			receiver := start(t, nw, config)
			_, packet := sender.list.Ping(receiver.list.LocalNode().Name, net.UDPAddrFromAddrPort(receiver.addr))
			_, connection := sender.list.Join([]string{receiver.Addr()})
			if (packet == nil) != takes || (connection == nil) != takes {
				t.Errorf("with mode %q: packet %v, connection %v; want them taken: %v", mode, packet, connection, takes)
			}
		}
	})
}

// Encryption is turned on and off again by restarting one node after the other, for each step. All hear each other all the
// while.
func TestEncryptionIsTurnedOnAndOff(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		var log testlog.Log
		change := func(c *Config) { c.Log = log.Logger(slog.LevelInfo) }
		nodes := startAll(t, nw, 3, func(_ int, c *Config) { change(c) })
		for _, mode := range []Mode{AcceptEncrypted, DialEncrypted, RequireEncrypted, DialEncrypted, AcceptEncrypted, ""} {
			for i, old := range nodes {
				name := old.roster.name
				if err := errors.Join(old.Leave(t.Context()), old.Shutdown()); err != nil {
					t.Fatal(err)
				}
				c := configOf(name, nodes[(i+1)%3].Addr(), nodes[(i+2)%3].Addr())
				c.Meta.Boot = old.Highest(name) + 1
				change(&c)
				in(mode)(&c)
				nodes[i] = start(t, nw, c)
				for _, g := range nodes {
					testwait.Until(t, fmt.Sprintf("%s knows all when %s has mode %q", g.roster.name, name, mode), func() bool {
						return names(g) == "a b c" && memberNamed(g, name).Boot == c.Meta.Boot
					})
					for _, other := range nodes {
						testwait.Until(t, fmt.Sprintf("%s hears %s when %s has mode %q", g.roster.name, other.roster.name, name, mode), func() bool {
							return other == g || hears(g, other)
						})
					}
				}
			}
		}
		if lines := log.Lines("rejected"); len(lines) != 0 {
			t.Errorf("somebody was refused:\n%s", strings.Join(lines, "\n"))
		}
	})
}

// A node that was forgotten at a step, or has another key, stays a member at first, as others pass messages on. The first node
// that goes further says so, until that is mended.
func TestForgottenNodeIsNamed(t *testing.T) {
	otherKey := func(c *Config) { c.Keys, c.KeyMode = [][]byte{keyNew}, AcceptEncrypted }
	for what, test := range map[string]struct {
		forgotten func(*Config)
		says      string
	}{
		"without a key":    {in(""), "this node encrypts gossip, but the other node does not. Move all nodes through these stages"},
		"with another key": {otherKey, "the other node does not have this node's gossip key: give all nodes the same --gossip-key-file"},
	} {
		t.Run(what, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw Network) {
				nodes := startAll(t, nw, 2, func(i int, c *Config) {
					if i == 0 {
						test.forgotten(c)
					} else {
						in("")(c)
					}
				})
				forgotten, between := nodes[0], nodes[1]
				if err := errors.Join(between.Leave(t.Context()), between.Shutdown()); err != nil {
					t.Fatal(err)
				}
				again := configOf("b", forgotten.Addr())
				again.Meta.Boot = 2
				in(AcceptEncrypted)(&again)
				between = start(t, nw, again)
				testwait.Until(t, "b has joined", between.Joined)
				if err := between.Unread(); err != nil {
					t.Fatalf("one step apart: %v", err)
				}

				config := configOf("c", forgotten.Addr(), between.Addr())
				in(DialEncrypted)(&config)
				further := start(t, nw, config)
				said := func() bool {
					err := further.Unread()
					return err != nil && strings.Contains(err.Error(), forgotten.Addr()+": "+test.says)
				}
				testwait.Until(t, "c says who does not hear it", func() bool { return further.Joined() && said() })
				during(t, 2*refusalRounds*defaults.Rejoin, "c says so all the while", said)

				if err := errors.Join(forgotten.Leave(t.Context()), forgotten.Shutdown()); err != nil {
					t.Fatal(err)
				}
				mended := configOf("a", between.Addr(), further.Addr())
				mended.Meta.Boot = 3
				in(AcceptEncrypted)(&mended)
				start(t, nw, mended)
				testwait.Until(t, "all hear each other", func() bool { return names(further) == "a b c" && further.Unread() == nil })
			})
		})
	}
}
