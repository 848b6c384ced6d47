// Package chanlock has a mutex for code that waits for a timer while it holds the lock.
//
// A synctest bubble advances its clock only when all its goroutines are blocked, and waiting for a
// sync.Mutex doesn't count as that. So a test in virtual time would hang whenever two goroutines
// want such a lock at once. Waiting for a channel does count.
package chanlock

import "sync"

// A Mutex works like a sync.Mutex, but is slower. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until m is unlocked, and locks it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock unlocks m, which must be locked.
func (m *Mutex) Unlock() { <-m.held }
