package testwait_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// recorder keeps the message of a failure instead of ending the test.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestWaitingEndsAtTheEventOrTheDeadline(t *testing.T) {
	waits := map[string]func(testing.TB, time.Time){
		"Until": func(t testing.TB, at time.Time) {
			testwait.Until(t, "the event", func() bool { return !time.Now().Before(at) })
		},
		"Receive": func(t testing.TB, at time.Time) { testwait.Receive(t, "the event", time.After(time.Until(at))) },
	}
	for name, wait := range waits {
		for _, delay := range []time.Duration{0, time.Second, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				r, began := &recorder{TB: t}, time.Now()
				wait(r, began.Add(delay))
				took, failed := time.Since(began).Truncate(time.Second), strings.Contains(r.failure, "the event")
				if took != min(delay, testwait.Deadline) || failed != (delay > testwait.Deadline) {
					t.Errorf("%s with an event after %v took %v and reported %q", name, delay, took, r.failure)
				}
			})
		}
	}
}
