package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// lateNodes is a cluster with data directories, and what each of its keys has used.
type lateNodes struct {
	*nodes
	dir  string
	used [60]int
}

func inLateCluster(t *testing.T, test func(c *lateNodes)) {
	inBubble(t, func(t *testing.T) {
		c := &lateNodes{nodes: newNodes(t), dir: t.TempDir()}
		defer c.stopAll()
		c.startTogether("a", "b", "c")
		c.useAll()
		test(c)
	})
}

func (c *lateNodes) options() []func(*server.Config) {
	return []func(*server.Config){keepIn(c.dir), withAdmin}
}

func (c *lateNodes) startTogether(names ...string) {
	for _, name := range names {
		c.launch(name, c.options()...)
	}
	c.settle()
}

func (c *lateNodes) useAll() {
	for i := range c.used {
		c.any(i).check(c.t, key(i))
		c.used[i]++
	}
}

func (c *lateNodes) checkCounts() {
	c.t.Helper()
	for i := range c.used {
		c.used[i]++
		if d := c.any(i).check(c.t, key(i)); int(d.Remaining) != 10-c.used[i] {
			c.t.Fatalf("%s has %d units left, want %d", key(i), d.Remaining, 10-c.used[i])
		}
	}
}

// reportsLoss returns whether any node's status has a note about missing counts, and whether any node's metrics show some.
func (c *lateNodes) reportsLoss() (status, metric bool) {
	for _, m := range c.by {
		_, page := m.page("/metrics")
		status = status || strings.Contains(strings.Join(m.Cluster().Reporter().Status().Notes, "\n"), "counts")
		metric = metric || !strings.Contains(page, "\nsluice_incomplete_partitions 0\n") || !strings.Contains(page, "\nsluice_lost_partitions_total 0\n")
	}
	return status, metric
}

func TestNodesThatStartLateBringTheirCounts(t *testing.T) {
	inLateCluster(t, func(c *lateNodes) {
		c.stopAll()
		c.startTogether("a")
		c.useAll()
		admin := adminv1.NewAdminServiceClient(dialGRPC(c.t, c.by["a"].AdminAddr()))
		for i := range 20 {
			if _, err := admin.Reset(c.t.Context(), &adminv1.ResetRequest{Key: key(i)}); err != nil {
				c.t.Fatal(err)
			}
			c.used[i] = 0
		}
		c.stopAll() // the resets and the gap must survive that
		c.startTogether("a")
		if status, metric := c.reportsLoss(); !status || !metric {
			c.t.Errorf("the missing nodes are reported: by the status %v, by a metric %v", status, metric)
		}
		c.startTogether("b")
		c.startTogether("c")
		c.checkCounts()
		c.stopAll()
		c.startTogether("c", "b", "a")
		c.checkCounts()
		testwait.Until(c.t, "no loss is reported", func() bool { status, metric := c.reportsLoss(); return !status && !metric })
	})
}

// The first node begins with counts that are outdated, and the second brings some that are not the newest either.
func TestNodesThatStopOneByOneMayStartInTheSameOrder(t *testing.T) {
	inLateCluster(t, func(c *lateNodes) {
		for _, name := range []string{"a", "b"} {
			c.stop(name)
			c.useAll()
		}
		c.stopAll()
		for _, name := range []string{"a", "b", "c"} {
			c.startTogether(name)
			c.useAll()
		}
		c.checkCounts()
	})
}

// The disks of the others win the start by their generations, and lack what the first node has counted alone.
func TestWhatANodeCountedAloneSurvivesAStartOfAll(t *testing.T) {
	inLateCluster(t, func(c *lateNodes) {
		c.stopAll()
		c.startTogether("a")
		c.useAll()
		c.stopAll()
		c.startTogether("a", "b", "c")
		c.checkCounts()
	})
}

func TestCountsThatNoDiskBringsAreReported(t *testing.T) {
	inLateCluster(t, func(c *lateNodes) {
		c.stopAll()
		for _, name := range []string{"b", "c"} {
			if err := os.RemoveAll(filepath.Join(c.dir, name)); err != nil {
				c.t.Fatal(err)
			}
		}
		c.startTogether("a", "b", "c")
		for _, m := range c.by {
			testwait.Until(c.t, "the node reports the loss, and waits for no other", func() bool {
				n := m.Cluster().Reporter()
				notes, want := strings.Join(n.Status().Notes, ""), fmt.Sprint(n.IncompletePartitions(), " partitions may have lost counts")
				return n.Counts().Lost > 0 && strings.Contains(notes, want) && !strings.Contains(notes, "Start those nodes")
			})
		}
		if d := c.any(0).check(c.t, key(0)); d.Exactness != sluicev1.Exactness_EXACTNESS_DEGRADED {
			c.t.Errorf("the answer is %v", d)
		}
		c.pass(10 * time.Minute)
		if status, _ := c.reportsLoss(); status {
			c.t.Error("the status still reports the loss, although those counts would have expired")
		}
	})
}
