// Package failopen keeps requests that the gateway rejects anyway, such as those with an unknown
// key, out of the fail-open allowance. The nodes count them, but during an outage they must not use
// up the allowance that all customers share.
package failopen

import (
	"context"
	"errors"
)

// ErrAllowance matches (errors.Is) the error of a call that would have failed open, if the allowance had
// not been used up.
var ErrAllowance = errors.New("the fail-open allowance is used up")

type rejectedKey struct{}

// WithRejected marks the context of a call whose request won't reach the API.
func WithRejected(ctx context.Context) context.Context {
	return context.WithValue(ctx, rejectedKey{}, true)
}

// IsRejected reports whether ctx has the mark of [WithRejected].
func IsRejected(ctx context.Context) bool { return ctx.Value(rejectedKey{}) != nil }
