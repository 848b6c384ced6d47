package limiter

import (
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // with the tests' small heap, the collector would run all the time
	goleak.VerifyTestMain(m)
}
