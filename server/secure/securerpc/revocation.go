package securerpc

import (
	"context"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
)

// Revoked is [secure.Caller.Revoked] for the stream whose context is ctx. A token is otherwise checked
// only when a stream opens, so every stream handler must end with the [Denial] of what the channel
// receives. The result is nil on a port without authentication.
func Revoked(ctx context.Context) <-chan error {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	c, ok := p.AuthInfo.(caller)
	if !ok {
		return nil
	}
	return c.Revoked(ctx, c.state, token(metadata.ValueFromIncomingContext(ctx, authorizationKey)))
}
