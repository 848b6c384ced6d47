package cluster

import (
	"slices"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// This file collects a node's problems and notes. The other status files have those of single subjects.

// diagnose returns the node's problems and notes, including those from Config.Diagnose.
// The caller must not hold Node.mu.
func (r *Reporter) diagnose(former []peer.Former) (problems, notes []diagnosis.Message) {
	if r.config.Diagnose != nil {
		problems, notes = r.config.Diagnose()
	}
	lost := diagnosis.GossipLostNode.Messages(diagnosis.LostByGossip.Status(r.roster.absences.lostByGossip(former, time.Now())))
	return slices.Concat(r.problems(), r.disk.restoreProblems(), problems, lost), slices.Concat(notes, r.notes(former))
}

// problems returns what is wrong with this node's key table, leases, disk and gossip.
func (r *Reporter) problems() (all []diagnosis.Message) {
	all = r.roomProblems()
	all = append(all, diagnosis.DiskBehind.Messages(r.disk.diskProblems())...)
	if r.hasJoined() { // else it is refused: see Refusal
		if err := r.roster.gossip().Unread(); err != nil {
			all = append(all, diagnosis.GossipUnreadable.Message("cannot gossip with the running nodes: "+err.Error()))
		}
		all = append(all, diagnosis.GossipPortClosed.Messages(r.roster.gossip().Closed())...)
	}
	return all
}

// notes returns what operators should know about this node though it may be meant, or is over. former are the former members.
// The caller must not hold Node.mu.
func (r *Reporter) notes(former []peer.Former) (all []diagnosis.Message) {
	if damage := r.Disk().Damage; damage != "" && r.disk.failedRestore() == "" { // nothing is lost, so an upgrade need not wait
		all = append(all, diagnosis.DiskDamaged.Message("the node could not read all stored counts at startup: "+damage))
	}
	all = append(all, r.disk.secretChangeNotes()...)
	if r.config.DataDir == "" && r.rules.Load().CalendarWindows {
		all = append(all, diagnosis.NoDataDir.Message(
			"the policy has calendar windows, and their quotas reset if all nodes stop. Set --data-dir to keep the counts"))
	}
	if !r.hasJoined() {
		return all
	}
	losses := r.missingCounts()
	r.do(func(m *ownership.Machine, _ limiter.Instant) { losses = append(losses, r.disk.cutNotesLocked(m)...) })
	inexact := r.inexactCounts(len(losses) > 0 || r.disk.failedRestore() != "")
	all = slices.Concat(all, losses, inexact, r.zoneNotes(), r.recent.Notes(), r.roster.gossip().Notes(), r.roster.transport.Notes())
	if silent := r.roster.absences.silent(former, r.roster.hears); len(silent) > 0 {
		if r.config.MinMembers > 1 {
			return append(all, diagnosis.SilentPeers.Messages(diagnosis.Silent.Status(silent))...)
		}
		return append(all, diagnosis.PossibleSplit.Messages(diagnosis.SilentAndAlone.Status(silent))...)
	}
	why := r.UnreachedSeeds()
	if why == "" {
		return all
	}
	effect := "is counting requests on its own"
	if r.refusing.Load() {
		effect = "is not making rate limit decisions"
	}
	return append(all, diagnosis.NoSeedReached.Message("the node could not reach any other node in --join, and "+effect+". If the other nodes are running, "+
		"fix --join or open the gossip ports for TCP and UDP. Cause: "+why))
}
