package securerpc

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/overten/sluice/internal/secure"
)

// Revoked is [secure.Caller.Revoked] for the stream whose context is ctx. A token is otherwise checked
// only when a stream opens, so every stream handler must end with the [Denial] of what the channel
// receives. The result is nil on a port without authentication.
func Revoked(ctx context.Context) <-chan error {
	if c, token, ok := callerOf(ctx); ok {
		return c.Revoked(ctx, c.state, token)
	}
	return nil
}

// RecheckAfter wraps the function that receives a unary call's message, so that it fails if the call's
// token was removed in the meantime. A caller could otherwise open many calls, and send their messages
// much later. g may be nil.
func RecheckAfter(ctx context.Context, g *secure.Guard, deny Denial, receive func(any) error) func(any) error {
	if g == nil || g.TokenFile == "" {
		return receive
	}
	before, _ := g.Reloads()
	return func(message any) error {
		err := receive(message)
		if after, _ := g.Reloads(); err != nil || after == before {
			return err
		}
		method, _ := grpc.Method(ctx)
		if c, token, ok := callerOf(ctx); ok && !strings.HasPrefix(method, healthService) {
			if err := c.Check(c.state, token); err != nil {
				return deny(err)
			}
		}
		return nil
	}
}

// callerOf returns the caller and the token of a call. ok is false on a port without credentials.
func callerOf(ctx context.Context) (c caller, shown string, ok bool) {
	if p, found := peer.FromContext(ctx); found {
		c, ok = p.AuthInfo.(caller)
	}
	return c, token(metadata.ValueFromIncomingContext(ctx, authorizationKey)), ok
}
