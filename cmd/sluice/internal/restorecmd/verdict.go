package restorecmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/journal"
)

// flawsOf returns the reasons why a restore of the backups would lack counts. A single backup need only
// have its own node's part. Several must have the counts of the whole cluster.
func flawsOf(backups []*journal.Backup) (flaws []string) {
	for _, b := range backups {
		if b.Flaw != "" {
			flaws = append(flaws, b.Flaw)
		}
	}
	if len(backups) == 1 {
		return flaws
	}
	lacked, absent := len(backups[0].Has)-partitionsIn(backups...), absentNodes(backups)
	switch {
	case len(absent) > 1: // other nodes may have their partitions too, but only from the time before they moved
		flaws = append(flaws, "the backups of "+strings.Join(absent, ", ")+" are missing, and only two nodes have each count")
	case lacked > 0 && len(absent) == 1:
		flaws = append(flaws, fmt.Sprintf("no backup has %d of the partitions, and that of %s is missing", lacked, absent[0]))
	case lacked > 0:
		flaws = append(flaws, fmt.Sprintf("no backup has %d of the partitions", lacked))
	}
	return flaws
}

// verdictOf describes backups that have no flaw.
func verdictOf(backups []*journal.Backup) string {
	absent := strings.Join(absentNodes(backups), ", ")
	switch {
	case len(backups) == 1 && absent == "":
		return "The backup is complete."
	case len(backups) == 1:
		return "The backup is complete for its node. The cluster's other nodes were " + absent + "."
	case absent == "":
		return "The backups are complete."
	}
	return "The backups are complete. That of " + absent + " is missing, but the others have its partitions."
}

// partitionsIn returns how many partitions at least one of the backups has.
func partitionsIn(backups ...*journal.Backup) (count int) {
	for p := range backups[0].Has {
		if slices.ContainsFunc(backups, func(b *journal.Backup) bool { return b.Has[p] }) {
			count++
		}
	}
	return count
}

// absentNodes returns the members that have no backup. The latest backup says who the members were.
func absentNodes(backups []*journal.Backup) []string {
	latest := slices.MaxFunc(backups, compareTimes)
	return slices.DeleteFunc(slices.Clone(latest.Members), func(name string) bool {
		return slices.ContainsFunc(backups, func(b *journal.Backup) bool { return b.Node == name })
	})
}

// maxSpread is how far apart the backups of a cluster may be without a warning.
const maxSpread = time.Minute

// spreadOf returns the time from the earliest of the backups to the latest.
func spreadOf(backups []*journal.Backup) time.Duration {
	return slices.MaxFunc(backups, compareTimes).AsOf.Sub(slices.MinFunc(backups, compareTimes).AsOf)
}

func compareTimes(a, b *journal.Backup) int { return a.AsOf.Compare(b.AsOf) }
