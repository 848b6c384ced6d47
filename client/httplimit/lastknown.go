package httplimit

import (
	"fmt"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/limiter/contract"
)

// A LastKnown remembers the last decision about each key, so that responses without a decision can have rate-limit
// headers too. It remembers a bounded number of keys, and only hashes of them. Its methods may be called from many
// goroutines.
type LastKnown struct{ known *admit.LastKnown }

// NewLastKnown returns an empty LastKnown for at most size keys. It returns an error if size is below 2.
func NewLastKnown(size int) (*LastKnown, error) {
	if size < 2 {
		return nil, fmt.Errorf("httplimit: size of last-known values is %d, must be at least 2", size)
	}
	return &LastKnown{admit.NewLastKnown(size)}, nil
}

// RateLimit returns the numbers for the rate-limit headers of a response at now. d is the decision about key, or the
// zero Decision if there is none, and limit the limit of the key's tier as far as the caller knows it. The numbers are
//
//   - those of d, if it has a limit: they are then remembered;
//   - otherwise limit with nothing remaining, if d is a denial, as of an unknown key;
//   - otherwise those last remembered for key;
//   - otherwise limit with all of it remaining.
//
// The header Retry-After is not among them: see [Denial]. Pass the same now to the result's Set, so that the
// reset of a calendar window is exactly midnight.
func (l *LastKnown) RateLimit(key string, limit uint32, d client.Decision, now time.Time) contract.RateLimit {
	n := l.known.Numbers(key, limit, d, now)
	if !n.ResetAt.IsZero() {
		n.Reset = max(0, n.ResetAt.Sub(now))
	}
	return n.RateLimit
}
