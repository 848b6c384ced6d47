package client

import (
	"testing"
	"testing/synctest"

	"time"

	"github.com/overten/sluice/internal/testkit/racetest"
)

// Each probe must take its byte out of the pipe again, or the pipe would fill up and block.
func TestProbeCanBeRepeatedAndClosed(t *testing.T) {
	racetest.InOneGoroutine(t)
	m := newDelayMeter()
	for range 1<<16 + 1 {
		m.probe()
	}
	m.close()
	m.probe()
}

func TestIdleClientDoesNotProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newDelayMeter()
		defer m.close()
		probes := make(chan struct{}, 1000)
		m.probe = func() { probes <- struct{}{} }
		m.begin(time.Now())
		time.Sleep(3*delayStep + 1)
		m.end()
		time.Sleep(time.Second)
		if len(probes) != 3 || m.total(time.Now()) != 0 {
			t.Errorf("%d probes found a delay of %v, want 3 and none", len(probes), m.total(time.Now()))
		}
	})
}
