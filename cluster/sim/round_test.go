package sim

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
)

// When the link between a holder and its copy is cut, both ask the others for their votes at about the same time, and each
// may get some. Then the holder tries again first. Once both waited for the same time, and could split the votes again and
// again.
func TestCandidatesSplitTheVotesOnce(t *testing.T) {
	split := 0
	for seed := range uint64(300) {
		w := newWorld(seed, 4, 1, nil)
		w.net.fast = 15 * time.Millisecond // so that it happens often
		for i, n := range w.nodes {
			n.start(i == 0)
		}
		w.run(moment(4*time.Second + w.between(0, ownership.HeartbeatInterval)))
		holder, gap := w.cutOffCopy()
		if holder.machine.(*todayMachine).Rounds()[ownership.Drop].Withdrawn > 0 {
			split++
		}
		if gap > 450*time.Millisecond || w.failed != nil {
			t.Errorf("seed %d: nobody decided for %v, %v", seed, gap, w.failed)
		}
	}
	if split < 10 {
		t.Errorf("the votes were split in %d clusters only", split)
	}
}

// cutOffCopy cuts the link between the holder of partition 0 and its copy, while clients ask for units. It returns that
// holder, and for how long at most no node decided in the next 1.5 s.
func (w *world) cutOffCopy() (holder *node, gap time.Duration) {
	for _, n := range w.nodes {
		if n.mayDecide(0) {
			holder = n
		}
	}
	follower := w.byName[holder.machine.RegisteredCopies(0)[0]]
	w.ledger.allowErrors(time.Minute)
	w.net.setCut(holder, follower, true)
	w.net.setCut(follower, holder, true)
	decided := w.now
	for range 1500 {
		w.run(w.now.add(time.Millisecond))
		w.takeUnits(func(*node) bool { decided = w.now; return true }, 1)
		gap = max(gap, w.now.since(decided))
	}
	return holder, gap
}
