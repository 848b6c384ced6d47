package httpauth

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// The context has no timer until somebody waits for it. Then it ends at its deadline, with the context below, or when it is cancelled.
func TestTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		below, end := context.WithCancel(t.Context())
		begun := time.Now()
		for name, c := range map[string]struct {
			end  func(*timeout)
			took time.Duration
			err  error
		}{
			"the deadline": {func(*timeout) {}, time.Second, context.DeadlineExceeded},
			"cancelled":    {(*timeout).cancel, 0, context.Canceled},
		} {
			begun = time.Now()
			ctx := &timeout{Context: below, deadline: begun.Add(time.Second)}
			if at, ok := ctx.Deadline(); !ok || !at.Equal(begun.Add(time.Second)) || ctx.Err() != nil {
				t.Errorf("%s: the deadline is %v, and the error %v", name, at, ctx.Err())
			}
			done := ctx.Done()
			c.end(ctx)
			<-done
			if took := time.Since(begun); took != c.took || !errors.Is(ctx.Err(), c.err) {
				t.Errorf("%s: ended after %v with %v", name, took, ctx.Err())
			}
			ctx.cancel()
		}
		ctx := &timeout{Context: below, deadline: time.Now().Add(time.Second)}
		end()
		if ctx.Err() == nil {
			t.Error("the context below has ended, and this one has not")
		}
		if <-ctx.Done(); time.Since(begun) > time.Second {
			t.Error("it waits for its deadline though the context below has ended")
		}
		ctx.cancel()
	})
}
