//go:build !unix

package client

// Pipes don't go through the network poller here, so a delayMeter only yields to the scheduler.
type pollerProbe struct{}

func newPollerProbe() *pollerProbe { return nil }

func (*pollerProbe) wait()  {}
func (*pollerProbe) close() {}
