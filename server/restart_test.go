package server_test

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// The only node of a cluster keeps its counts over a restart.
func TestALoneNodeForgetsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) { forgetsNothing(t, "a") })
}

// Nodes that are all stopped at once keep their counts.
func TestAClusterForgetsNothing(t *testing.T) {
	shorttest.Skip(t)
	inBubble(t, func(t *testing.T) { forgetsNothing(t, "a", "b", "c") })
}

func forgetsNothing(t *testing.T, names ...string) {
	keep := keepIn(t.TempDir())
	c := newNodes(t)
	c.partitions = manyPartitions
	defer c.stopAll() // a node that is killed may still write while its directory is removed
	for _, name := range names {
		c.start(name, keep)
	}
	c.pass(10 * time.Minute) // from then on its history covers the window
	for i := range 300 {
		for n := range i % 10 {
			c.any(n).check(t, key(i))
		}
	}
	c.stopAll()
	var log testlog.Log
	for _, name := range names {
		c.launch(name, keep, func(of *server.Config) { of.Log = log.Logger(slog.LevelInfo) })
	}
	c.settle()
	if strings.Contains(log.String(), "counting begins") {
		t.Error("the log says that no node has counts")
	}
	for i := range 300 {
		if d := c.any(i).check(t, key(i)); !d.Allowed || int(d.Remaining) != 9-i%10 || d.Exactness != sluicev1.Exactness_EXACTNESS_EXACT {
			t.Fatalf("%s: %v", key(i), d)
		}
	}
}

// A node whose directory is gone, or had damaged files, still answers. Its status says what is wrong, for as long as it is.
func TestANodeSaysWhatIsWrongWithItsDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := t.TempDir()
		c := newNodes(t)
		defer c.stopAll()
		a := c.start("a", keepIn(dir), withAdmin)
		c.pass(10 * time.Minute)
		said := func(what string) func() bool {
			return func() bool {
				return strings.Contains(strings.Join(a.Cluster().Reporter().Status().Problems, "; "), what)
			}
		}
		data := filepath.Join(dir, "a")
		if err := os.Rename(data, data+".away"); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "the status names the directory", said("counts have not been saved to disk"))
		if code, _ := a.page("/readyz"); code != http.StatusOK {
			t.Errorf("the node is not ready: %d", code)
		}
		if d := a.check(t, key(1)); !d.Allowed || d.Exactness != sluicev1.Exactness_EXACTNESS_EXACT {
			t.Errorf("without a disk: %v", d)
		}
		if err := os.Rename(data+".away", data); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "all is well", func() bool { return !said("disk")() })
		c.stopAll()

		files, err := filepath.Glob(filepath.Join(data, "*.counts"))
		if err != nil || len(files) == 0 {
			t.Fatal("there are no files", err)
		}
		last := slices.Max(files)
		b, err := os.ReadFile(last)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)-20] ^= 1
		if err := os.WriteFile(last, b, 0o600); err != nil {
			t.Fatal(err)
		}
		a = c.start("a", keepIn(dir), withAdmin)
		if s := a.Cluster().Reporter().Status(); !said(last + " is unreadable from byte")() {
			t.Errorf("with a damaged file and no other node: problems %q, notes %q", s.Problems, s.Notes)
		}
		if d := a.check(t, key(1)); d.Remaining != 8 || d.Exactness != sluicev1.Exactness_EXACTNESS_DEGRADED {
			t.Errorf("with a damaged file: %v", d)
		}
	})
}

// keepIn has nodes keep their counts in folders of dir.
func keepIn(dir string) func(*server.Config) {
	return func(c *server.Config) {
		c.Cluster.DataDir, c.Cluster.BootstrapAfter = filepath.Join(dir, c.Cluster.Name), 2*time.Second
	}
}

// stopAll shuts all nodes down at once, in good order.
func (c *nodes) stopAll() {
	var all sync.WaitGroup
	for name, m := range c.by {
		all.Go(func() { m.end(c.t) })
		delete(c.by, name)
	}
	all.Wait()
	c.seeds = nil
}

// New nodes with a directory wait for others that may have counts, and say so.
func TestAFirstStartNamesItsWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const why = "the node waits 1h after joining or starting alone (--bootstrap-after), because its --data-dir is new"
		var log testlog.Log
		keep := keepIn(t.TempDir())
		c := newNodes(t)
		defer c.stopAll()
		wait := func(of *server.Config) { of.Cluster.BootstrapAfter, of.Log = time.Hour, log.Logger(slog.LevelInfo) }
		c.seeds = []string{closedPort(t)} // without a seed the first node would start alone
		c.launch("a", keep, wait)
		b := c.launch("b", keep, wait, withAdmin)
		testwait.Until(t, "/readyz, the status and the log name the wait", func() bool {
			_, ready := b.page("/readyz")
			return strings.Contains(ready, why) && strings.Contains(strings.Join(b.Cluster().Reporter().Status().Problems, "; "), why) && strings.Contains(log.String(), why)
		})
	})
}
