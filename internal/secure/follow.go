package secure

import (
	"math/rand/v2"
	"sync"
	"time"
)

// A connection with outdated certificates is closed within a minute in all.
const (
	checkEvery = 2 * time.Second
	// Connections are replaced at random moments within spread, as each new one costs a handshake.
	spread = 3 * time.Second
	// Grace is how long calls may last after the other end was asked to use another connection.
	Grace = 30 * time.Second
)

// A Follower has one connection replaced when its certificates are outdated. The zero value is ready to use.
type Follower struct {
	mu      sync.Mutex // guards what follows
	timer   *time.Timer
	stopped bool
}

// Start returns at once, and calls outdated every two seconds until Stop is called. When that returns true, it calls
// leave, which should ask the other end to open a new connection, and a Grace later end, which should close this one.
// All three are called in other goroutines, one at a time, except that end is called even while leave still blocks. Call Start
// once, and Stop when the connection is closed. Both lock f.mu themselves.
func (f *Follower) Start(outdated func() bool, leave, end func()) {
	var check func()
	check = func() {
		if !outdated() {
			f.after(checkEvery, check)
			return
		}
		f.after(rand.N(spread), func() {
			f.after(Grace, end)
			leave()
		})
	}
	f.after(checkEvery, check)
}

func (f *Follower) after(d time.Duration, do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.stopped {
		f.timer = time.AfterFunc(d, do)
	}
}

// Stop prevents further calls of the functions that Start got, but neither ends nor waits for one that has begun. It closes
// nothing. It locks f.mu, and may be called again, also from those functions.
func (f *Follower) Stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stopped = true
	if f.timer != nil {
		f.timer.Stop()
	}
}
