package traffic

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// SendAll sends the requests 0 to n-1 over the given number of connections. It repeats each, after
// a pause, until its response has the wanted status. It only fails if ctx ends first.
func SendAll(ctx context.Context, address string, connections, n int, request func(int) []byte, status int) error {
	const pause, timeout = 100 * time.Millisecond, 10 * time.Second
	var next, done, lastStatus atomic.Int64
	var senders sync.WaitGroup
	for range connections {
		senders.Go(func() {
			c := conn{address: address}
			defer c.close()
			for i := int(next.Add(1)) - 1; i < n && ctx.Err() == nil; {
				c.setDeadline(time.Now().Add(timeout))
				if r, _ := c.do(request(i)); r.Status != status { // an error shows as status 0
					lastStatus.Store(int64(r.Status))
					time.Sleep(pause)
					continue
				}
				done.Add(1)
				i = int(next.Add(1)) - 1
			}
		})
	}
	senders.Wait()
	if int(done.Load()) < n {
		return fmt.Errorf("only %d of %d requests got status %d, and the last other status was %d: %w", done.Load(), n, status, lastStatus.Load(), ctx.Err())
	}
	return nil
}
