package cluster

import (
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/limiter"
)

// A start that fails returns its error although the disk hangs. Here the journal hangs as it reads the clock for its last write.
func TestAFailedStartDoesNotWaitForTheDiskForEver(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var hangs, hung atomic.Bool
		diskIsBack, errTaken := make(chan struct{}), errors.New("the port is taken")
		_, err := Start(Config{
			Name: "a", Partitions: 3, Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", Secret: []byte("the secret of the cluster"), MaxKeys: 10, DataDir: dir,
			Rules: Rules{Policy: "p", Tier: func(string) *limiter.Tier { return nil }, Horizon: time.Minute, LargestLimit: 100},
			Clock: func() limiter.Instant { return 1 << 50 }, Log: slog.New(slog.DiscardHandler),
			Wall: func() time.Time {
				if hangs.Load() {
					hung.Store(true)
					<-diskIsBack
				}
				return time.Now()
			},
			Listen: func(string) (net.Listener, error) {
				synctest.Wait() // until the journal is idle
				hangs.Store(true)
				return nil, errTaken
			},
		})
		if !errors.Is(err, errTaken) || !hung.Load() {
			t.Errorf("Start returns %v, and the journal hung: %t", err, hung.Load())
		}
		close(diskIsBack)
	})
}
