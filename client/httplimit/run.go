package httplimit

import (
	"context"

	"github.com/overten/sluice/client"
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
