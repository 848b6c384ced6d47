package cluster

import (
	"testing"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/internal/wakeup"
)

// A process that has certainly ended is no member, whatever gossip says, until one of its name starts or it is heard after all.
func TestEndedProcessesAreNoMembers(t *testing.T) {
	e := ended{changed: wakeup.New(), boot: make(map[string]uint64)}
	members := func(boot uint64) []gossip.Meta { return []gossip.Meta{{Name: "a", Boot: 1}, {Name: "b", Boot: boot}} }
	expect := func(when string, boot uint64, want int, changed bool) {
		t.Helper()
		notified := false
		select {
		case <-e.changed:
			notified = true
		default:
		}
		if got := e.without(members(boot)); len(got) != want || notified != changed {
			t.Errorf("%s: %d members, want %d; a new view asked for: %v", when, len(got), want, notified)
		}
	}
	expect("none has ended", 1, 2, false)
	e.add("b", 1)
	expect("b has ended", 1, 1, true)
	e.heard("a", 1)
	e.heard("b", 2)
	expect("others are heard", 1, 1, false)
	e.heard("b", 1)
	expect("b is heard after all", 1, 2, true)
	e.add("b", 1)
	expect("b ends", 1, 1, true)
	expect("b starts again", 2, 2, false)
	if e.any.Load() {
		t.Error("the process is still listed after gossip has removed it")
	}
}
