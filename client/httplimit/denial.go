package httplimit

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// Denial returns the error for the client of an API whose request or run was denied, and the time for Retry-After: 0 if
// the response must not have that header. Pass the Reason and RetryAfter of the Decision or Grant. For client.TableFull, and for
// a reason that this package does not know, the results are those of [Unavailable].
func Denial(reason client.Reason, retryAfter time.Duration) (contract.Error, time.Duration) {
	switch e := contract.RunDenial(reason.String(), retryAfter); e.Code {
	case contract.RateLimitExceeded:
		return e, max(retryAfter, 1)
	case contract.ServiceUnavailable: // for TableFull, and reasons that only newer nodes have
		return Unavailable()
	default:
		return e, 0
	}
}

// Unavailable returns the error for the client of an API when the limiter did not decide, and the time for Retry-After:
// 30 to 60 seconds at random, so that clients do not all come back at once.
func Unavailable() (contract.Error, time.Duration) {
	return contract.Error{Code: contract.ServiceUnavailable}, contract.UnavailableRetryAfter(rand.Float64())
}

// Failure returns the error for the client of an API when a call of the limiter failed with err, and the time for
// Retry-After: 0 if the response must not have that header.
//
// For client.ErrUndecided it is that of Unavailable, and for client.ErrRunning a conflict. Any other error means that
// this program calls the limiter wrongly: the client only gets internal_error, and you should log err.
func Failure(err error) (contract.Error, time.Duration) {
	if errors.Is(err, client.ErrUndecided) {
		return Unavailable()
	}
	if errors.Is(err, client.ErrRunning) {
		return contract.Error{Code: contract.Conflict, Message: "A run with this id is going on already. Please wait until it has finished, or use another id."}, 0
	}
	return contract.Error{Code: contract.InternalError}, 0
}
