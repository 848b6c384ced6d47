package peer

import (
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// listenAndClose returns a port that closes each connection at once, until the test ends.
func (nw *network) listenAndClose(t *testing.T) net.Listener {
	t.Helper()
	lis := nw.listen(t, "127.0.0.1:0")
	t.Cleanup(func() { _ = lis.Close() })
	go func() {
		for {
			conn, err := lis.Accept()
			if err != nil {
				return
			}
			_ = conn.Close()
		}
	}()
	return lis
}

// Two members gossip with each other but cannot connect. That is logged as a warning: nothing else tells why neither
// becomes ready.
func TestMemberThatCannotBeReachedIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		closing := nw.listenAndClose(t)
		m, addr := nw.start(t, "m", 1), closing.Addr().String()
		m.SetPeers([]Address{{Name: "other", Addr: addr, Boot: 1}})
		testwait.Until(t, "the log names the member, its address and the cause", func() bool {
			return len(m.log.Lines(`level=WARN msg="peer: a node cannot be reached" node=other reason="cannot connect to the node's peer port`)) > 0 && len(m.log.Lines("addr="+addr+` error=`)) > 0
		})
		if all := m.UnreachableMembers(); len(all) != 1 || all[0].Name != "other" || all[0].Addr != addr || all[0].Reason == "" {
			t.Errorf("unreachable members: %v", all)
		}
	})
}

// Once the member can be reached the log says so, as nothing else tells when the problem has ended. The operator who asks for its state
// meanwhile learns the port that does not answer.
func TestMemberThatIsReachedAgainIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		closing := nw.listenAndClose(t)
		addr := closing.Addr().String()
		m := nw.start(t, "m", 1)
		m.SetPeers([]Address{{Name: "other", Addr: addr, Boot: 1}})
		testwait.Until(t, "the log names the member", func() bool { return len(m.log.Lines(`msg="peer: a node cannot be reached" node=other`)) > 0 })
		if _, err := m.Transport.Status(t.Context(), "other"); err == nil || err.Error() != "there is no connection to other at "+addr {
			t.Errorf("its state: %v", err)
		}
		const again = `level=INFO msg="peer: a node is reachable again" node=other`
		if lines := m.log.Lines(again); len(lines) > 0 {
			t.Errorf("it is not reached yet: %q", lines)
		}
		_ = closing.Close()
		other := nw.startAt(t, nw.listen(t, addr), "other", 1)
		other.SetPeers([]Address{{Name: "m", Addr: m.addr, Boot: 1}})
		testwait.Until(t, "the log says that the member is reached", func() bool { return len(m.log.Lines(again)) > 0 })
		if lines := m.log.Lines(again); len(lines) != 1 {
			t.Errorf("one line is enough: %q", lines)
		}
	})
}

// One of two members dials TLS, and the other speaks plain text. The log and the reason name the cause.
func TestMemberThatSpeaksPlainTextIsReported(t *testing.T) {
	t.Parallel()
	plain := realSockets.start(t, "plain", 1)
	secured := realSockets.start(t, "secured", 1, func(c *Config) {
		c.DialOptions = []grpc.DialOption{grpc.WithTransportCredentials(credentials.NewTLS(nil))}
	})
	secured.SetPeers([]Address{{Name: "plain", Addr: plain.addr, Boot: 1}})
	testwait.Until(t, "the log names the member and the cause", func() bool {
		return len(secured.log.Lines(`level=WARN msg="peer: a node cannot be reached" node=plain reason="`+errNoTLS.Error()+`" addr=`+plain.addr)) > 0
	})
	if all := secured.UnreachableMembers(); len(all) != 1 || all[0].Name != "plain" || all[0].Reason != errNoTLS.Error() {
		t.Errorf("unreachable members: %v", all)
	}
}

func TestShouldBeConnected(t *testing.T) {
	t.Parallel()
	now := time.Now()
	long, short := now.Add(-connectGrace-time.Second), now.Add(-connectGrace+time.Second)
	for what, c := range map[string]struct {
		node  *node
		apart time.Time
		want  bool
	}{
		"listed for long, never connected": {&node{listed: true, listedSince: long}, long, true},
		"only just listed":                 {&node{listed: true, listedSince: short}, long, false},
		"connected a moment ago":           {&node{listed: true, listedSince: long}, short, false},
		"not listed":                       {&node{listedSince: long}, long, false},
		"its process has ended":            {&node{listed: true, listedSince: long, ended: true, boot: 3, listedBoot: 3}, long, false},
		"a later process does not answer":  {&node{listed: true, listedSince: long, ended: true, boot: 3, listedBoot: 4}, long, true},
	} {
		if got := c.node.shouldBeConnected(c.apart, now); got != c.want {
			t.Errorf("%s: %v, want %v", what, got, c.want)
		}
	}
}
