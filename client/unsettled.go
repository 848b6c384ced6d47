package client

import (
	"log/slog"
	"sync"
	"time"
)

// unsettledLogPause is the least time between two log lines about failed settlements.
const unsettledLogPause = 10 * time.Second

// An unsettledLog reports settlements that have failed for good in the background, where no caller
// gets the error. It logs the first at once, and sums up those that follow.
type unsettledLog struct {
	log *slog.Logger

	mu      sync.Mutex  // guards the rest
	count   int         // since the last line
	why     error       // of the last one
	pause   *time.Timer // runs until the next line may be written; nil if it may be now
	closing bool        // the next line waits for flush
}

func (u *unsettledLog) add(why error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.count++
	u.why = why
	if u.pause == nil && !u.closing {
		u.pause = time.AfterFunc(0, u.flush)
	}
}

// hold keeps all further failures for one last call of flush.
func (u *unsettledLog) hold() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closing = true
	if u.pause != nil {
		u.pause.Stop()
	}
}

// flush logs the failures since the last line, if there are any.
func (u *unsettledLog) flush() {
	u.mu.Lock()
	count, why := u.count, u.why
	u.count, u.pause = 0, nil
	if count > 0 && !u.closing {
		u.pause = time.AfterFunc(unsettledLogPause, u.flush)
	}
	u.mu.Unlock()
	if count > 0 {
		u.log.Warn("some leases could not be settled, so their reserved cost stays counted", "leases", count, "error", why)
	}
}
