package sim

import (
	"testing"
	"time"
)

// No run begins after the time that scheduleRuns was given, or leases could be live at the end of a simulation. That is so
// also for a run that begins again after its release, and whose client had stopped for a while before. Once it was not.
func TestNoRunBeginsTooLate(t *testing.T) {
	w := newWorld(1, 1, 1, nil)
	w.hangingClients, w.repeatedRuns = true, true
	w.nodes[0].start(true)
	until := moment(10 * time.Second)
	w.scheduleRuns(10*time.Millisecond, 100, until)
	w.run(until.add(idleTime))
	for _, e := range w.leases.byNonce {
		if e.grantedAt > until.add(callTimeout) {
			t.Errorf("lease %d was granted %v later", e.nonce, e.grantedAt.since(until))
		}
	}
	if w.failed != nil || w.leases.granted == 0 {
		t.Errorf("%d leases, %v", w.leases.granted, w.failed)
	}
}
