package cluster

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/journal"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A Reporter describes one node for operators: its status, its problems and its metrics. It asks no
// other node. Its methods are safe for concurrent use.
type Reporter struct {
	config  *Config
	started time.Time
	table   *limiter.Table
	rules   *atomic.Pointer[Rules]
	do      machineFunc
	route   func(limiter.PartitionID) *route
	roster  *roster
	disk    *diskReport
	prober  *prober

	// The node keeps these up to date.
	boot               *atomic.Uint64
	draining, refusing *atomic.Bool
	counts             *counts
	losses             *losses // may be used only within do
	recent             *diagnosis.Recent
}

func (r *Reporter) hasJoined() bool { return r.roster.topology.currentView() != nil }

// Disk returns the state of the node's data directory, or the zero Status if it has none.
func (r *Reporter) Disk() journal.Status { return r.disk.status() }

// UnreachedSeeds returns why this node reaches none of the nodes that --join names. It returns "" once
// it has met another node, or if --join names no other.
func (r *Reporter) UnreachedSeeds() string {
	if err := r.roster.gossip().Unreached(); err != nil {
		return strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return ""
}

// Status returns how this node is, and what is wrong with it.
func (r *Reporter) Status() peer.NodeStatus {
	// former comes first, because it waits until Start has set the transport.
	former, aside := r.roster.former(), r.roster.topology.hasSetAside(r.config.Name)
	c, rules := r.config, r.rules.Load()
	s := peer.NodeStatus{
		Name: c.Name, Boot: r.boot.Load(), Version: c.Version, State: peer.Joining, Uptime: time.Since(r.started),
		GRPC: c.GRPC, Peer: c.Peer, Admin: c.Admin, Zone: c.Zone, Wall: c.Wall(),
		Policy: rules.Policy, PolicyAge: rules.policyAge(), CalendarWindows: rules.CalendarWindows, AppliesQuotas: true,
		Keys: r.table.Keys(), Former: former, PlainPeers: r.roster.transport.PlainPeers(),
		LookupsFailing: c.LookupsFailing != nil && c.LookupsFailing(),
	}
	if c.XDS != nil {
		s.XDS = c.XDS()
	}
	r.do(func(m *ownership.Machine, now limiter.Instant) {
		r.disk.reviewRestoreLocked(m, now) // so that no status shows the partitions as held before it shows the problem
		s.Stored = r.disk.storedCountsLocked(m)
		of := m.Status()
		s.View, s.Members, s.Owned, s.Held, s.Waiting = of.View, of.Members, of.Owned, of.Held, of.Waiting
		s.Copies, s.Uncopied, s.Unsent, s.CopyLag = of.Copies, of.Uncopied, of.Unmerged, of.CopyLag
		switch {
		case of.Members == 0: // it has not joined
		case r.draining.Load():
			s.State = peer.Draining
		case !of.EnoughMembers:
			s.State = peer.Refusing
		case aside:
			s.State = peer.SetAside
		default:
			s.State = peer.Serving
		}
	})
	s.ProblemDetails, s.NoteDetails = r.diagnose(former)
	s.ProblemDetails = append(ownSlowness(r.prober.status(), aside), s.ProblemDetails...)
	s.Problems, s.Notes = diagnosis.Texts(s.ProblemDetails), diagnosis.Texts(s.NoteDetails)
	return s
}

// WhyWaiting returns for whom this node waits after its start before any counting begins, and for how long. It returns "" if it
// does not wait. The result is a sentence for operators. It locks Node.mu.
func (r *Reporter) WhyWaiting() string {
	var missing []string
	var waits bool
	r.do(func(m *ownership.Machine, _ limiter.Instant) { missing, waits = m.AwaitedMembers() })
	if !waits {
		return ""
	}
	wait := "the node waits " + limiter.FormatPeriod(r.config.BootstrapAfter) + " after joining or starting alone (--bootstrap-after)"
	if len(missing) == 0 {
		return wait + ", because its --data-dir is new and nodes that have not started yet may have stored counts"
	}
	return wait + " for former nodes that may have newer counts in their --data-dir: " + strings.Join(missing, ", ")
}
