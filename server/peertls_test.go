package server_test

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// speaking returns a change that gives a node a certificate for other nodes, and the mode; without a mode it gets neither.
func speaking(a *pkitest.Authority, mode secure.Mode) func(*server.Config) {
	if mode == "" {
		return func(*server.Config) {}
	}
	pair := a.Issue("node.test")
	return func(c *server.Config) {
		c.Ports.Peer = secure.Port{Cert: pair.Cert, Key: pair.Key, CA: a.File, Mode: mode}
	}
}

// gossiping returns a change that gives a node a key for gossip, and the mode; without a mode it gets neither.
func gossiping(mode gossip.Mode) func(*server.Config) {
	return func(c *server.Config) {
		if mode != "" {
			c.Cluster.GossipKeys, c.Cluster.GossipKeyMode = [][]byte{bytes.Repeat([]byte{1}, 32)}, mode
		}
	}
}

// TLS between nodes, and the encryption of gossip, are turned on and off again in a running cluster: each step restarts one
// node after the other. No call fails meanwhile, and no count or lease is lost.
func TestEncryptionBetweenNodesIsTurnedOnAndOff(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		authority, c := pkitest.New(t, "nodes"), newNodes(t)
		names := []string{"a", "b"}
		for _, name := range names {
			c.launch(name)
		}
		c.settle()
		const keys = 50
		leases := make([]string, keys)
		used := 0
		visit := func(when string) {
			t.Helper()
			used++
			for i := range keys {
				m := c.any(i + used)
				if d := m.check(t, key(i)); !d.Allowed || int(d.Remaining) != 10-used {
					t.Fatalf("%s: %s: %v, want %d left", when, key(i), d, 10-used)
				}
				resp, err := m.rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: key(i), Tier: "ten", RunId: "run", TtlMs: 300_000})
				if err != nil || resp.InUse != 1 || used > 1 && resp.LeaseId != leases[i] {
					t.Fatalf("%s: %s: the lease was lost: %v %v", when, key(i), resp, err)
				}
				leases[i] = resp.LeaseId
			}
		}
		visit("in plain text")

		calls := &load{name: "a gateway"}
		gateway := newClient(t, c.any(0).Addr())
		ctx, stop := context.WithCancel(t.Context())
		var working sync.WaitGroup
		defer working.Wait()
		defer stop()
		working.Go(func() {
			calls.run(ctx, func(ctx context.Context) error {
				_, err := gateway.Check(ctx, client.CheckRequest{Key: key(int(1000 + calls.calls.Load()%100)), Tier: "ten"})
				return err
			})
		})
		for _, mode := range someOf([]secure.Mode{secure.AcceptTLS, secure.DialTLS, secure.RequireTLS, secure.DialTLS, secure.AcceptTLS, ""}) {
			for _, name := range names {
				c.stop(name)
				c.start(name, speaking(authority, mode), gossiping(gossip.Mode(mode)))
			}
			visit("with mode " + string(mode))
			for _, name := range names {
				s := c.by[name].Cluster().Reporter().Status()
				if plain := len(s.PlainPeers) > 0; plain != (mode == secure.AcceptTLS) || len(s.Problems) > 0 {
					t.Errorf("with mode %q %s has connections in plain text from %v, and problems %q", mode, name, s.PlainPeers, s.Problems)
				}
			}
		}
		stop()
		working.Wait()
		if n := calls.failed.Load(); n > 0 || calls.calls.Load() == 0 {
			t.Errorf("%d of %d calls failed, the first: %v", n, calls.calls.Load(), *calls.first.Load())
		}
	})
}

// While a port takes plain text too, it refuses callers that speak TLS without a certificate that is good for a node.
func TestTLSIsMutualInEachMode(t *testing.T) {
	for _, mode := range []secure.Mode{secure.AcceptTLS, secure.DialTLS, secure.RequireTLS} {
		t.Run(string(mode), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				authority, theirs := pkitest.New(t, "nodes"), pkitest.New(t, "theirs")
				ours, wrong := authority.Issue("node.test"), theirs.Issue("node.test")
				at := newNodes(t).start("a", speaking(authority, mode)).Cluster().PeerAddr()
				for who, test := range map[string]struct {
					credential
					enters bool
				}{
					"a node":            {credential{tls: authority.Client(&ours)}, true},
					"no certificate":    {credential{tls: authority.Client(nil)}, false},
					"a wrong authority": {credential{tls: authority.Client(&wrong)}, false},
					"one in plain text": {credential{}, mode != secure.RequireTLS},
				} {
					stream, err := peerv1.NewPeerProofServiceClient(test.dial(t, at)).Prove(t.Context())
					if err == nil {
						_, err = stream.Recv()
					}
					// Who may come in is asked to prove the cluster secret.
					if enters := err == nil; enters != test.enters || !enters && !shut(err) {
						t.Errorf("%s: %v", who, err)
					}
				}
			})
		})
	}
}

// Nodes that are more than a step apart refuse each other. Log and status name the cause.
func TestNodesThatSpeakDifferentlySaySo(t *testing.T) {
	for _, modes := range [][2]secure.Mode{{"", secure.RequireTLS}, {"", secure.DialTLS}, {secure.AcceptTLS, secure.RequireTLS}} {
		t.Run(string(modes[0]+" and "+modes[1]), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				authority, c := pkitest.New(t, "nodes"), newNodes(t)
				var logs [2]testlog.Log
				for i, name := range []string{"first", "second"} {
					c.launch(name, speaking(authority, modes[i]), func(of *server.Config) { of.Log = logs[i].Logger(slog.LevelInfo) })
				}
				named := func(text string) bool {
					return strings.Contains(text, "--peer-tls-mode") && (strings.Contains(text, "accepts only TLS") || strings.Contains(text, "accepts only plain text"))
				}
				testwait.Until(t, "log and status of a node name the cause", func() bool {
					for i, name := range []string{"first", "second"} {
						warned := slices.ContainsFunc(strings.Split(logs[i].String(), "\n"), func(line string) bool { return strings.Contains(line, "level=WARN") && named(line) })
						if warned && slices.ContainsFunc(c.by[name].Cluster().Reporter().Status().Problems, named) {
							return true
						}
					}
					return false
				})
			})
		})
	}
}

// One node of three was forgotten when the others got a key for gossip. Status names it as soon as the first goes a step further,
// while nothing is lost yet.
func TestStatusNamesNodeWithoutGossipKey(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		for _, name := range []string{"forgotten", "between", "further"} {
			c.launch(name, gossiping(map[string]gossip.Mode{"between": gossip.AcceptEncrypted, "further": gossip.DialEncrypted}[name]))
		}
		testwait.Until(t, "status names the cause and the remedy", func() bool {
			return slices.ContainsFunc(c.by["further"].Cluster().Reporter().Status().Problems, func(text string) bool {
				return strings.Contains(text, "this node encrypts gossip, but the other node does not. Move all nodes through these stages, one stage at a time: no gossip key, then --gossip-key-mode accept, dial and require")
			})
		})
	})
}
