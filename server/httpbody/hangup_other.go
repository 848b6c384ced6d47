//go:build !linux

package httpbody

import (
	"context"
	"net"
)

// HasHungUp reports whether net/http has noticed that the client of a request has closed its connection. ctx is the request's.
func HasHungUp(ctx context.Context) bool { return ctx.Err() != nil }

// PeekAfterHangUp always reports false on this system.
func PeekAfterHangUp(net.Conn, []byte) (unread []byte, hungUp bool) { return nil, false }
