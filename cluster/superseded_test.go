package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// Of two nodes with one name the younger one stays. The older one is superseded, and logs it once, as all others would refuse it for
// good: it once filled its log instead, and kept the processors busy.
func TestTheYoungerOfANameSupersedes(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		var log, youngerLog testlog.Log
		older := begin(t, nw, "s", &log)
		other := begin(t, nw, "o", new(testlog.Log), older.GossipAddr())
		younger := begin(t, nw, "s", &youngerLog, other.GossipAddr())
		testwait.Receive(t, "the older is superseded", older.Superseded())
		if left := older.Drain(t.Context()); left == 0 {
			t.Error("the superseded node has handed its partitions over, though the others refuse it")
		}
		select {
		case <-younger.Superseded():
			t.Error("the younger is superseded")
		case <-other.Superseded():
			t.Error("another node is superseded")
		case <-time.After(2 * namesakeWait):
		}
		if n := len(log.Lines("a newer node has the same name")); n != 1 {
			t.Errorf("it was logged %d times", n)
		}
		if addresses := fmt.Sprintf("name=s this=%s other=%s", older.GossipAddr(), younger.GossipAddr()); len(log.Lines(addresses)) != 1 {
			t.Errorf("the older does not log %s: %s", addresses, log.String())
		}
		youngerLog.Await(t, fmt.Sprintf("name=s this=%s other=%s", younger.GossipAddr(), older.GossipAddr()))
		if n := len(log.Lines()); n > 30 {
			t.Errorf("%d lines were logged", n)
		}
	})
}
