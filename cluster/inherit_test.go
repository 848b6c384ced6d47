package cluster

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// nodeIn starts a node with the data directory dir. Without a name, it inherits the directory's.
func nodeIn(t *testing.T, nw gossip.Network, dir, name string, join ...string) *Node {
	t.Helper()
	c := configOf(nw, name, join...)
	if c.DataDir = dir; name == "" {
		c.Name, c.NameSource = StoredName(dir), NameInherited
	}
	return startNode(t, c)
}

func copyOf(t *testing.T, dir string) string {
	t.Helper()
	testwait.Until(t, "the directory has a name", func() bool { return StoredName(dir) != "" })
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return copied
}

func isSuperseded(n *Node) bool {
	select {
	case <-n.Superseded():
		return true
	default:
		return false
	}
}

// awaitOwnerOfName waits until observer takes owner for the member of its name, and checks that this lasts.
func awaitOwnerOfName(t *testing.T, observer, owner *Node) {
	t.Helper()
	testwait.Until(t, observer.Name+" knows the process of "+owner.Name, func() bool {
		if !observer.Settled() || !owner.Settled() {
			return false
		}
		m, ok := observer.topology.currentView().Member(owner.Name)
		return ok && m.Boot == owner.Boot()
	})
	time.Sleep(2 * contestTimeout)
	if isSuperseded(owner) {
		t.Error("it was superseded")
	}
}

func stop(t *testing.T, n *Node) {
	t.Helper()
	n.Drain(t.Context())
	if err := n.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
}

func TestACopyNeverSupersedesItsOriginal(t *testing.T) {
	for name, test := range map[string]struct {
		originalInherits bool // it runs in a container that was recreated
		withOther        bool // the cluster has a second member, which the copy joins
		copyStartsAlone  bool // and meets the cluster later
	}{
		"of the only node":                {},
		"of the only node, which is heir": {originalInherits: true},
		"of a member":                     {withOther: true},
		"of a member that is an heir":     {originalInherits: true, withOther: true},
		"that has served alone":           {withOther: true, copyStartsAlone: true},
		"that has served alone like it":   {originalInherits: true, copyStartsAlone: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw gossip.Network) {
				dir := t.TempDir()
				original := nodeIn(t, nw, dir, "a")
				awaitOwnerOfName(t, original, original)
				if test.originalInherits {
					stop(t, original)
					original = nodeIn(t, nw, dir, "")
				}
				observer := original
				if test.withOther {
					observer = nodeIn(t, nw, "", "b", original.GossipAddr())
				}
				awaitOwnerOfName(t, observer, original)

				var clone *Node
				if test.copyStartsAlone {
					clone = nodeIn(t, nw, copyOf(t, dir), "")
					awaitOwnerOfName(t, clone, clone)
					observer = nodeIn(t, nw, "", "bridge", clone.GossipAddr(), observer.GossipAddr())
				} else {
					clone = nodeIn(t, nw, copyOf(t, dir), "", observer.GossipAddr())
				}
				testwait.Receive(t, "the copy is superseded", clone.Superseded())
				stop(t, clone)
				awaitOwnerOfName(t, observer, original)
			})
		})
	}
}

func TestAnOriginalDoesNotWarnAboutItsCopy(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		var log testlog.Log
		c := configOf(nw, "a")
		c.DataDir, c.Log = t.TempDir(), log.Logger(slog.LevelWarn)
		original := startNode(t, c)
		awaitOwnerOfName(t, original, original)
		clone := nodeIn(t, nw, copyOf(t, c.DataDir), "", original.GossipAddr())
		testwait.Receive(t, "the copy is superseded", clone.Superseded())
		awaitOwnerOfName(t, original, original)
		if lines := log.Lines("unique --name"); len(lines) > 0 {
			t.Errorf("the copy renames itself, but the original logs %q", lines)
		}
	})
}

func TestANodeWarnsWhenItTakesAChosenName(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		older := nodeIn(t, nw, "", "a")
		awaitOwnerOfName(t, older, older)
		var log testlog.Log
		c := configOf(nw, "a", older.GossipAddr())
		c.Log = log.Logger(slog.LevelWarn)
		startNode(t, c)
		log.Await(t, "an older node", "unique --name", older.GossipAddr())
	})
}

func TestAMemberThatDialsACopyDoesNotStopTheOriginal(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		dir := t.TempDir()
		original := nodeIn(t, nw, dir, "a")
		other := nodeIn(t, nw, "", "b", original.GossipAddr())
		awaitOwnerOfName(t, other, original)
		clone := nodeIn(t, nw, copyOf(t, dir), "")
		awaitOwnerOfName(t, clone, clone)

		// A new member does this if gossip tells it of the copy just before the original.
		other.transport.SetPeers([]peer.Address{{Name: "a", Addr: clone.Peer}})
		time.Sleep(time.Second)
		other.updateView()
		awaitOwnerOfName(t, other, original)
	})
}

func TestAnOriginalTakesItsHostnameBackFromACopy(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		dir := t.TempDir()
		original := nodeIn(t, nw, dir, "a")
		other := nodeIn(t, nw, "", "b", original.GossipAddr())
		awaitOwnerOfName(t, other, original)
		stop(t, original)
		clone := nodeIn(t, nw, copyOf(t, dir), "", other.GossipAddr())
		awaitOwnerOfName(t, other, clone)

		c := configOf(nw, "a", other.GossipAddr())
		c.DataDir, c.NameSource = dir, NameStored
		original = startNode(t, c)
		testwait.Receive(t, "the copy is superseded", clone.Superseded())
		if err := clone.WhySuperseded(); !errors.Is(err, ErrNameTaken) {
			t.Errorf("the copy would exit with: %v", err)
		}
		stop(t, clone)
		awaitOwnerOfName(t, other, original)
	})
}

func TestAnHeirSucceedsAProcessThatHasCrashed(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		dir := t.TempDir()
		crashing := nodeIn(t, nw, dir, "a")
		other := nodeIn(t, nw, "", "b", crashing.GossipAddr())
		awaitOwnerOfName(t, other, crashing)
		left := copyOf(t, dir)
		if err := crashing.gossip.Shutdown(); err != nil { // so it can't say that it leaves
			t.Fatal(err)
		}
		_ = crashing.Close(t.Context())
		awaitOwnerOfName(t, other, nodeIn(t, nw, left, "", other.GossipAddr()))
	})
}
