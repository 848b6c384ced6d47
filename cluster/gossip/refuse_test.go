package gossip

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

var (
	keyOld = bytes.Repeat([]byte{1}, 16)
	keyNew = bytes.Repeat([]byte{2}, 32)
)

// stranger starts a cluster of two and a node that cannot be a member of it, and checks that none of them
// ever takes the other for one.
func stranger(t *testing.T, nw Network, ours, theirs func(*Config)) (a, x *testlog.Log) {
	t.Helper()
	a, x = new(testlog.Log), new(testlog.Log)
	nodes := startAll(t, nw, 2, func(i int, c *Config) {
		if i == 0 {
			c.Log = a.Logger(slog.LevelInfo)
		}
		if ours != nil {
			ours(c)
		}
	})
	c := configOf("x", nodes[0].Addr(), nodes[1].Addr())
	c.Log = x.Logger(slog.LevelInfo)
	if ours != nil {
		ours(&c)
	}
	theirs(&c)
	other := start(t, nw, c)
	testwait.Until(t, "the cluster says whom it refuses", func() bool { return len(a.Lines("WARN", "rejected")) > 0 })
	during(t, 5*defaults.Rejoin, "neither takes the other for a member", func() bool {
		known := names(nodes[0]) + names(nodes[1])
		return !strings.Contains(known, "x") && names(other) == "x" && !other.Joined()
	})
	return a, x
}

// Nodes that differ in what must agree refuse each other; both say so once, with what each has.
func TestIncompatibleNodesAreRefused(t *testing.T) {
	for what, c := range map[string]struct {
		change  func(*Config)
		says    string
		ours, x string
	}{
		"ring":     {func(c *Config) { c.Meta.Ring = 0x123 }, "ring configuration", "0000000000000abc", "0000000000000123"},
		"keys":     {func(c *Config) { c.Meta.Keys = 0x456 }, "key file", "0000000000000def", "0000000000000456"},
		"protocol": {func(c *Config) { c.Meta.Protocol = 2 }, "protocol version", "1", "2"},
	} {
		t.Run(what, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw Network) {
				a, x := stranger(t, nw, nil, c.change)
				if got := a.Lines("WARN", "rejected", "member=x", c.says, "ours "+c.ours, "theirs "+c.x); len(got) != 1 {
					t.Errorf("the cluster says %d times what differs: %q", len(got), a.Lines())
				}
				testwait.Until(t, "the refused node says so too", func() bool {
					return len(x.Lines("WARN", "rejected", "member=a", c.says, "ours "+c.x, "theirs "+c.ours)) == 1
				})
			})
		})
	}
}

// What cannot even be read is refused with what is known of it.
func TestUnreadableNodesAreRefused(t *testing.T) {
	encrypted := func(c *Config) { c.Keys = [][]byte{keyOld} }
	for what, c := range map[string]struct {
		ours, theirs func(*Config)
		says         string
	}{
		"another key":   {encrypted, func(c *Config) { c.Keys = [][]byte{keyNew} }, "uses an unknown gossip key"},
		"no key":        {encrypted, func(c *Config) { c.Keys = nil }, "the other node does not"},
		"a key":         {nil, encrypted, "the other node encrypts gossip, but this node does not"},
		"another label": {nil, func(c *Config) { c.Label = "staging" }, "a different --label"},
	} {
		t.Run(what, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw Network) {
				a, x := stranger(t, nw, c.ours, c.theirs)
				if got := a.Lines("WARN", "rejected", "host=127.0.0.1", c.says); len(got) != 1 {
					t.Errorf("the cluster says %d times what differs: %q", len(got), a.Lines())
				}
				testwait.Until(t, "the other says that it reached nobody", func() bool { return len(x.Lines("WARN", "no other node has been reached")) > 0 })
			})
		})
	}
}

func TestForeignLabelsAreLogged(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		a, _ := stranger(t, nw, func(c *Config) { c.Label = "production" }, func(c *Config) { c.Label = "staging" })
		if len(a.Lines(`staging`)) == 0 {
			t.Errorf("the other's label is not logged: %q", a.Lines())
		}
	})
}

// A port scan or a probe opens a connection and sends nothing. That is no node of another cluster.
func TestConnectionWithoutDataIsNoRefusedNode(t *testing.T) {
	t.Parallel()
	var log testlog.Log
	c := configOf("a")
	c.Label = "production"
	c.Log = log.Logger(slog.LevelDebug)
	g := start(t, realSockets, c)
	conn, err := net.Dial("tcp", g.Addr())
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the end of the connection is logged", func() bool { return len(log.Lines("closing a connection", "127.0.0.1")) > 0 })
	if refused := g.Refusals(); refused["label"] != 0 || len(log.Lines("level=WARN", "rejected")) != 0 {
		t.Errorf("refused %v: %q", refused, log.Lines())
	}
}

// answering returns a port that sends answer on each connection, and closes it.
func answering(t *testing.T, nw Network, answer string) net.Listener {
	t.Helper()
	l := listen(t, nw)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 64<<10)) // else closing resets the connection
			_, _ = conn.Write([]byte(answer))
			_ = conn.Close()
		}
	})
	t.Cleanup(func() { l.Close(); serving.Wait() })
	return l
}

// A node that answers is running, whatever its version of memberlist says. One whose answer breaks off may have died.
func TestARefusalNeedsNoKnownWords(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		const failure = "\x0d\x81\xa5Error\xa9new words" // the type of the message, and a map in MessagePack
		for answer, refused := range map[string]bool{failure: true, failure[:5]: false} {
			var log testlog.Log
			c := configOf("x", answering(t, nw, answer).Addr().String())
			c.Log = log.Logger(slog.LevelInfo)
			x := start(t, nw, c)
			testwait.Until(t, "it has tried to join", func() bool { return len(log.Lines("no other node has been reached")) > 0 })
			if err := x.Refusal(); (err != nil) != refused || refused && !strings.Contains(err.Error(), "new words") {
				t.Errorf("after the answer %q the refusal is %v", answer, err)
			}
		}
	})
}

// Each text that stands for a reason is one that memberlist really writes.
func TestMemberlistHasTheTextsOfRefusals(t *testing.T) {
	inBubble(t, func(t *testing.T, nw Network) {
		newKey := func(m Mode) func(*Config) { return func(c *Config) { c.Keys, c.KeyMode = [][]byte{keyNew}, m } }
		cases := map[string]struct {
			dials, answers func(*Config)
			logged         bool // by the node that answers; else it is in the error of the one that dials
		}{
			"packet failed: no installed keys could decrypt": {in(""), in(RequireEncrypted), true},
			"remote error: no installed keys could decrypt":  {in(DialEncrypted), newKey(AcceptEncrypted), false},
			"installed keys could decrypt":                   {in(RequireEncrypted), newKey(RequireEncrypted), false},
			"remote error: encryption is configured":         {in(AcceptEncrypted), in(RequireEncrypted), false},
			"remote error: remote state is encrypted":        {in(DialEncrypted), in(""), false},
			"remote state is not encrypted":                  {in(RequireEncrypted), in(""), false},
			"encryption is not configured":                   {in(""), in(RequireEncrypted), false},
			"unacceptable label":                             {func(c *Config) { c.Label = "staging" }, in(""), true},
		}
		for _, r := range refusals {
			c, ok := cases[r.text]
			if !ok {
				t.Fatalf("%q needs a case", r.text)
			}
			var log testlog.Log
			ours, theirs := configOf("x"), configOf("a")
			c.dials(&ours)
			c.answers(&theirs)
			theirs.Log = log.Logger(slog.LevelInfo)
			x, a := start(t, nw, ours), start(t, nw, theirs)
			testwait.Until(t, "memberlist says "+r.text, func() bool {
				if c.logged {
					x.list.Ping(a.transport.id, net.UDPAddrFromAddrPort(a.addr))
					return len(log.Lines("rejected", "host=127.0.0.1", r.reason, "cause="+r.label)) > 0
				}
				answered, err := x.transport.join(x.list, a.addr, false)
				return answered && err != nil && refusalIn(err.Error()) != nil && *refusalIn(err.Error()) == r
			})
		}
	})
}

// Whoever names another port in --join, of the same node or of another program, hears that the port is wrong, and not that gossip keys or
// versions differ.
func TestAWrongPortIsNamed(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]struct{ answer, says string }{
		"gRPC":               {"\x00\x00\x06\x04\x00\x00\x00\x00\x00", errNoGossip.Error()},
		"HTTP":               {"HTTP/1.1 400 Bad Request\r\n\r\n", errNoGossip.Error()},
		"TLS":                {"\x15\x03\x01\x00\x02\x02\x46", errNoGossip.Error()},
		"one without answer": {"", errNoAnswer.Error()},
	} {
		for _, keys := range [][][]byte{nil, {keyOld}} {
			t.Run(fmt.Sprintf("%s, %d keys", what, len(keys)), func(t *testing.T) {
				t.Parallel()
				l := answering(t, realSockets, c.answer)
				var log testlog.Log
				of := configOf("a", l.Addr().String())
				of.Keys, of.Log = keys, log.Logger(slog.LevelInfo)
				g := start(t, realSockets, of)
				testwait.Until(t, "the log names the address and the cause", func() bool {
					return len(log.Lines("WARN", "no other node has been reached", l.Addr().String(), c.says)) > 0
				})
				if g.Refusal() != nil || len(log.Lines("rejected")) > 0 || !strings.Contains(g.Unreached().Error(), c.says) {
					t.Errorf("refusal %v, unreached %v: %q", g.Refusal(), g.Unreached(), log.Lines())
				}
			})
		}
	}
}

// Keys are exchanged in three rollouts, at each of which every node hears every other, whoever has
// started anew.
func TestKeysAreExchanged(t *testing.T) {
	for what, keys := range map[string][2][][]byte{
		"the new one is known":   {{keyOld}, {keyOld, keyNew}},
		"the new one encrypts":   {{keyOld, keyNew}, {keyNew, keyOld}},
		"the old one is dropped": {{keyNew, keyOld}, {keyNew}},
	} {
		t.Run(what, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw Network) {
				var log testlog.Log
				nodes := startAll(t, nw, 4, func(i int, c *Config) {
					c.Keys = keys[i%2]
					c.Log = log.Logger(slog.LevelInfo)
				})
				for i, from := range nodes {
					m := memberNamed(from, string(rune('a'+i)))
					m.Policy = uint64(i + 1)
					if err := from.Update(m); err != nil {
						t.Fatal(err)
					}
					for _, g := range nodes {
						testwait.Until(t, "news of one are heard by all", func() bool { return memberNamed(g, m.Name).Policy == m.Policy })
					}
				}
				if got := log.Lines("rejected"); len(got) != 0 {
					t.Errorf("%q", got)
				}
			})
		})
	}
}

// A node knows that running members of its cluster refuse it, until they have gone. Nodes of another label
// belong to another cluster.
func TestRefusalLastsAsLongAsTheRefusing(t *testing.T) {
	encrypted := func(c *Config) { c.Keys = [][]byte{keyOld} }
	for what, c := range map[string]struct {
		ours, theirs func(*Config)
		refused      bool
	}{
		"key file":           {nil, func(c *Config) { c.Meta.Keys = 0x456 }, true},
		"protocol":           {nil, func(c *Config) { c.Meta.Protocol = 2 }, true},
		"another gossip key": {encrypted, func(c *Config) { c.Keys = [][]byte{keyNew} }, true},
		"no gossip key":      {encrypted, func(c *Config) { c.Keys = nil }, true},
		"a gossip key":       {nil, encrypted, true},
		"label":              {nil, func(c *Config) { c.Label = "staging" }, false},
	} {
		t.Run(what, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw Network) {
				of := configOf("a")
				if c.ours != nil {
					c.ours(&of)
				}
				member := start(t, nw, of)
				other := configOf("x", member.Addr())
				var log testlog.Log
				other.Log = log.Logger(slog.LevelInfo)
				c.theirs(&other)
				x := start(t, nw, other)
				testwait.Until(t, "the other has tried to join", func() bool { return len(log.Lines("no other node has been reached")) > 0 })
				if err := x.Refusal(); (err != nil) != c.refused {
					t.Fatalf("refused: %v, want %v", err, c.refused)
				}
				if err := member.Shutdown(); err != nil {
					t.Fatal(err)
				}
				testwait.Until(t, "nobody refuses it any more", func() bool { return x.Refusal() == nil })
			})
		})
	}
}

// What memberlist logs of two nodes of which only one encrypts depends on who had dialled. The reason is the same.
func TestReasonSaysWhoEncrypts(t *testing.T) {
	t.Parallel()
	for line, want := range map[string][2]string{
		"failed to receive: encryption is configured but remote state is not encrypted from=10.0.0.1:4242":                    {"host=10.0.0.1", onlyWeEncrypt},
		"failed to receive: remote state is encrypted and encryption is not configured from=[fd00::1]:4242":                   {"host=[fd00::1]", onlyTheyEncrypt},
		"Push/Pull with node-1-abcdefgh2345 failed: remote error: encryption is configured but remote state is not encrypted": {"host=node-1", onlyTheyEncrypt},
		"Push/Pull with node-1-abcdefgh2345 failed: remote error: remote state is encrypted and encryption is not configured": {"host=node-1", onlyWeEncrypt},
		"Push/Pull with node-1-abcdefgh2345 failed: remote state is encrypted and encryption is not configured":               {"host=node-1", onlyTheyEncrypt},
	} {
		var log testlog.Log
		j := memberlistLog{incidents: diagnosis.NewLog(log.Logger(slog.LevelInfo))}
		if _, err := j.Write([]byte("[ERR] memberlist: " + line + "\n")); err != nil {
			t.Fatal(err)
		}
		if len(log.Lines("rejected", want[0], want[1], "cause=gossip_key")) != 1 {
			t.Errorf("%s: %q, want %q", line, log.Lines(), want)
		}
	}
}
