package upstream

import (
	"context"
	"sync/atomic"
)

type interruptKey struct{}

// InterruptUploadWith returns a context whose requests call interrupt when an upstream that speaks HTTP/2
// wants no more of their body. interrupt must end a blocked Read of the body. It may run in any goroutine,
// and after the response has ended.
//
// Without it, a response or an error isn't over until the client sends more, which the client of a
// bidirectional stream may never do.
func InterruptUploadWith(ctx context.Context, interrupt func()) context.Context {
	return context.WithValue(ctx, interruptKey{}, interrupt)
}

// An uploadEnd calls interrupt once the pool has both sent a request's headers over HTTP/2 and closed its
// body, in either order. The pool also closes the body of an attempt that has sent nothing, and the next
// attempt needs that body.
type uploadEnd struct {
	interrupt func()        // may be nil
	events    atomic.Uint32 // of the current attempt
}

const (
	overHTTP2 = 1 << iota
	headersSent
	bodyClosed
)

// begin starts an attempt.
func (u *uploadEnd) begin(http2 bool) {
	u.events.Store(0)
	if http2 {
		u.note(overHTTP2)
	}
}

func (u *uploadEnd) note(event uint32) {
	if u.events.Or(event)|event == overHTTP2|headersSent|bodyClosed && u.interrupt != nil {
		u.interrupt()
	}
}
