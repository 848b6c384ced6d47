package cluster

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/journal"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A diskReport tells operators how this node's data directory is doing, and whether the cluster got
// its counts back from it.
type diskReport struct {
	config  *Config
	files   *files // nil without a data directory, or if the disk hung at startup
	rules   *atomic.Pointer[Rules]
	started time.Time

	failure  atomic.Pointer[restoreFailure]
	accepted atomic.Bool // an operator has accepted the counts, whatever this node found on its disk
}

const restoreAdvice = "To go back to a backup, stop all nodes, run sluice restore on each, and start them. " + diagnosis.AcceptAdvice

// reviewRestoreLocked sets d.failure once it turns out that the cluster needed counts which
// this node couldn't load. Damaged files cost nothing if the other nodes have served all partitions
// since this node stopped.
func (d *diskReport) reviewRestoreLocked(m *ownership.Machine, now limiter.Instant) {
	if d.files == nil || d.failure.Load() != nil {
		return
	}
	loaded, cause := d.files.Loaded(), d.files.damage
	began, final := m.LastBeginning()
	switch interrupted := began > max(loaded.Stopped, 0); {
	case interrupted && cause != "" && !d.files.othersHaveNewerCounts():
	case !interrupted && final && loaded.Overwritten:
		cause = "a backup was restored to " + d.config.DataDir + " while other nodes kept running, and their newer counts win"
	case m.LateCounts().Unstored > 0:
		cause = "no node's --data-dir has the counts of some partitions. A directory lacks a file, or a file is truncated"
	default:
		return
	}
	d.failure.Store(&restoreFailure{cause: cause, at: now})
	d.files.KeepFiles()
}

type restoreFailure struct {
	cause string
	at    limiter.Instant
}

// failedRestore returns why stored counts are missing or wrong. It returns "" if they aren't, once
// they would have expired anyway, and once an operator has accepted the counts.
func (d *diskReport) failedRestore() string {
	if f := d.failure.Load(); f != nil && !d.accepted.Load() && d.config.Clock().Sub(f.at) < d.rules.Load().Horizon {
		return f.cause
	}
	return ""
}

func (d *diskReport) restoreProblems() []diagnosis.Message {
	cause := d.failedRestore()
	if cause == "" || d.files.Loaded().SecretChanged {
		return nil
	}
	advice := restoreAdvice
	switch {
	case !d.files.Loaded().OnlyBehind:
	case len(d.files.LastRun().Members) > 1:
		advice = diagnosis.BehindAdvice
	default:
		advice = diagnosis.AcceptAdvice
	}
	return []diagnosis.Message{diagnosis.RestoreFailed.Message(
		"the stored counts were not fully loaded, so some keys' usage may be wrong: " + cause + ". " + advice)}
}

// cutNotesLocked returns a note if the cluster has started from its disks, and this node's log lacks its last
// seconds.
func (d *diskReport) cutNotesLocked(m *ownership.Machine) []diagnosis.Message {
	if d.files == nil || !d.files.Loaded().Cut || d.accepted.Load() || time.Since(d.started) >= d.rules.Load().Horizon {
		return nil
	}
	if began, _ := m.LastBeginning(); began <= max(d.files.Loaded().Stopped, 0) {
		return nil
	}
	return []diagnosis.Message{diagnosis.CountsIncomplete.Message("the newest count file is truncated, " +
		"as after a power failure, so its last seconds of requests may be missing. " + diagnosis.AcceptAdvice)}
}

// secretChangeNotes takes the place of restoreProblems after a change of the cluster secret, which is
// expected to lose the counts.
func (d *diskReport) secretChangeNotes() []diagnosis.Message {
	if d.failedRestore() == "" || !d.files.Loaded().SecretChanged {
		return nil
	}
	return []diagnosis.Message{diagnosis.SecretChanged.Message("the cluster secret (--key-file) has changed, so all counts started from zero. " +
		"If you meant to change it, import the usage that you exported, and then run: sluice usage accept. " +
		"Otherwise go back to the previous secret, and recover the files from the directory aside in each --data-dir")}
}

// earlierMembers returns the members that the files name, if they were written with another cluster secret.
func (d *diskReport) earlierMembers() []string {
	if d.files == nil {
		return nil
	}
	return d.files.Loaded().EarlierMembers
}

// storedCountsLocked returns nil if the node has loaded no counts.
func (d *diskReport) storedCountsLocked(m *ownership.Machine) *peer.StoredCounts {
	if d.files == nil || d.files.Loaded().AsOf.IsZero() {
		return nil
	}
	loaded := d.files.Loaded()
	s := &peer.StoredCounts{AsOf: loaded.AsOf, Partitions: int(m.RestoredPartitions()), Damaged: d.files.damage != ""}
	// Backups of running nodes are taken at different times, which is fine.
	if d.files.LastRun().Clean && !d.accepted.Load() {
		s.Active = loaded.Active
	}
	return s
}

// damageShown is for how long after the start operators see damage that has cost nothing.
const damageShown = time.Hour

// status returns how the files of the node are; the zero Status without Config.DataDir.
func (d *diskReport) status() journal.Status {
	switch {
	case d.config.DataDir == "":
		return journal.Status{}
	case d.files == nil:
		return journal.Status{Failures: 1, Behind: time.Since(d.started), Fault: d.config.DataDir + ": the disk was not responding when this node " +
			"started. Restart the node when the disk works again"}
	}
	s := d.files.Status()
	if time.Since(d.started) > damageShown || d.accepted.Load() {
		s.Damage = ""
	}
	s.Damage = cmp.Or(d.failedRestore(), s.Damage)
	return s
}

// diskProblems returns one sentence if the disk of DataDir has a fault or hangs.
// Otherwise, and without a DataDir, it returns nil.
func (d *diskReport) diskProblems() (all []string) {
	disk := d.status()
	if disk.Hangs() {
		disk.Fault = d.config.DataDir + ": the disk is not responding"
	}
	if disk.Fault != "" {
		all = append(all, fmt.Sprintf("counts have not been saved to disk for %v. If all nodes stop, "+
			"counts that are not on another node's disk are lost. Cause: %s", limiter.FormatPeriod(disk.Behind.Round(time.Second)), disk.Fault))
	}
	return all
}
