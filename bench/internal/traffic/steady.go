package traffic

import (
	"context"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/load"
)

// Steady is a client that sends requests at a fixed rate. Whenever a request is due while all of
// its connections are busy, it opens another one.
type Steady struct {
	Address string
	Request []byte
	Rate    float64 // requests a second
	For     time.Duration
	Timeout time.Duration // of each request
}

// An Exchange is the outcome of one request. Without a response its Status is 0.
type Exchange struct {
	Response
	Took time.Duration
}

// Run sends the requests, and returns when none is in flight.
func (s Steady) Run(ctx context.Context) []Exchange {
	var (
		conns     []*conn
		mu        sync.Mutex // guards exchanges
		exchanges []Exchange
	)
	load.Open{Rate: s.Rate, For: s.For}.Run(ctx, func() load.Call {
		c := &conn{address: s.Address}
		conns = append(conns, c)
		return func(context.Context) error {
			began := time.Now()
			c.setDeadline(began.Add(s.Timeout))
			r, err := c.do(s.Request)
			mu.Lock()
			defer mu.Unlock()
			exchanges = append(exchanges, Exchange{r, time.Since(began)})
			return err
		}
	})
	for _, c := range conns {
		c.close()
	}
	return exchanges
}
