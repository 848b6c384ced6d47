package client

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/internal/throttle"
)

// outageLogPause is the least time between two log lines about the same subject: an outage fails every call.
const outageLogPause = time.Second

// An outage logs when the limiter stops deciding and when it decides again, and notifies the observers. It costs a call
// that was decided one atomic load.
type outage struct {
	log       *slog.Logger
	policy    Policy
	observers observers

	logged atomic.Bool // the last log line says that the limiter does not decide
	lines  throttle.Throttle

	mu        sync.Mutex // guards the rest, and changes of logged
	undecided int        // calls since the last log line that says that the limiter decides
}

// noteUndecided must be called, without o.mu, for each call that the limiter did not decide. e says why, and now is the
// present time. Unless the outage is logged already, noteUndecided logs it and notifies the observers, once a second at
// most.
func (o *outage) noteUndecided(now time.Time, e *Error) {
	if o.logBegin(now, e) {
		o.observers.outage(e)
	}
}

// logBegin counts an undecided call. It logs the outage and returns true, unless that was done already or the last line
// is too recent. In the second case a later call of logBegin logs the outage. If the result is true the caller must
// notify the observers. logBegin locks o.mu.
func (o *outage) logBegin(now time.Time, e *Error) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.undecided++
	if o.logged.Load() || !o.lines.Due(now, outageLogPause) {
		return false
	}
	o.logged.Store(true)
	o.log.Warn("limiter does not decide", "policy", o.policy.String(), "undecided", o.undecided, "error", e)
	return true
}

// noteDecided must be called, without o.mu, for each call that the limiter decided, or refused as wrong. If an outage
// was logged, noteDecided logs its end and notifies the observers. But within a second of the last log line it does
// nothing: then a later call of noteDecided does that.
func (o *outage) noteDecided() {
	if o.logged.Load() && o.logEnd(time.Now()) {
		o.observers.outage(nil)
	}
}

// logEnd logs the end of an outage and returns true: the caller must then notify the observers. It returns false if
// another goroutine has logged the end, or if the last log line is less than outageLogPause old. In the second case the
// end is still to be logged: the caller must call logEnd again when a later call is decided. logEnd locks o.mu.
func (o *outage) logEnd(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.logged.Load() || !o.lines.Due(now, outageLogPause) {
		return false
	}
	o.log.Info("limiter decides again", "undecided", o.undecided)
	o.logged.Store(false)
	o.undecided = 0
	return true
}
