package client

import (
	"container/list"
	"context"
	"sync"
)

const (
	// maxRetrying is how many releases are retried at a time. Each keeps its turn during the pause
	// after a failure, so the nodes get fewer than 100 retries a second in a long outage, however
	// many releases are pending. A success has no pause, so the queue empties quickly afterwards.
	maxRetrying = 32

	// maxAwaitingRetry limits memory if acquisitions succeed while releases keep failing. In an
	// outage the queue only gets the leases that were held when it began.
	maxAwaitingRetry = 50_000
)

// A retryGate lets failed releases take turns. The zero value is ready to use.
type retryGate struct {
	mu       sync.Mutex // guards the rest
	retrying int
	waiting  list.List // of chan struct{}; empty unless retrying is maxRetrying
}

// enter waits for a turn, which the caller ends with leave. It returns false if ctx ends first or
// the queue is full. An urgent caller goes to the front of the queue.
func (g *retryGate) enter(ctx context.Context, urgent bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if ctx.Err() != nil || g.waiting.Len() >= maxAwaitingRetry {
		return false
	}
	if g.retrying < maxRetrying {
		g.retrying++
		return true
	}
	turn := make(chan struct{}, 1)
	place := g.waiting.PushBack(turn)
	if urgent {
		g.waiting.MoveToFront(place)
	}
	g.mu.Unlock()
	select {
	case <-turn:
		g.mu.Lock()
		return true
	case <-ctx.Done():
		g.mu.Lock()
		g.waiting.Remove(place)
		return len(turn) > 0 // the turn came at the same moment, and must be passed on
	}
}

// leave passes the caller's turn to the first in the queue.
func (g *retryGate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	first := g.waiting.Front()
	if first == nil {
		g.retrying--
		return
	}
	if turn, ok := g.waiting.Remove(first).(chan struct{}); ok {
		turn <- struct{}{}
	}
}
