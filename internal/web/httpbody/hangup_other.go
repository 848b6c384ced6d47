//go:build !linux

package httpbody

import (
	"context"
	"net"
)

// HasHungUp reports whether net/http has noticed that the client of a request has closed its connection. ctx is the request's.
func HasHungUp(ctx context.Context) bool { return ctx.Err() != nil }

// IsClosedByClient always reports false on this system.
func IsClosedByClient(net.Conn) bool { return false }
