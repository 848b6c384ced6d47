package operator

import (
	"context"
	"errors"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

const (
	// A call that failed is repeated after firstRetry, and then after twice as long each time.
	firstRetry   = 2 * time.Millisecond
	slowestRetry = 16 * time.Millisecond // for a single key
)

// keyWait is how long a call about one key waits for a partition that moves or lacks its permit.
const keyWait = time.Second

// untilDecided repeats ask while it fails with limiter.ErrUndecided, by which nothing has changed. Without that, a partition that
// moves would end the reset of a key between two of its meters. It gives up after keyWait or when ctx ends, and returns
// the last result of ask. It does not interrupt ask.
func untilDecided[T any](ctx context.Context, ask func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, keyWait)
	defer cancel()
	for delay := firstRetry; ; delay = min(2*delay, slowestRetry) {
		answer, err := ask()
		if !errors.Is(err, limiter.ErrUndecided) {
			return answer, err
		}
		select {
		case <-ctx.Done():
			return answer, err
		case <-time.After(delay):
		}
	}
}

const (
	// usageWait is how long reading or setting usage takes at most. That covers a failover.
	usageWait = 5 * time.Second
	// HolderWait is how long one request to a holder may take, so that the items of a holder that has
	// stopped responding can still go to its successor.
	HolderWait = 2 * time.Second
)

// retryUntilDone calls try until it returns true, ctx ends, or usageWait has passed. Each try has
// HolderWait.
func retryUntilDone(ctx context.Context, try func(context.Context) (done bool)) {
	giveUp := time.After(usageWait)
	for delay := firstRetry; ; delay = min(2*delay, ownership.HeartbeatInterval) {
		limited, cancel := context.WithTimeout(ctx, HolderWait)
		done := try(limited)
		if cancel(); done {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-giveUp:
			return
		case <-time.After(delay):
		}
	}
}
