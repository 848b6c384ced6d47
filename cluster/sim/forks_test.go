package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// A partition may begin while the node with its latest generation is away. If that node first comes back at another restart of all
// nodes, neither state includes the other, and nothing but wall clocks could tell which is newer. Then either may win.

// forks knows the generations that partitions have begun without.
type forks struct {
	bypassed map[fork]moment              // when that happened last
	restored map[limiter.PartitionID]bool // a node has restored such a generation, and none has decided since; true: it can know
}

type fork struct {
	p   limiter.PartitionID
	gen generation
}

// noteBypassed records the generations of p on all disks that begun, the present one, has no higher number than.
func (r *restarts) noteBypassed(p limiter.PartitionID, begun generation) {
	for _, n := range r.w.nodes {
		for _, d := range []*disk{n.disk, n.backup} {
			if d == nil {
				continue
			}
			if gen := d.states[p].at.Gen; gen != begun && gen.Number >= begun.Number {
				r.forks.bypassed[fork{p, gen}] = r.w.now
			}
		}
	}
}

// noteRestored records that a node begins p with what its disk d has. A disk whose node has met the others since they bypassed its
// state has no excuse: the node had to forget that.
func (r *restarts) noteRestored(d *disk, p limiter.PartitionID) {
	if at, ok := r.forks.bypassed[fork{p, d.states[p].at.Gen}]; ok && r.awaited[p] && at.add(time.Second) > d.metOthers {
		r.forks.restored[p] = !d.isBackup && r.showsFork(d, p)
	}
}

// showsFork reports whether another disk has evidence that partition p continued without d's state. A backup,
// or a disk with the same generation as d, is evidence only if its state was written after the fork.
func (r *restarts) showsFork(d *disk, p limiter.PartitionID) bool {
	at := r.forks.bypassed[fork{p, d.states[p].at.Gen}]
	return slices.ContainsFunc(r.w.nodes, func(o *node) bool {
		if o.disk == nil || o.disk == d {
			return false
		}
		state, has := o.disk.states[p]
		isAsOld := o.disk.isBackup || state.at.Gen == d.states[p].at.Gen
		return has && (!isAsOld || state.complete >= at)
	})
}

// noteMet records which nodes have run for long enough to know the others, when all are about to end.
func (r *restarts) noteMet() {
	for _, n := range r.w.nodes {
		if n.up && n.disk != nil && r.w.now.since(n.files.opened) > 2*time.Second {
			n.disk.metOthers = r.w.now
		}
	}
}

// The node with the older state had rejoined just before all nodes were killed, so the others' files name it.
func TestARestoredForkIsDegradedAfterAShortRejoin(t *testing.T) {
	if r := RunRestarts(1965, Options{Slow: true}); r.Err != nil {
		t.Error(r)
	}
}
