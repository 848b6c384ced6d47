package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/admin/health"
)

// startInZone starts a node in the zone that its name starts with.
func (c *nodes) startInZone(name string) {
	c.t.Helper()
	c.start(name, withProbes, func(config *server.Config) { config.Cluster.Zone = name[:1] })
}

// awaitZoneNotes waits until the notes about zones have these codes.
func (c *nodes) awaitZoneNotes(want ...string) {
	c.t.Helper()
	admin := adminv1.NewAdminServiceClient(dialGRPC(c.t, c.any(0).AdminAddr()))
	testwait.NoError(c.t, fmt.Sprint("the notes about zones are ", want), func() error {
		resp, err := admin.Members(c.t.Context(), new(adminv1.MembersRequest))
		var codes []string
		for _, note := range health.Of(resp, 0).NoteDetails {
			if strings.Contains(note.Code, "zone") {
				codes = append(codes, note.Code)
			}
		}
		if err != nil || !slices.Equal(codes, want) {
			return fmt.Errorf("got %q, %w", codes, err)
		}
		return nil
	})
}

func TestARollingRestartAddsZonesAndThenOneIsLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, names, used := newNodes(t), []string{"a1", "a2", "b1", "b2"}, 0
		c.partitions = manyPartitions
		hit := func(when string) {
			t.Helper()
			used++
			for i := range 300 {
				if d := c.any(i).check(t, key(i)); int(d.GetRemaining()) != 10-used {
					t.Fatalf("%s: %s has %d left, want %d", when, key(i), d.GetRemaining(), 10-used)
				}
			}
		}
		for _, name := range names {
			c.start(name, withProbes)
		}
		c.awaitZoneNotes()
		if got := c.by["a1"].Cluster().Reporter().MembersWithoutZone(); got != 0 {
			t.Errorf("%d members lack a zone, although none has one", got)
		}
		hit("without zones")
		for i, name := range names {
			c.stop(name)
			if c.startInZone(name); i < len(names)-1 {
				c.awaitZoneNotes("zone_missing")
			}
			if got, want := c.by[name].Cluster().Reporter().MembersWithoutZone(), len(names)-1-i; got != want {
				t.Errorf("%d members lack a zone, want %d", got, want)
			}
			hit("after the restart of " + name)
		}
		c.awaitZoneNotes()
		time.Sleep(time.Second) // in virtual time: a crash may lose the last moments

		for _, name := range names[2:] {
			c.by[name].kill()
			delete(c.by, name)
		}
		c.settle()
		hit("after the loss of a zone")
		c.awaitZoneNotes("one_zone")
	})
}

func TestStatusSaysWhenAZoneHasTheQuorum(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.min = 2
		c.launch("a1", withProbes, func(config *server.Config) { config.Cluster.Zone = "a" })
		c.startInZone("a2")
		c.startInZone("b1")
		c.awaitZoneNotes("zone_has_quorum")
		c.startInZone("c1")
		c.awaitZoneNotes()
	})
}
