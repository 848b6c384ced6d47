//go:build !linux

package httpbody

import "context"

// HasHungUp reports whether net/http has noticed that the client of a request has closed its connection. ctx is the request's.
func HasHungUp(ctx context.Context) bool { return ctx.Err() != nil }
