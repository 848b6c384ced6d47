package httplimit

import (
	"context"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
)

type leaseContextKey struct{}

// TakeLease returns a lease for a goroutine that goes on with the run after the handler has returned. The run keeps its
// slot, whatever the response, until the goroutine releases the lease. ctx is that of the request. Call TakeLease in
// the handler and not in the goroutine, as the slot may be free by then.
//
//	lease := httplimit.TakeLease(r.Context())
//	go func() {
//		defer lease.Release(context.Background())
//		...
//	}()
//	w.WriteHeader(http.StatusAccepted)
//
// If the request is not a run, or passed without a decision, the lease is nil: its methods do nothing.
func TakeLease(ctx context.Context) *client.Lease { return LeaseFromContext(ctx).Share() }

// LeaseFromContext returns the lease of the run that a handler serves. ctx is that of the request. Use it to learn that
// the slot is lost (client.Lease.Lost), or to give its ID to a worker in another process. You need not release it: that
// is done when the handler returns. A goroutine that goes on needs [TakeLease].
//
// If the request is not a run, or passed without a decision, the lease is nil: its methods do nothing.
func LeaseFromContext(ctx context.Context) *client.Lease {
	if s := settlementOf(ctx); s != nil {
		s.middleware.reachable.Store(true) // the handler can settle the lease itself
	}
	l, _ := ctx.Value(leaseContextKey{}).(*client.Lease)
	return l
}

// Finish gives up the lease of a request that was answered with status. After 202 it is detached, for a worker in
// another process. Otherwise it is released, which frees the slot unless another holder is left, see [TakeLease]. It
// blocks as long as one call of the limiter may take, also if ctx was canceled. The error is only for the log: the
// client tries again, and at worst the slot comes free when the lease expires. The middleware itself calls
// Finish.
func Finish(ctx context.Context, lease *client.Lease, status int) error {
	return admit.Finish(ctx, lease, status)
}
