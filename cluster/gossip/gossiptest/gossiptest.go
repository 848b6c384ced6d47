// Package gossiptest looks for goroutines that tests of gossiping nodes leave behind.
//
// This package belongs to the implementation and may change without notice.
package gossiptest

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// maxWait is longer than the longest probe: memberlist lengthens the interval up to eightfold while it doubts the health of its
// own node.
const maxWait = 15 * time.Second

// VerifyTestMain runs the tests of a package and fails if a goroutine outlives them. It is for TestMain, and does not return: it
// exits the process.
func VerifyTestMain(m *testing.M) {
	code := m.Run()
	if code == 0 {
		if err := Ended(); err != nil {
			fmt.Fprintln(os.Stderr, "after tests that passed:", err)
			code = 1
		}
	}
	os.Exit(code)
}

// Ended waits until no goroutine is left but those ignored, and returns an error that names
// those that stay. Memberlist's shutdown does not wait for a probe under way, which ends by its
// own time-out. Ended gives up after maxWait.
func Ended(ignore ...goleak.Option) error {
	var left error
	for end := time.Now().Add(maxWait); time.Now().Before(end); {
		if left = goleak.Find(ignore...); left == nil {
			return nil
		}
	}
	return left
}
