package gateway_test

import (
	"context"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
)

// A failingLimiter returns errors or panics, as the test sets it.
type failingLimiter struct {
	gateway.Limiter
	err error
	bug bool
}

func (f *failingLimiter) Check(ctx context.Context, req client.CheckRequest) (client.Decision, error) {
	switch {
	case f.bug:
		panic("a bug with " + req.Key)
	case f.err != nil:
		return client.Decision{}, f.err
	}
	return f.Limiter.Check(ctx, req)
}

// A halvingLimiter decides as a node does that lost a key's history and halves the
// limits meanwhile.
type halvingLimiter struct{ gateway.Limiter }

func (h halvingLimiter) Check(ctx context.Context, req client.CheckRequest) (client.Decision, error) {
	d, err := h.Limiter.Check(ctx, req)
	d.Limit, d.Remaining, d.Exactness = d.Limit/2, d.Remaining/2, client.Degraded
	return d, err
}

// An addressRejectingLimiter decides as a node of 0.6.0 does if its policy requires known keys.
type addressRejectingLimiter struct{ gateway.Limiter }

func (addressRejectingLimiter) Check(context.Context, client.CheckRequest) (client.Decision, error) {
	return client.Decision{Reason: client.KeyUnknown, Exactness: client.Exact}, nil
}
