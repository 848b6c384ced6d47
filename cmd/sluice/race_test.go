//go:build race

package main

import (
	"os"

	"github.com/overten/sluice/internal/testhook"
)

// Under the race detector, the heartbeats for all partitions of four nodes take up two processors.
// So nodes that are processes get as few as those in the tests of package server.
func init() {
	if os.Getenv(asSluice) != "" {
		testhook.Partitions = 101
	}
}
