package cluster

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Status returns how this node is, for operators. It asks no other node. It locks n.mu.
func (n *Node) Status() peer.NodeStatus {
	former, aside := n.former(), n.IsSetAside()
	s := peer.NodeStatus{
		Name: n.Name, Boot: n.Boot(), Version: n.Version, State: peer.Joining, GRPC: n.GRPC, Peer: n.Peer, Admin: n.Admin,
		Uptime: time.Since(n.started), Policy: n.rules.Load().Policy, Keys: n.table.Keys(), Former: former,
		PlainPeers: n.transport.PlainPeers(), PolicyAge: n.rules.Load().policyAge(),
		LookupsFailing:  n.LookupsFailing != nil && n.LookupsFailing(),
		CalendarWindows: n.rules.Load().CalendarWindows, Wall: n.Wall(), AppliesQuotas: true, Zone: n.Zone,
	}
	if n.XDS != nil {
		s.XDS = n.XDS()
	}
	n.do(func(m *ownership.Machine, now limiter.Instant) {
		n.reviewRestoreLocked(m, now) // so that no status shows the partitions as held before it shows the problem
		s.Stored = n.storedCountsLocked(m)
		of := m.Status()
		s.View, s.Members, s.Owned, s.Held, s.Waiting = of.View, of.Members, of.Owned, of.Held, of.Waiting
		s.Copies, s.Uncopied, s.Unsent, s.CopyLag = of.Copies, of.Uncopied, of.Unmerged, of.CopyLag
		switch {
		case of.Members == 0: // it has not joined
		case n.draining.Load():
			s.State = peer.Draining
		case !of.EnoughMembers:
			s.State = peer.Refusing
		case aside:
			s.State = peer.SetAside
		default:
			s.State = peer.Serving
		}
	})
	s.ProblemDetails, s.NoteDetails = n.diagnose(former)
	s.ProblemDetails = append(ownSlowness(n.Sickness(), aside), s.ProblemDetails...)
	s.Problems, s.Notes = diagnosis.Texts(s.ProblemDetails), diagnosis.Texts(s.NoteDetails)
	return s
}

// diagnose returns the node's problems and notes, including those from the callbacks of its Config.
// The caller must not hold n.mu.
func (n *Node) diagnose(former []peer.Former) (problems, notes []diagnosis.Message) {
	if n.Diagnose != nil {
		problems, notes = n.Diagnose()
	}
	lost := diagnosis.GossipLostNode.Messages(diagnosis.LostByGossip.Status(n.absences.lostByGossip(former, time.Now())))
	return slices.Concat(n.problems(), n.restoreProblems(), problems, lost), slices.Concat(notes, n.notes(former))
}

// notes returns what operators should know about this node though it may be meant, or is over. former are the former members.
// The caller must not hold n.mu.
func (n *Node) notes(former []peer.Former) (all []diagnosis.Message) {
	if damage := n.Disk().Damage; damage != "" && n.failedRestore() == "" { // nothing is lost, so an upgrade need not wait
		all = append(all, diagnosis.DiskDamaged.Message("the node could not read all stored counts at startup: "+damage))
	}
	all = append(all, n.secretChangeNotes()...)
	if n.DataDir == "" && n.rules.Load().CalendarWindows {
		all = append(all, diagnosis.NoDataDir.Message(
			"the policy has calendar windows, and their quotas reset if all nodes stop. Set --data-dir to keep the counts"))
	}
	if !n.hasJoined() {
		return all
	}
	losses := append(n.missingCounts(), n.cutNotes()...)
	inexact := n.inexactCounts(len(losses) > 0 || n.failedRestore() != "")
	all = slices.Concat(all, losses, inexact, n.zoneNotes(), n.recent.Notes(), n.gossip.Notes(), n.transport.Notes())
	if silent := n.absences.silent(former, n.hears); len(silent) > 0 {
		if n.MinMembers > 1 {
			return append(all, diagnosis.SilentPeers.Messages(diagnosis.Silent.Status(silent))...)
		}
		return append(all, diagnosis.PossibleSplit.Messages(diagnosis.SilentAndAlone.Status(silent))...)
	}
	why := n.UnreachedSeeds()
	if why == "" {
		return all
	}
	effect := "is counting requests on its own"
	if n.refusing.Load() {
		effect = "is not making rate limit decisions"
	}
	return append(all, diagnosis.NoSeedReached.Message("the node could not reach any other node in --join, and "+effect+". If the other nodes are running, "+
		"fix --join or open the gossip ports for TCP and UDP. Cause: "+why))
}

// acceptAdvice ends each message about counts that won't come back.
const acceptAdvice = "To go on with the current counts, run: sluice usage accept"

const mayExceedLimits = "so their keys may exceed their limits"

// missingCounts returns a note for each way in which counts are missing, for as long as they would have counted, or
// until an operator accepts the counts.
func (n *Node) missingCounts() (all []diagnosis.Message) {
	add := func(kind diagnosis.Kind, format string, args ...any) {
		all = append(all, kind.Message(fmt.Sprintf(format, args...)))
	}
	n.do(func(m *ownership.Machine, now limiter.Instant) {
		if count, missing := m.IncompletePartitions(); len(missing) > 0 {
			add(diagnosis.CountsMissing, "%d partitions started without the counts in the --data-dir of %s, %s. "+
				"Start those nodes to merge their counts. If one is gone for good, run sluice forget with its name", count, strings.Join(missing, ", "), mayExceedLimits)
		}
		addLoss := func(kind diagnosis.Kind, count int, effect string) {
			if count > 0 {
				add(kind, "the counts of %d partitions were lost in a failure, %s. "+
					"This ends when the lost counts would have expired. "+acceptAdvice, count, effect)
			}
		}
		halved, closed := m.RestrictedPartitions()
		addLoss(diagnosis.LimitsHalved, halved, "so their keys get half of their limits")
		addLoss(diagnosis.LostKeysClosed, closed, "so their keys get no decisions")
		if n.Lost == ownership.LostOpen {
			addLoss(diagnosis.CountsMissing, m.UnrecoveredPartitions(), mayExceedLimits)
		}
		if now.Sub(n.losses.lastStored) >= m.LongestWindow {
			return
		}
		late, accepted := n.losses.late, n.losses.acceptedLate // late may be a second behind
		if late.Missed > accepted.Missed {
			add(diagnosis.CountsMissing, "%d partitions may have lost counts, %s. "+
				"A node was forgotten, came back without all of its --data-dir, or runs a version that discards the stored counts. "+acceptAdvice, late.Missed-accepted.Missed, mayExceedLimits)
		}
		if late.Dropped > accepted.Dropped {
			add(diagnosis.CountsMissing, "the node discarded the stored counts of %d partitions, %s. "+
				"The other nodes had continued without those counts and cannot merge them. "+acceptAdvice, late.Dropped-accepted.Dropped, mayExceedLimits)
		}
	})
	return all
}

// shortWindow is the longest window for which inexact counts get no note, because they soon expire.
const shortWindow = limiter.ShortHistory

// inexactCounts returns a note for each exactness other than Exact among the partitions that this
// node holds. It reads their doubts, which move with them and are stored on disk. The texts have no
// figures, so that the status shows each one once for all nodes. lossReported leaves out the note
// about degraded counts, because another message already explains them.
func (n *Node) inexactCounts(lossReported bool) (all []diagnosis.Message) {
	rules := n.rules.Load()
	if rules.Horizon <= shortWindow {
		return nil
	}
	reach := rules.reach(n.Wall())
	found, incomplete := make(map[limiter.Exactness]bool), false
	n.do(func(m *ownership.Machine, now limiter.Instant) {
		for p := range limiter.PartitionID(n.Partitions) {
			if m.Route(p).Held {
				found[n.table.Exactness(p, reach, now)] = true
				incomplete = incomplete || n.table.FollowsLoss(p, reach, now)
			}
		}
	})
	const ending = "This ends when those requests would have expired. " + acceptAdvice
	switch {
	case lossReported:
	case incomplete:
		all = append(all, diagnosis.CountsIncomplete.Message("some counts are marked as not exact (degraded), "+
			"because counts were lost in a failure, or a disk was missing or incomplete when the cluster started. "+
			"Earlier requests may be missing. "+ending))
	case found[limiter.Degraded]:
		all = append(all, diagnosis.CountsDegraded.Message("some counts are marked as not exact (warming up or degraded), "+
			"which is normal in a new cluster. Requests from before a start without saved counts, "+
			"or from before a failure, may be missing. "+ending))
	}
	if found[limiter.Recovering] {
		all = append(all, diagnosis.CountsRecovering.Message("some counts are marked as not exact (recovering). "+
			"The last requests before a failover, or requests that one side of a network partition allowed, "+
			"may be missing. Nobody is charged for them. "+ending))
	}
	return all
}

// UnreachedSeeds returns why this node, which has not met any other, reaches none of those that --join names. It returns "" if it has met
// one, or if --join names no other.
func (n *Node) UnreachedSeeds() string {
	if err := n.gossip.Unreached(); err != nil {
		return strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return ""
}

// WhyWaiting returns for whom this node waits after its start before any counting begins, and for how long. It returns "" if it
// does not wait. The result is a sentence for operators. It locks n.mu.
func (n *Node) WhyWaiting() string {
	var missing []string
	var waits bool
	n.do(func(m *ownership.Machine, _ limiter.Instant) { missing, waits = m.AwaitedMembers() })
	if !waits {
		return ""
	}
	wait := "the node waits " + limiter.FormatPeriod(n.BootstrapAfter) + " after joining or starting alone (--bootstrap-after)"
	if len(missing) == 0 {
		return wait + ", because its --data-dir is new and nodes that have not started yet may have stored counts"
	}
	return wait + " for former nodes that may have newer counts in their --data-dir: " + strings.Join(missing, ", ")
}

// problems returns what is wrong with this node's key table, leases, disk and gossip.
func (n *Node) problems() (all []diagnosis.Message) {
	all = n.roomProblems()
	all = append(all, diagnosis.DiskBehind.Messages(n.diskProblems())...)
	if n.hasJoined() { // else it is refused: see Refusal
		if err := n.gossip.Unread(); err != nil {
			all = append(all, diagnosis.GossipUnreadable.Message("cannot gossip with the running nodes: "+err.Error()))
		}
		all = append(all, diagnosis.GossipPortClosed.Messages(n.gossip.Closed())...)
	}
	return all
}

// diskProblems returns one sentence if the disk of DataDir has a fault or hangs.
// Otherwise, and without a DataDir, it returns nil.
func (n *Node) diskProblems() (all []string) {
	disk := n.Disk()
	if disk.Hangs() {
		disk.Fault = n.DataDir + ": the disk is not responding"
	}
	if disk.Fault != "" {
		all = append(all, fmt.Sprintf("counts have not been saved to disk for %v. If all nodes stop, "+
			"counts that are not on another node's disk are lost. Cause: %s", limiter.FormatPeriod(disk.Behind.Round(time.Second)), disk.Fault))
	}
	return all
}

// former returns the nodes that were members lately: those that gossip has removed, and those whose process has ended although
// gossip still lists them. It returns nil before gossip has started. The caller must not hold n.mu.
func (n *Node) former() (all []peer.Former) {
	g := n.startedGossip()
	if g == nil {
		return nil // it is starting
	}
	members := g.Members()
	living := n.ended.without(members)
	for _, m := range members {
		if !slices.ContainsFunc(living, func(l gossip.Meta) bool { return l.Name == m.Name }) && !g.IsForgotten(m.Name) {
			all = append(all, peer.Former{Name: m.Name, GRPC: m.GRPC, Left: m.Draining, Zone: m.Zone})
		}
	}
	for _, f := range g.Former() {
		all = append(all, peer.Former{Name: f.Name, GRPC: f.GRPC, Gone: time.Since(f.At), Left: f.Left, Zone: f.Zone})
	}
	return all
}

// Status returns how this node is, for another node.
func (h *handler) Status() peer.NodeStatus { return (*Node)(h).Status() }

// members returns the members, this node included, and the nodes that gossip has lost though they are still heard: they go on
// deciding for a while. Of the latter only Name, GRPC and Zone are set. The result is sorted by name, and belongs to the caller.
func (n *Node) members() []gossip.Meta {
	top, _ := n.Topology()
	members := slices.Clone(top.Members)
	for _, f := range n.gossip.Former() {
		if !f.Left && n.hears(f.Name) {
			members = append(members, gossip.Meta{Name: f.Name, GRPC: f.GRPC, Zone: f.Zone})
		}
	}
	slices.SortFunc(members, func(a, b gossip.Meta) int { return strings.Compare(a.Name, b.Name) })
	return members
}

// Members asks all members at once how they are, this node included, and yields their answers by name. It blocks until all have
// answered or ctx ends. With an error only the member's name, boot number, zone and addresses are known, and whether it is slow.
// A node that has not joined yields its own status.
func (n *Node) Members(ctx context.Context) iter.Seq2[peer.NodeStatus, error] {
	return func(yield func(peer.NodeStatus, error) bool) {
		members := n.members()
		if len(members) == 0 {
			yield(n.Status(), nil)
			return
		}
		type answer struct {
			status peer.NodeStatus
			err    error
		}
		answers := make([]answer, len(members))
		var all sync.WaitGroup
		for i, m := range members {
			all.Go(func() {
				if m.Name == n.Name {
					answers[i].status = n.Status()
					answers[i].status.ClockOffset = new(peer.ClockOffset)
					return
				}
				s, err := n.statusOf(ctx, m.Name)
				if err != nil {
					s = peer.NodeStatus{Name: m.Name, Boot: m.Boot, GRPC: m.GRPC, Peer: m.Peer, Admin: m.Admin}
					s.ProblemDetails = n.peerSlowness(m.Name)
					s.Problems = diagnosis.Texts(s.ProblemDetails)
				}
				s.Zone = m.Zone
				answers[i] = answer{s, err}
			})
		}
		all.Wait()
		statuses := make([]*peer.NodeStatus, len(answers))
		for i := range answers {
			statuses[i] = &answers[i].status
		}
		for _, a := range answers {
			reportOutdatedFiles(&a.status, statuses, n.rules.Load().Horizon)
			if !yield(a.status, a.err) {
				return
			}
		}
	}
}

// statusOf asks another node for its status, and compares the two wall clocks. The other node read its
// clock at an unknown moment of the round trip, so a slow network only widens the range.
func (n *Node) statusOf(ctx context.Context, name string) (peer.NodeStatus, error) {
	start := n.Clock()
	wall := n.Wall()
	s, err := n.transport.Status(ctx, name)
	if err == nil {
		ahead := s.Wall.Sub(wall) // s.Wall is rounded down to milliseconds
		s.ClockOffset = &peer.ClockOffset{Min: ahead - n.Clock().Sub(start), Max: ahead + time.Millisecond}
	}
	return s, err
}
