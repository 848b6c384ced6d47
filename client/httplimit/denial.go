package httplimit

import (
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/limiter/contract"
)

// Denial returns the error for the client of an API whose request or run was denied, and the time for Retry-After: 0 if
// the response must not have that header. Pass the Reason and RetryAfter of the Decision or Grant, or the Decision's
// EarlyRetryAfter if that is set. For client.TableFull, and for
// a reason that this package does not know, the results are those of [Unavailable]. For client.LookupPending they are
// service_unavailable and one second. [contract.Explain] returns the middleware's message, which also
// names the Decision's Subject, its meter and its ResetAt. Send the wait with [contract.SetRetryAfter], which also
// keeps SDKs from sleeping through a long wait.
func Denial(reason client.Reason, retryAfter time.Duration) (contract.Error, time.Duration) {
	return admit.Denial(reason, retryAfter)
}

// Unavailable returns the error for the client of an API when the limiter did not decide, and the time for Retry-After:
// 30 to 60 seconds at random, so that clients do not all come back at once.
func Unavailable() (contract.Error, time.Duration) {
	return admit.Unavailable()
}

// Failure returns the error for the client of an API when a call of the limiter failed with err, and the time for
// Retry-After: 0 if the response must not have that header.
//
// For client.ErrUndecided it is that of Unavailable, and for client.ErrRunning a conflict. Any other error means that
// this program calls the limiter wrongly: the client only gets internal_error, and you should log err.
func Failure(err error) (contract.Error, time.Duration) {
	return admit.Failure(err)
}
