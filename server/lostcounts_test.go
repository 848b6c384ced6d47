package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// The nodes are healthy again soon after a double failure, but customers notice it until the lost counts would have expired.
func TestStatusReportsLostCountsWhileTheyMatter(t *testing.T) {
	for lost, want := range map[ownership.Lost]string{
		ownership.LostOpen: "healthy: the nodes work, but customers may be affected. Some counts were lost",
		ownership.LostHalf: "healthy: the nodes work, but customers are affected. Some limits are halved",
	} {
		inParallelBubble(t, func(t *testing.T) {
			c := newNodes(t)
			defer c.stopAll()
			whenLost := func(c *server.Config) { c.Cluster.Lost = lost }
			a := c.start("a", withAdmin, whenLost)
			headline := func(prefix string) {
				t.Helper()
				testwait.NoError(t, prefix, func() error {
					if r := a.healthReport(t); !strings.HasPrefix(r.Headline, prefix) {
						return fmt.Errorf("%s %q", r.Headline, a.Cluster().Reporter().Status().Notes)
					}
					return nil
				})
			}
			powerOff := c.startRack(whenLost, "b", "c")
			headline("healthy: customers are not affected.")

			powerOff()
			c.settle()
			c.start("b", whenLost)
			c.start("c", whenLost)
			headline(want)

			c.pass(48 * time.Hour)
			headline("healthy: customers are not affected.")
		})
	}
}

func TestAStartFromUnreadableFilesIsNoWarmUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := t.TempDir()
		c := newNodes(t)
		defer c.stopAll()
		warmUp := func() uint32 {
			d := c.start("a", keepIn(dir)).decide(t, &sluicev1.CheckRequest{Key: "k", Tier: "ten", Explain: true})
			return d.GetWindows()[0].GetWarmUpMs()
		}
		if warmUp() == 0 {
			t.Error("the first start has no warm-up")
		}
		c.stopAll()

		files, err := filepath.Glob(filepath.Join(dir, "a", "*.counts"))
		if err != nil || len(files) == 0 {
			t.Fatal("there are no files", err)
		}
		for _, name := range files {
			if err := os.WriteFile(name, []byte(strings.Repeat("garbage", 100)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if ms := warmUp(); ms != 0 {
			t.Errorf("the counts are lost, but the node reports a warm-up of %d ms", ms)
		}
	})
}
