package cluster

import (
	"fmt"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// This file tells operators whether the cluster got its counts back from the nodes' disks.

// These end the problems about stored counts.
const (
	restoreAdvice = "To go back to a backup, stop all nodes, run sluice restore on each, and start them. " + acceptAdvice
	// behindAdvice doesn't suggest a backup, whose counts would be older still.
	behindAdvice = "Nothing is lost if the other nodes' disks kept working. " + acceptAdvice
)

// reviewRestoreLocked sets n.restoreFailure once it turns out that the cluster needed counts which
// this node couldn't load. Damaged files cost nothing if the other nodes have served all partitions
// since this node stopped.
func (n *Node) reviewRestoreLocked(m *ownership.Machine, now limiter.Instant) {
	if n.files == nil || n.restoreFailure.Load() != nil {
		return
	}
	loaded, cause := n.files.Loaded(), n.files.damage
	began, final := m.LastBeginning()
	switch interrupted := began > max(loaded.Stopped, 0); {
	case interrupted && cause != "" && !n.files.othersHaveNewerCounts():
	case !interrupted && final && loaded.Overwritten:
		cause = "a backup was restored to " + n.DataDir + " while other nodes kept running, and their newer counts win"
	case m.LateCounts().Unstored > 0:
		cause = "no node's --data-dir has the counts of some partitions. A directory lacks a file, or a file is truncated"
	default:
		return
	}
	n.restoreFailure.Store(&restoreFailure{cause: cause, at: now})
	n.files.KeepFiles()
}

type restoreFailure struct {
	cause string
	at    limiter.Instant
}

// failedRestore returns why stored counts are missing or wrong. It returns "" if they aren't, once
// they would have expired anyway, and once an operator has accepted the counts.
func (n *Node) failedRestore() string {
	if f := n.restoreFailure.Load(); f != nil && !n.startAccepted.Load() && n.Clock().Sub(f.at) < n.rules.Load().Horizon {
		return f.cause
	}
	return ""
}

func (n *Node) restoreProblems() []diagnosis.Message {
	cause := n.failedRestore()
	if cause == "" || n.files.Loaded().SecretChanged {
		return nil
	}
	advice := restoreAdvice
	switch {
	case !n.files.Loaded().OnlyBehind:
	case len(n.files.LastRun().Members) > 1:
		advice = behindAdvice
	default:
		advice = acceptAdvice
	}
	return []diagnosis.Message{diagnosis.RestoreFailed.Message(
		"the stored counts were not fully loaded, so some keys' usage may be wrong: " + cause + ". " + advice)}
}

// cutNotes returns a note if the cluster has started from its disks, and this node's log lacks its last
// seconds.
func (n *Node) cutNotes() (notes []diagnosis.Message) {
	if n.files == nil || !n.files.Loaded().Cut || n.startAccepted.Load() || time.Since(n.started) >= n.rules.Load().Horizon {
		return nil
	}
	n.do(func(m *ownership.Machine, _ limiter.Instant) {
		if began, _ := m.LastBeginning(); began > max(n.files.Loaded().Stopped, 0) {
			notes = append(notes, diagnosis.CountsIncomplete.Message("the newest count file is truncated, "+
				"as after a power failure, so its last seconds of requests may be missing. "+acceptAdvice))
		}
	})
	return notes
}

// secretChangeNotes takes the place of restoreProblems after a change of the cluster secret, which is
// expected to lose the counts.
func (n *Node) secretChangeNotes() []diagnosis.Message {
	if n.failedRestore() == "" || !n.files.Loaded().SecretChanged {
		return nil
	}
	return []diagnosis.Message{diagnosis.SecretChanged.Message("the cluster secret (--key-file) has changed, so all counts started from zero. " +
		"If you meant to change it, import the usage that you exported, and then run: sluice usage accept. " +
		"Otherwise go back to the previous secret, and recover the files from the directory aside in each --data-dir")}
}

// earlierMembers returns the members that the files name, if they were written with another cluster secret.
func (n *Node) earlierMembers() []string {
	if n.files == nil {
		return nil
	}
	return n.files.Loaded().EarlierMembers
}

// storedCountsLocked returns nil if the node has loaded no counts.
func (n *Node) storedCountsLocked(m *ownership.Machine) *peer.StoredCounts {
	if n.files == nil || n.files.Loaded().AsOf.IsZero() {
		return nil
	}
	loaded := n.files.Loaded()
	s := &peer.StoredCounts{AsOf: loaded.AsOf, Partitions: int(m.RestoredPartitions()), Damaged: n.files.damage != ""}
	// Backups of running nodes are taken at different times, which is fine.
	if n.files.LastRun().Clean && !n.startAccepted.Load() {
		s.Active = loaded.Active
	}
	return s
}

// outdatedAfter is how far a node's files may end before its last known activity. It allows for the
// writes that a power failure loses.
const outdatedAfter = 3 * time.Second

// startMargin is how long before the start of a node's process an activity must be, to count as that of an
// earlier process. It is short, because a clean stop is an activity too.
const startMargin = 250 * time.Millisecond

// reportOutdatedFiles adds a problem to s if the files of another member show that the node was
// active after its own files end, and before its present process started. That happens if only some
// nodes were restored, and if the node's disk was hanging when it stopped. A node that knows why its
// files end early reports that itself.
func reportOutdatedFiles(s *peer.NodeStatus, members []*peer.NodeStatus, horizon time.Duration) {
	if s.Stored == nil || s.Stored.Damaged || s.Uptime >= horizon {
		return
	}
	for _, other := range members {
		if other.Stored == nil || other.ClockOffset == nil || s.ClockOffset == nil {
			continue
		}
		// Translate the time to the clock of s.
		active := other.Stored.Active[s.Name]
		earliest := active.Add(s.ClockOffset.Min - other.ClockOffset.Max)
		latest := active.Add(s.ClockOffset.Max - other.ClockOffset.Min)
		if earliest.Sub(s.Stored.AsOf) <= outdatedAfter || latest.After(s.Wall.Add(-s.Uptime-startMargin)) {
			continue
		}
		problem := diagnosis.RestoreFailed.Message(fmt.Sprintf("the node's stored counts are as of %s, but %s has newer ones, which win. "+
			"If you restored a backup on only some nodes, stop all nodes and restore it on each. "+
			"Otherwise the node's disk had stopped working. %s",
			s.Stored.AsOf.UTC().Format(time.DateTime+" UTC"), other.Name, behindAdvice))
		s.Problems, s.ProblemDetails = append(s.Problems, problem.Text), append(s.ProblemDetails, problem)
		return
	}
}
