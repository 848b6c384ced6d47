// Package gossiptest has a network in memory for tests of gossiping nodes, and looks for goroutines
// that those tests leave behind.
package gossiptest

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/overten/sluice/internal/testkit/testwait"
)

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

// Ended waits until only the ignored goroutines are left, and returns an error that names any
// others. It has to wait because memberlist's shutdown leaves a running probe to its timeout.
func Ended(ignore ...goleak.Option) error {
	return testwait.Poll(func() error { return goleak.Find(ignore...) })
}
