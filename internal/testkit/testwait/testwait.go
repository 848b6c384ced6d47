// Package testwait lets a test wait for something that happens in the background. Only tests
// import it.
//
// It works with the real clock and in a synctest bubble. Its one deadline is only there to end a
// test that would hang, so it says nothing about how fast the code must be. To assert a duration,
// use a bubble.
package testwait

import (
	"errors"
	"testing"
	"time"
)

// Deadline is how long a test waits before it gives up. Tests that use the real clock also use it
// for the timeouts that they don't expect to reach.
const Deadline = time.Minute

const pollInterval = 5 * time.Millisecond

// Poll calls try until it returns nil. If Deadline passes first, Poll returns the last error. Use
// it where there is no test to fail, such as in TestMain or in another goroutine.
func Poll(try func() error) error {
	for end := time.Now().Add(Deadline); ; time.Sleep(pollInterval) {
		if err := try(); err == nil || time.Now().After(end) {
			return err
		}
	}
}

// NoError waits until try returns nil. After Deadline it fails the test with the last error.
func NoError(t testing.TB, what string, try func() error) {
	t.Helper()
	if err := Poll(try); err != nil {
		t.Fatalf("waited %v until %s: %v", Deadline, what, err)
	}
}

var errFalse = errors.New("it did not happen")

// Until waits until cond is true, and fails the test after Deadline.
func Until(t testing.TB, what string, cond func() bool) {
	t.Helper()
	NoError(t, what, func() error {
		if !cond() {
			return errFalse
		}
		return nil
	})
}

// Receive returns the next value from ch, or the zero value once ch is closed. It fails the test
// after Deadline.
func Receive[T any](t testing.TB, what string, ch <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-ch:
	case <-time.After(Deadline):
		t.Fatalf("waited %v until %s: %v", Deadline, what, errFalse)
	}
	return value
}
