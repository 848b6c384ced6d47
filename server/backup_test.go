package server_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// A backedUp is a cluster whose keys had used 1 request at the backup, and have used 3 by now.
type backedUp struct {
	*nodes
	names        []string
	data, backup string
}

const backedUpKeys = 40

func newBackedUp(t *testing.T, whileRunning bool, names ...string) *backedUp {
	c := &backedUp{newNodes(t), names, t.TempDir(), t.TempDir()}
	c.startAll()
	c.pass(10 * time.Minute) // the warm-up ends
	c.use()
	time.Sleep(time.Second)
	if !whileRunning {
		c.stopAll()
	}
	copyFiles(t, c.data, c.backup, "*/*")
	c.stopAll()
	c.startAll()
	time.Sleep(10 * time.Second)
	c.use()
	c.use()
	return c
}

func (c *backedUp) startAll(change ...func(*server.Config)) {
	for _, name := range c.names {
		c.launch(name, append(change, keepIn(c.data), withAdmin)...)
	}
	c.settle()
}

func (c *backedUp) use() {
	for i := range backedUpKeys {
		c.any(i).check(c.t, key(i))
	}
}

func (c *backedUp) empty(names ...string) {
	for _, name := range names {
		if err := os.RemoveAll(filepath.Join(c.data, name)); err != nil {
			c.t.Fatal(err)
		}
	}
}

// copyFiles copies the files that match pattern, and overwrites existing ones.
func copyFiles(t *testing.T, from, to, pattern string) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(from, pattern))
	for _, name := range names {
		target := filepath.Join(to, strings.TrimPrefix(name, from))
		b, err := os.ReadFile(name)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(target), 0o700)
		}
		if err == nil {
			err = os.WriteFile(target, b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func (c *backedUp) newest(name string) string {
	files, _ := filepath.Glob(filepath.Join(c.data, name, "*.counts"))
	return slices.Max(files)
}

// dateNewest gives a node's newest file the time of the test's virtual clock.
func (c *backedUp) dateNewest(name string) {
	if err := os.Chtimes(c.newest(name), time.Now(), time.Now()); err != nil {
		c.t.Fatal(err)
	}
}

// damage corrupts the end of a node's newest file.
func (c *backedUp) damage(name string) {
	b, err := os.ReadFile(c.newest(name))
	if err == nil {
		b[len(b)-20] ^= 1
		err = os.WriteFile(c.newest(name), b, 0o600)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.dateNewest(name)
}

func (c *backedUp) wantFailure(cause string) {
	c.t.Helper()
	r := c.any(0).healthReport(c.t)
	found := slices.ContainsFunc(r.ProblemDetails, func(m diagnosis.Message) bool {
		return m.Kind() == diagnosis.RestoreFailed && strings.Contains(m.Text, cause)
	})
	if !found || !strings.HasPrefix(r.Headline, "not healthy: customers may be affected. Usage may be wrong") {
		c.t.Errorf("want a failed restore with %q, got %s %q", cause, r.Headline, r.Problems)
	}
}

func (c *backedUp) wantHealthy() {
	c.t.Helper()
	if r := c.any(0).healthReport(c.t); !r.Healthy() {
		c.t.Errorf("%s %q", r.Headline, r.Problems)
	}
}

func (c *backedUp) wantExactness(want sluicev1.Exactness) {
	c.t.Helper()
	for i := range backedUpKeys {
		if d := c.any(i).check(c.t, key(i)); d.Exactness != want {
			c.t.Fatalf("%s: %v, want %v", key(i), d, want)
		}
	}
}

func TestARestore(t *testing.T) {
	for _, test := range []struct {
		whileRunning, emptied bool
		want                  sluicev1.Exactness
	}{
		{false, true, sluicev1.Exactness_EXACTNESS_EXACT},
		{false, false, sluicev1.Exactness_EXACTNESS_EXACT},
		{true, true, sluicev1.Exactness_EXACTNESS_RECOVERING},
		{true, false, sluicev1.Exactness_EXACTNESS_RECOVERING},
	} {
		inBubble(t, func(t *testing.T) {
			c := newBackedUp(t, test.whileRunning, "a", "b", "c")
			defer c.stopAll()
			afterBackup := time.Now().Add(-10 * time.Second)
			c.stopAll()
			if test.emptied {
				c.empty(c.names...)
			}
			copyFiles(t, c.backup, c.data, "*/*")
			for _, name := range c.names {
				c.dateNewest(name)
			}
			time.Sleep(time.Second)
			c.startAll()
			c.wantHealthy()
			restored := 0
			for s := range c.any(0).Cluster().Operator().Members(t.Context()) {
				if restored += s.Stored.Partitions; s.Stored.AsOf.After(afterBackup) {
					t.Errorf("the counts of %s are as of %v", s.Name, s.Stored.AsOf)
				}
			}
			if restored != c.partitions {
				t.Errorf("%d partitions were restored", restored)
			}
			for i := range backedUpKeys {
				if d := c.any(i).check(t, key(i)); d.Remaining != 8 || d.Exactness != test.want {
					t.Fatalf("%+v, %s: %v", test, key(i), d)
				}
			}
		})
	}
}

func TestAFailedRestoreIsNotHealthy(t *testing.T) {
	for name, test := range map[string]struct {
		restore func(c *backedUp)
		cause   string
	}{
		"as 0.2.0 writes it": {func(c *backedUp) { copyFiles(c.t, c.backup, c.data, "*/*.counts") }, "copied over newer files"},
		"a damaged file":     {func(c *backedUp) { c.damage("b") }, "is unreadable from byte"},
		"another node's": {func(c *backedUp) {
			c.empty("a")
			copyFiles(c.t, filepath.Join(c.backup, "b"), filepath.Join(c.data, "a"), "*")
		}, `belongs to node "b"`},
		"into a subdirectory": {func(c *backedUp) {
			c.empty("a")
			copyFiles(c.t, c.backup, filepath.Join(c.data, "a"), "a/*")
		}, "must be directly in"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newBackedUp(t, true, "a", "b", "c")
				defer c.stopAll()
				c.stopAll()
				test.restore(c)
				c.startAll()
				c.wantFailure(test.cause)
				c.wantExactness(sluicev1.Exactness_EXACTNESS_DEGRADED)

				for _, name := range c.names { // the operator accepts the counts
					c.stop(name)
					c.start(name, keepIn(c.data), withAdmin)
				}
				c.wantHealthy()
			})
		})
	}
}

func TestARestoreOfOneNodeIsNotHealthy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newBackedUp(t, true, "a", "b", "c")
		defer c.stopAll()
		c.stopAll()
		c.empty("b")
		copyFiles(t, c.backup, c.data, "b/*")
		c.startAll()
		c.wantFailure("only some nodes")
	})
}

func TestARestoreWhileOtherNodesRunIsNotHealthy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newBackedUp(t, true, "a", "b", "c")
		defer c.stopAll()
		c.stop("b")
		copyFiles(t, c.backup, c.data, "b/*")
		c.start("b", keepIn(c.data), withAdmin)
		c.wantFailure("while other nodes kept running")
	})
}

// A node that was down for long has old files too, but no other node has seen it since.
func TestANodeThatStoppedEarlyIsNoFailedRestore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newBackedUp(t, true, "a", "b", "c")
		defer c.stopAll()
		c.stop("b")
		time.Sleep(10 * time.Second)
		c.use()
		c.stopAll()
		c.startAll()
		c.wantHealthy()
		time.Sleep(10 * time.Second)
		c.use()
		c.stop("a")
		c.start("a", keepIn(c.data), withAdmin)
		c.wantHealthy()
	})
}

func TestDamageOnANodeThatRejoinsIsOnlyANote(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newBackedUp(t, false, "a", "b", "c")
		defer c.stopAll()
		c.stop("b")
		c.damage("b")
		b := c.start("b", keepIn(c.data), withAdmin)
		c.wantHealthy()
		c.wantExactness(sluicev1.Exactness_EXACTNESS_EXACT)
		if notes := b.Cluster().Reporter().Status().NoteDetails; len(notes) != 1 || notes[0].Kind() != diagnosis.DiskDamaged {
			t.Errorf("notes: %v", notes)
		}
	})
}

func TestDamageOnALateNodeIsAProblem(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newBackedUp(t, false, "a", "b", "c")
		defer c.stopAll()
		c.stopAll()
		c.damage("c")
		c.names = c.names[:2]
		c.startAll()
		time.Sleep(10 * time.Second)
		c.start("c", keepIn(c.data), withAdmin)
		c.wantFailure("is unreadable from byte")
	})
}

func TestABackupWithoutItsOldestFileIsNotHealthy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newBackedUp(t, false, "a")
		defer c.stopAll()
		c.stopAll()
		if err := os.Remove(filepath.Join(c.data, "a", "000000000001.counts")); err != nil {
			t.Fatal(err)
		}
		c.startAll()
		c.wantFailure("lacks a file")
	})
}

func TestAFailedRestoreKeepsItsFilesAndEndsWithTheLongestWindow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newBackedUp(t, true, "a")
		defer c.stopAll()
		c.stopAll()
		copyFiles(t, c.backup, c.data, "*/*.counts")
		c.startAll()
		testwait.Until(t, "both files are kept", func() bool {
			kept, _ := filepath.Glob(filepath.Join(c.data, "a", "aside", "*", "*.counts"))
			return len(kept) == 2
		})
		if _, metrics := c.any(0).page("/metrics"); !strings.Contains(metrics, "sluice_data_dir_damaged 1") {
			t.Error("the alert doesn't fire")
		}
		c.pass(10 * time.Minute)
		c.wantHealthy()
	})
}

func TestACutBackupIsNeverCalledHarmless(t *testing.T) {
	for _, percent := range []int64{0, 10, 60, 99} {
		inBubble(t, func(t *testing.T) {
			c := newBackedUp(t, true, "a", "b", "c")
			defer c.stopAll()
			c.stopAll()
			c.empty(c.names...)
			copyFiles(t, c.backup, c.data, "*/*")
			for _, name := range c.names {
				info, err := os.Stat(c.newest(name))
				if err == nil {
					err = os.Truncate(c.newest(name), info.Size()*percent/100)
				}
				if err != nil {
					t.Fatal(err)
				}
				c.dateNewest(name)
			}
			c.startAll()
			c.wantFailure("truncated")
		})
	}
}

// After a restart, no node remembers what went wrong, but the counts are still incomplete.
func TestIncompleteCountsAreReportedUntilTheyAreAccepted(t *testing.T) {
	inWindowedCluster(t, "calendar_month", func(c windowedNodes) {
		c.by["a"].accept()
		c.stopAll()
		onNewDisks := c
		onNewDisks.options = append(slices.Clone(c.options), keepIn(t.TempDir()))
		c.launch("a", c.options...)
		onNewDisks.startTogether("b", "c")
		for _, name := range []string{"a", "b", "c"} {
			c.stop(name)
			onNewDisks.startTogether(name)
		}
		c.by["a"].awaitHeadline("healthy: the nodes work, but customers may be affected. Some counts may be incomplete")
		c.by["a"].accept()
		c.wantNotes("accepted")
	})
}

func TestADiskThatWasBehindIsNoFailedRestore(t *testing.T) {
	for _, names := range [][]string{{"a", "b", "c"}, {"a"}} {
		inBubble(t, func(t *testing.T) {
			c := newBackedUp(t, true, names...)
			defer c.stopAll()
			c.stopAll()
			c.empty("a") // the disk has taken nothing since the time of the backup
			copyFiles(t, c.backup, c.data, "a/*")
			if err := os.WriteFile(filepath.Join(c.data, "a", "behind"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			c.dateNewest("a")
			c.startAll()
			r := c.any(0).healthReport(t)
			text := strings.Join(append(r.Problems, r.Notes...), "\n")
			namesCause := strings.Contains(text, "writes to the disk failed") && !strings.Contains(text, "backup")
			if r.Healthy() != (len(names) > 1) || !namesCause {
				t.Errorf("%d nodes: %s\n%s", len(names), r.Headline, text)
			}
			if d := c.any(0).check(t, key(0)); len(names) > 1 && d.Remaining != 6 {
				t.Errorf("counts are lost: %v", d)
			}
		})
	}
}
