package cluster

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// While one holder denies a call over several keys, the others hold its units for a round trip. A
// flood on one key would thus use up a limit that the key shares with others. So holders are asked
// in stages, and once one has denied, the rest are only asked for their numbers.
//
// Items come last, because a denied call would leave a record for each new one.
const (
	deniedStage       = iota // the holder of the key that was denied most recently
	usualStage               // all other holders, at the same time
	organizationStage        // holders of organizations
	itemStage                // holders of items
	stageCount
)

// stages returns the indexes of the calls in each stage that has any.
func (n *Node) stages(calls []*peer.Call) [][]int {
	suspect := n.lastDenied.latest(calls, n.Clock())
	spread := slices.ContainsFunc(calls, func(c *peer.Call) bool { return !n.haveOneHolder(c, calls[0]) })
	var all [stageCount][]int
	for i, c := range calls {
		stage := usualStage
		switch {
		case c.Peek || !spread:
		case !c.IsItem():
			stage = n.holderStage(c, calls, suspect)
		case i == suspect:
			stage = deniedStage
		default:
			stage = itemStage
		}
		all[stage] = append(all[stage], i)
	}
	return slices.DeleteFunc(all[:], func(stage []int) bool { return len(stage) == 0 })
}

// holderStage returns the stage of c, one of calls. The calls of one holder stay together unless
// they are items, because it decides them in one step. suspect is the result of lastDenied.latest.
func (n *Node) holderStage(c *peer.Call, calls []*peer.Call, suspect int) int {
	stage := usualStage
	for i, other := range calls {
		switch {
		case other.IsItem() || !n.haveOneHolder(c, other):
		case other.IsOrganization:
			return organizationStage
		case i == suspect:
			stage = deniedStage
		}
	}
	return stage
}

func (n *Node) haveOneHolder(a, b *peer.Call) bool {
	return n.route(a.Key.Partition).Holder == n.route(b.Key.Partition).Holder
}

// suspectFor is how long a key that was denied is asked first.
const suspectFor = time.Second

// lastDenied has the time at which keys were last denied in a call over several holders. Keys share
// slots, as a mistake only changes the order of asking. It is safe for concurrent use.
type lastDenied [4096]atomic.Int64

func (d *lastDenied) slot(k limiter.Key) *atomic.Int64 {
	_, lo := k.ID.Words()
	return &d[lo%uint64(len(d))]
}

func (d *lastDenied) note(k limiter.Key, now limiter.Instant) {
	d.slot(k).Store(int64(now.Add(suspectFor)))
}

// latest returns the index of the call whose key was denied most recently, or -1 if none was within
// suspectFor. It ignores organizations.
func (d *lastDenied) latest(calls []*peer.Call, now limiter.Instant) int {
	index, latest := -1, int64(now)
	for i, c := range calls {
		if until := d.slot(c.Key).Load(); until > latest && !c.IsOrganization {
			index, latest = i, until
		}
	}
	return index
}
