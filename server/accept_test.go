package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const unaffected = "healthy: customers are not affected."

func (m *member) tryAccept() error {
	_, err := adminv1.NewCountsAdminServiceClient(dialGRPC(m.t, m.AdminAddr())).AcceptCounts(m.t.Context(), new(adminv1.AcceptCountsRequest))
	return err
}

func (m *member) accept() {
	m.t.Helper()
	if err := m.tryAccept(); err != nil {
		m.t.Fatal(err)
	}
}

// awaitHeadline waits until the first line of the status begins with prefix.
func (m *member) awaitHeadline(prefix string) {
	m.t.Helper()
	testwait.NoError(m.t, prefix, func() error {
		if r := m.healthReport(m.t); !strings.HasPrefix(r.Headline, prefix) {
			return fmt.Errorf("%s %q %q", r.Headline, r.Problems, r.Notes)
		}
		return nil
	})
}

// wantDegrees fails unless the decisions about many keys have exactly these degrees of exactness, in
// alphabetical order. It counts nothing.
func (c *nodes) wantDegrees(when string, want ...string) {
	c.t.Helper()
	var got []string
	for i := range 200 {
		d := c.any(i).decide(c.t, &sluicev1.CheckRequest{Key: key(i), Tier: "ten", Cost: new(uint32)})
		got = append(got, strings.TrimPrefix(d.GetExactness().String(), "EXACTNESS_"))
	}
	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, want) {
		c.t.Errorf("%s: decisions are %v, want %v", when, got, want)
	}
}

func TestAcceptedCountsAreExactUntilTheNextFailure(t *testing.T) {
	inLateCluster(t, func(c *lateNodes) {
		c.wantDegrees("in a new cluster", "DEGRADED")
		c.by["b"].accept()
		c.wantDegrees("accepted", "EXACT")

		c.stop("a")
		c.startTogether("a", "d")
		c.wantDegrees("after handoffs", "EXACT")
		c.stopAll()
		c.startTogether("a", "b", "c", "d")
		c.wantDegrees("after a restart from disk", "EXACT")

		c.kill("d")
		c.settle()
		c.wantDegrees("after a crash", "EXACT", "RECOVERING")
		c.by["a"].accept()
		c.wantDegrees("accepted again", "EXACT")
		c.checkCounts()
	})
}

func TestAcceptEndsWhatALossHasImposed(t *testing.T) {
	shorttest.Skip(t)
	for lost, headline := range map[ownership.Lost]string{
		ownership.LostOpen:   "healthy: the nodes work, but customers may be affected. Some counts were lost",
		ownership.LostHalf:   "healthy: the nodes work, but customers are affected. Some limits are halved",
		ownership.LostClosed: "not healthy: customers are affected. Requests for about",
	} {
		inBubble(t, func(t *testing.T) {
			c := newNodes(t)
			defer c.stopAll()
			whenLost := func(c *server.Config) { c.Cluster.Lost = lost }
			a := c.start("a", withAdmin, whenLost)
			for range 2 { // the second loss is reported like the first
				powerOff := c.startRack(whenLost, "b", "c")
				a.awaitHeadline(unaffected)
				powerOff()
				testwait.Until(t, "a has all partitions", func() bool { return a.Cluster().Reporter().Status().Held == c.partitions })
				c.launch("b", whenLost)
				c.launch("c", whenLost)
				time.Sleep(10 * time.Second) // replicas now have the closed partitions too
				a.awaitHeadline(headline)

				a.accept()
				a.awaitHeadline(unaffected)
				c.stop("b")
				c.stop("c")
				c.wantDegrees("accepted", "EXACT")
				for i := range 200 {
					if d := a.decide(t, &sluicev1.CheckRequest{Key: key(i), Tier: "ten", Cost: new(uint32)}); d.GetLimit() != 10 {
						t.Fatalf("%s: %v", key(i), d)
					}
				}
			}
		})
	}
}

func TestAcceptWaitsForADiskUntilItIsForgotten(t *testing.T) {
	inLateCluster(t, func(c *lateNodes) {
		c.stopAll()
		c.startTogether("a")
		a := c.by["a"]
		if err := a.tryAccept(); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "waiting for the disk of b, c") {
			c.t.Errorf("got %v", err)
		}
		c.wantDegrees("rejected", "DEGRADED")
		for _, name := range []string{"b", "c"} {
			if _, err := adminv1.NewAdminServiceClient(dialGRPC(c.t, a.AdminAddr())).Forget(c.t.Context(), &adminv1.ForgetRequest{Name: name}); err != nil {
				c.t.Fatal(err)
			}
		}
		testwait.Until(c.t, "the status says how to end the note", func() bool {
			return strings.Contains(strings.Join(a.Cluster().Reporter().Status().Notes, ""), "sluice usage accept")
		})
		a.accept()
		if notes, incomplete := a.Cluster().Reporter().Status().Notes, a.Cluster().Reporter().IncompletePartitions(); strings.Contains(strings.Join(notes, ""), "counts") || incomplete > 0 {
			c.t.Errorf("%d partitions are incomplete: %q", incomplete, notes)
		}
		c.wantDegrees("accepted", "EXACT")

		c.startTogether("b", "c") // they bring their counts after all
		c.checkCounts()
		c.wantDegrees("merged", "EXACT")
	})
}

func TestAcceptEndsTheProblemOfAFailedRestore(t *testing.T) {
	for cause, mistake := range map[string]func(c *backedUp){
		"unreadable": func(c *backedUp) { c.damage("a") },
		"only some nodes": func(c *backedUp) {
			c.empty("a")
			copyFiles(c.t, c.backup, c.data, "a/*")
		},
	} {
		inBubble(t, func(t *testing.T) {
			c := newBackedUp(t, false, "a", "b", "c")
			defer c.stopAll()
			c.stopAll()
			mistake(c)
			time.Sleep(5 * time.Second)
			c.startAll()
			c.wantFailure(cause)
			c.by["b"].accept()
			if r := c.by["b"].healthReport(t); !strings.HasPrefix(r.Headline, unaffected) || c.by["a"].Cluster().Reporter().Disk().Damage != "" {
				t.Errorf("%s %q %q", r.Headline, r.Problems, r.Notes)
			}
		})
	}
}

func withNewSecret(c *server.Config) { c.Secret = []byte("the secret after the leak") }

// waitsWithNewSecret starts nodes with another secret, and reports whether they waited for --bootstrap-after.
func (c *backedUp) waitsWithNewSecret(names ...string) bool {
	const bootstrapAfter = 10 * time.Second
	began := time.Now()
	for _, name := range names {
		c.launch(name, keepIn(c.data), withAdmin, withNewSecret, func(c *server.Config) { c.Cluster.BootstrapAfter = bootstrapAfter })
	}
	c.settle()
	return time.Since(began) >= bootstrapAfter
}

func TestChangingTheClusterSecret(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newBackedUp(t, false, "a", "b", "c")
		defer c.stopAll()
		c.stopAll()
		if c.waitsWithNewSecret("a", "b", "c") {
			t.Error("the nodes waited for --bootstrap-after, although all had joined")
		}
		a := c.by["a"]
		a.awaitHeadline("healthy: the nodes work, but customers may be affected. A new cluster secret")
		if notes := a.healthReport(t).NoteDetails; len(notes) != 1 || notes[0].Kind() != diagnosis.SecretChanged {
			t.Errorf("the notes are %v", notes)
		}
		c.wantDegrees("with the new secret", "DEGRADED")
		a.accept()
		if r := a.healthReport(t); !strings.HasPrefix(r.Headline, unaffected) || len(r.Notes) > 0 {
			t.Errorf("%s %q", r.Headline, r.Notes)
		}
		if files, _ := os.ReadDir(filepath.Join(c.data, "a", "aside")); len(files) == 0 {
			t.Error("the previous files are gone")
		}
	})
}

func TestAfterASecretChangeNodesStillWaitForAMissingOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newBackedUp(t, false, "a", "b", "c")
		defer c.stopAll()
		c.stopAll()
		if !c.waitsWithNewSecret("a", "b") {
			t.Error("the nodes didn't wait for c, whose disk may have counts for this secret")
		}
	})
}

func TestARestoreWithTheWrongSecretIsNoSecretChange(t *testing.T) {
	for whileRunning, age := range map[bool]time.Duration{true: 0, false: 2 * time.Hour} {
		inBubble(t, func(t *testing.T) {
			c := newBackedUp(t, whileRunning, "a")
			defer c.stopAll()
			c.stopAll()
			c.empty("a")
			copyFiles(t, c.backup, c.data, "*/*")
			time.Sleep(age)
			c.startAll(withNewSecret)
			c.wantFailure("different cluster secret")
		})
	}
}

func TestHalvedLimitsAreReportedAfterTheNodeThatLostThemHasLeft(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		halve := func(c *server.Config) { c.Cluster.Lost = ownership.LostHalf }
		c.start("a", halve)
		powerOff := c.startRack(halve, "b", "c")
		powerOff()
		c.settle()
		d := c.start("d", withAdmin, halve)
		c.stop("a")
		if notes := d.Cluster().Reporter().Status().NoteDetails; !slices.ContainsFunc(notes, func(m diagnosis.Message) bool { return m.Kind() == diagnosis.LimitsHalved }) {
			t.Errorf("the notes are %v", notes)
		}
	})
}
