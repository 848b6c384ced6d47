package cluster

import (
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Counts says what a node has done since it started.
type Counts struct {
	Views    uint64 // how many views it went by, one after the other
	Rounds   ownership.RoundCounts
	Lost     uint64 // partitions that it began with nothing, as holder and copies were gone, or whose stored counts are lost
	Waited   uint64 // calls that had to wait at first, as no node with a permit was known
	Received uint64 // calls that other nodes forwarded to this one
	Refused  uint64 // of these, checks and acquisitions that were rejected because this node was overloaded
	// Forwarded has the calls that this node forwarded and that came back, by outcome.
	Forwarded struct{ Decided, Undecided, Unknown, Failed uint64 }
	// RefusedPeers and RefusedGossip count the connections of other nodes that this one refused at its two ports, by reason. There
	// are few reasons.
	RefusedPeers, RefusedGossip map[string]uint64
	// LongestLock is the longest time for which one event kept all others from the machine.
	LongestLock time.Duration
}

// counts has the counters that the machine, the transport and gossip do not have.
type counts struct {
	views, waited, received, refused    atomic.Uint64
	decided, undecided, unknown, failed atomic.Uint64 // forwarded calls
	longestLock                         atomic.Int64  // ns; written with Node.mu held
}

// lockedSince notes that Node.mu has been held since began. The caller still holds it.
func (c *counts) lockedSince(began, now limiter.Instant) {
	if d := int64(now.Sub(began)); d > c.longestLock.Load() {
		c.longestLock.Store(d)
	}
}

// forwarded counts a forwarded call by its answer a: as undecided, unknown, failed (a.Err) or decided, which includes denials.
func (c *counts) forwarded(a *peer.Answer) {
	switch {
	case a.Undecided:
		c.undecided.Add(1)
	case a.Unknown:
		c.unknown.Add(1)
	case a.Err != nil:
		c.failed.Add(1)
	default:
		c.decided.Add(1)
	}
}

// read returns the counters, without those of transport and gossip.
func (c *counts) read() Counts {
	out := Counts{Views: c.views.Load(), Waited: c.waited.Load(), Received: c.received.Load(), Refused: c.refused.Load()}
	out.LongestLock = time.Duration(c.longestLock.Load())
	f := &out.Forwarded
	f.Decided, f.Undecided, f.Unknown, f.Failed = c.decided.Load(), c.undecided.Load(), c.unknown.Load(), c.failed.Load()
	return out
}

// Refused returns the field Refused of Reporter.Counts, and takes no lock.
func (n *Node) Refused() uint64 { return n.counts.refused.Load() }
