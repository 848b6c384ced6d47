package main

import (
	"net/http"
	"os"
	"os/signal"
	"testing"

	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/internal/testkit/testhook"
)

// asSluice is the variable by which the test binary is the program itself: see process.
const asSluice = "TEST_AS_SLUICE"

func TestMain(m *testing.M) {
	testhook.Partitions = 101 // most of a small cluster's work is the heartbeats for its partitions
	if os.Getenv(asSluice) != "" {
		main()
		return
	}
	// A shell's & has SIGINT ignored, and the processes that tests start would inherit that. They don't inherit a handler.
	if signal.Ignored(os.Interrupt) {
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}
	// Closing an httptest.Server closes idle connections of the default transport, which can fail a parallel test's request.
	http.DefaultClient.Transport = http.DefaultTransport.(*http.Transport).Clone()
	gossiptest.VerifyTestMain(m)
}
