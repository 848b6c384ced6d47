package server_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
)

// windowedNodes is a cluster with disks whose tier "ten" has one window.
type windowedNodes struct {
	*nodes
	options []func(*server.Config)
}

func inWindowedCluster(t *testing.T, per string, test func(c windowedNodes)) {
	inBubble(t, func(t *testing.T) {
		policy := usingPolicy(t, "tiers: {ten: {windows: [{limit: 10, per: "+per+"}]}}")
		c := windowedNodes{nodes: newNodes(t)}
		passWall := func(config *server.Config) { // so that pass moves the time of day too
			clock := config.Clock
			config.Clock = func() (limiter.Instant, time.Time) {
				now, wall := clock()
				return now, wall.Add(time.Duration(c.ahead.Load()))
			}
		}
		c.options = []func(*server.Config){keepIn(t.TempDir()), withAdmin, policy, passWall}
		defer c.stopAll()
		c.startTogether("a", "b", "c")
		test(c)
	})
}

func (c windowedNodes) startTogether(names ...string) {
	for _, name := range names {
		c.launch(name, c.options...)
	}
	c.settle()
}

func (c windowedNodes) crashAndRestart(name string) {
	c.kill(name)
	synctest.Wait() // the node unlocks its directory in the background
	c.settle()
	c.startTogether(name)
}

// wantNotes fails unless every node's status is healthy and has exactly these notes about inexact counts.
func (c windowedNodes) wantNotes(when string, want ...diagnosis.Kind) {
	c.t.Helper()
	for name, m := range c.by {
		m.awaitHeadline(unaffected)
		r := m.healthReport(c.t)
		var got []diagnosis.Kind
		for _, note := range r.NoteDetails {
			if strings.Contains(note.Text, "may be missing") && strings.HasSuffix(note.Text, "sluice usage accept") {
				got = append(got, note.Kind())
			}
		}
		if !slices.Equal(got, want) {
			c.t.Errorf("%s: the notes through %s are %v", when, name, r.NoteDetails)
		}
	}
}

func TestStatusNotesInexactCountsUntilTheyAreAccepted(t *testing.T) {
	inWindowedCluster(t, "calendar_month", func(c windowedNodes) {
		c.wantNotes("in a new cluster", diagnosis.CountsDegraded)
		c.by["a"].accept()
		c.wantNotes("accepted")

		c.crashAndRestart("c")
		c.wantDegrees("after a crash", "EXACT", "RECOVERING")
		c.wantNotes("after a crash", diagnosis.CountsRecovering)
		c.startTogether("d", "e")
		for _, name := range []string{"a", "b", "c"} {
			c.stop(name)
		}
		c.wantNotes("after handoffs to new nodes", diagnosis.CountsRecovering)
		c.stopAll()
		c.startTogether("d", "e")
		c.wantNotes("after a restart from disk", diagnosis.CountsRecovering)

		c.by["e"].accept()
		c.wantNotes("accepted again")
	})
}

func TestTheNoteAboutInexactCountsEndsWithTheWindow(t *testing.T) {
	// A bubble's clock starts at midnight, and the crash is at 06:00.
	for per, lasts := range map[string]time.Duration{"2h": 2 * time.Hour, "1d": 24 * time.Hour, "calendar_day": 18 * time.Hour} {
		inWindowedCluster(t, per, func(c windowedNodes) {
			c.stop("c")
			c.stop("b")
			c.pass(6 * time.Hour)
			c.startTogether("b")
			c.by["a"].accept()
			c.crashAndRestart("b")
			c.stop("b") // a jump of the clocks would be another failover
			c.pass(lasts - 10*time.Minute)
			c.wantDegrees(per+" has almost passed", "EXACT", "RECOVERING")
			c.wantNotes(per+" has almost passed", diagnosis.CountsRecovering)
			c.pass(20 * time.Minute)
			c.wantDegrees(per+" has passed", "EXACT")
			c.wantNotes(per + " has passed")
		})
	}
}

func TestShortWindowsGetNoNoteAboutInexactCounts(t *testing.T) {
	inWindowedCluster(t, "1h", func(c windowedNodes) {
		c.wantNotes("in a new cluster")
		c.by["a"].accept()
		c.crashAndRestart("c")
		c.wantDegrees("after a crash", "EXACT", "RECOVERING")
		c.wantNotes("after a crash")
	})
}
