package peer

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// A node asks for new connections when its certificates were replaced. No call is lost by that: each is
// answered, or was not sent and can be sent to another node.
func TestNoCallIsLostOnGoAway(t *testing.T) {
	shorttest.Skip(t)
	a := realSockets.start(t, "a", 1)
	b := realSockets.start(t, "b", 1, func(c *Config) {
		c.ServerOptions = append(c.ServerOptions, grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: 300 * time.Millisecond}))
	})
	connectAll(t, a, b)
	var (
		callers       sync.WaitGroup
		over          atomic.Bool
		decided, lost atomic.Int64
	)
	for range 20 {
		callers.Go(func() {
			for !over.Load() {
				switch got := a.forwardOne("b", &Call{Kind: Check, Tier: "free", Cost: 1}); {
				case got.Unknown || got.Err != nil:
					lost.Add(1)
				case !got.Undecided:
					decided.Add(1)
				}
			}
		})
	}
	before := b.restartCount()
	testwait.Until(t, "connections were replaced", func() bool { return b.restartCount() >= before+5 })
	answered := decided.Load()
	testwait.Until(t, "calls are answered on a new one", func() bool { return decided.Load() > answered })
	over.Store(true)
	callers.Wait()
	if n := lost.Load(); n > 0 {
		t.Errorf("%d calls were lost, %d answered", n, decided.Load())
	}
}
