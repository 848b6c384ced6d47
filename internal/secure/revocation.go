package secure

import (
	"context"
	"crypto/tls"
	"sync"
)

// A broadcast wakes all goroutines that wait for the next event. The zero value is ready to use.
type broadcast struct {
	mu      sync.Mutex
	waiting chan struct{} // nil: nobody waits
}

// next returns a channel that the next call of send closes.
func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == nil {
		b.waiting = make(chan struct{})
	}
	return b.waiting
}

func (b *broadcast) send() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting != nil {
		close(b.waiting)
		b.waiting = nil
	}
}

// Revoked watches a long-lived call, such as a stream, that Check has accepted with this state and
// token. The returned channel receives Check's error once the token is removed from the port's file,
// and the server must then end the call. The token is checked only when the files change, so the
// call's messages cost nothing extra. ctx must end when the call does.
//
// The result is nil, and so blocks forever, if the call doesn't depend on a token.
//
// A revoked call is not counted as a rejection: in every rotation, streams still carry the old token
// although their clients have the new one.
func (c *Caller) Revoked(ctx context.Context, state *tls.ConnectionState, token string) <-chan error {
	if c.Check(state, "") == nil {
		return nil
	}
	revoked := make(chan error, 1)
	go func() {
		for {
			reloaded := c.guard.reloaded.next() // before the check, so that no reload is missed
			if err := c.Check(state, token); err != nil {
				revoked <- err
				return
			}
			select {
			case <-reloaded:
			case <-ctx.Done():
				return
			}
		}
	}()
	return revoked
}
