package gossip

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// If only UDP or only TCP is closed on the way to a member, it stays a member. The nodes say what to open, until it is open.
func TestAPortThatIsClosedForUDPOrTCP(t *testing.T) {
	for _, network := range []string{"udp", "tcp"} {
		t.Run(network, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw Network) {
				var closed atomic.Pointer[string] // the address to which a sends nothing by network
				closed.Store(new(string))
				var log testlog.Log
				nodes := startAll(t, nw, 3, func(i int, c *Config) {
					if i == 0 {
						c.Timing.Sync = time.Second // each exchange dials one member at random, and one must pick b
						c.Log = log.Logger(slog.LevelInfo)
						c.Network = cutNetwork{nw, func(by, addr string) bool { return by == network && addr == *closed.Load() }}
					}
				})
				during(t, time.Minute, "open ports are no problem", func() bool { return len(nodes[0].Closed()) == 0 })
				b := nodes[1].Addr()
				closed.Store(&b)
				testwait.Until(t, "a says what is closed", func() bool { return len(nodes[0].Closed()) > 0 })
				upper := strings.ToUpper(network)
				remedy := "Open the gossip ports for " + upper + " in both directions"
				says := fmt.Sprintf("gossip over %s does not reach b (%s). %s", upper, b, remedy)
				if got := nodes[0].Closed(); names(nodes[0]) != "a b c" || len(got) != 1 || !strings.HasPrefix(got[0], says) {
					t.Errorf("members %s: %q, want %q", names(nodes[0]), got, says)
				}
				testwait.Until(t, "so does the log", func() bool {
					return len(log.Lines("WARN", upper+" traffic does not reach a node", "member=b", b, remedy)) == 1
				})
				closed.Store(new(string))
				testwait.Until(t, "all is well again", func() bool { return len(nodes[0].Closed()) == 0 })
			})
		})
	}
}

// A process that was paused has heard nobody for long, and takes no port for closed.
func TestAPauseClosesNoPort(t *testing.T) {
	p, log := paths{to: make(map[netip.AddrPort]path)}, diagnosis.NewLog(slog.New(slog.DiscardHandler))
	b := life{meta: Meta{Name: "b"}, addr: netip.MustParseAddrPort("10.0.0.2:7946")}
	closed := func() []string {
		p.review(map[string]life{"b-1": b}, 2)
		return p.closed(log)
	}
	for range 10 {
		if p.answered(b.addr); len(closed()) > 0 {
			t.Fatal(p.closed(log))
		}
	}
	if found := closed(); len(found) > 0 {
		t.Error(found)
	}
	if len(closed()) == 0 {
		t.Error("a member that never answers is no problem")
	}
}
