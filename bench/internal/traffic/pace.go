package traffic

import (
	"context"
	"slices"
	"sync"
	"time"
)

// An Exchange is the outcome of one request. Without a response its Status is 0.
type Exchange struct {
	Response
	Took time.Duration
}

// Pace sends one request a second over each connection, evenly spaced, for the given period. A
// connection that waits longer for a response sends fewer, and never catches up in a burst. Pace
// returns when no request is in flight; each waits for at most patience.
func (p *Pool) Pace(ctx context.Context, period, patience time.Duration) []Exchange {
	start := time.Now()
	exchanges := make([][]Exchange, len(p.conns))
	var senders sync.WaitGroup
	for i, c := range p.conns {
		senders.Go(func() {
			due := time.Second * time.Duration(i) / time.Duration(len(p.conns))
			for ; due < period && ctx.Err() == nil; due = max(due+time.Second, time.Since(start)) {
				time.Sleep(due - time.Since(start))
				began := time.Now()
				c.setDeadline(began.Add(patience))
				r, _ := c.do(p.sources[i]()) // an error shows as status 0
				exchanges[i] = append(exchanges[i], Exchange{r, time.Since(began)})
			}
		})
	}
	senders.Wait()
	return slices.Concat(exchanges...)
}
