package peer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// A node is unreachable when its connections have ended, and also when they stay open and nothing comes.
func TestUnreachableFor(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.start(t, "a", 1), nw.start(t, "b", 1)
		if a.UnreachableFor("b") == 0 {
			t.Error("a can ask b, which it does not know")
		}
		way := nw.connectThroughRelay(t, a, b)
		b.Send("a", &ownership.Message{Frame: new(ownership.Frame)}) // its last frame
		synctest.Wait()
		time.Sleep(ownership.FailoverTimeout)
		if got := a.UnreachableFor("b"); got != 0 {
			t.Errorf("b is unreachable for %v before the timeout has passed", got)
		}
		time.Sleep(time.Millisecond)
		if got := a.UnreachableFor("b"); got != time.Millisecond || !a.connected("b") {
			t.Errorf("1 ms after the timeout b is unreachable for %v; connected: %v", got, a.connected("b"))
		}
		way.closeConnections()
		b.stop()
		testwait.Until(t, "a is not connected", func() bool {
			_, connected := a.findNode("b").forwarder.connection()
			return !connected
		})
		if a.UnreachableFor("b") == 0 {
			t.Error("a can ask b, which has ended")
		}
	})
}
