package peer

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// released makes a node announce what one of 81ade0e does.
func released(c *Config) { c.Abilities = []string{"ranks-histories", "settles-costs", "direct-calls"} }

// 81ade0e does less beside a node that lacks one of its abilities, and would open a connection of its own for "direct-calls".
func TestHelloHasWhatTheReleaseBeforeAsksFor(t *testing.T) {
	h := new(Transport).newHello("b")
	if want := []string{"ranks-histories", "settles-costs", "meters"}; !slices.Equal(h.GetAbilities(), want) || !h.GetSigns() {
		t.Errorf("the hello is %v, want signs and %q", h, want)
	}
}

// Whichever node dials, the log of this one has the remedy. The older node gets it with the refusal.
func TestEarlierReleasesAreRefused(t *testing.T) {
	const remedy = "give all nodes 81ade0e first"
	for _, dialsOld := range []bool{false, true} {
		a, old := start(t, "a", 1), start(t, "old", 1, func(c *Config) { c.Abilities = []string{} })
		if dialsOld {
			a.SetPeers([]Address{{Name: "old", Addr: old.addr}})
		} else {
			old.SetPeers([]Address{{Name: "a", Addr: a.addr}})
			eventually(t, "the older node logs the remedy", func() bool { return len(old.log.Lines(remedy)) > 0 })
		}
		eventually(t, "the log has the remedy", func() bool { return len(a.log.Lines(remedy)) > 0 })
		if a.UnreachableFor("old") == 0 || old.UnreachableFor("a") == 0 {
			t.Error("calls can be forwarded")
		}
	}
}

// A node that comes to a cluster of an earlier release ends. One that was there first, or that has a cluster of its own, goes on.
func TestOnlyANewcomerEndsBesideAnEarlierRelease(t *testing.T) {
	first, newcomer, inCluster := start(t, "first", 1), start(t, "newcomer", 3), start(t, "in-cluster", 3)
	connectAll(t, inCluster, start(t, "b", 1))
	old := start(t, "old", 2, func(c *Config) { c.Abilities = []string{} })
	old.SetPeers([]Address{{Name: "first", Addr: first.addr}, {Name: "newcomer", Addr: newcomer.addr}, {Name: "in-cluster", Addr: inCluster.addr}})
	for m, ends := range map[*member]bool{first: false, newcomer: true, inCluster: false} {
		eventually(t, m.name+" refuses the older node", func() bool { return m.Refusals()["protocol"] > 0 })
		if failed := len(m.Failed()) > 0; failed != ends || failed && !strings.Contains((<-m.Failed()).Error(), "81ade0e first") {
			t.Errorf("%s has failed: %v, want %v with the remedy", m.name, failed, ends)
		}
	}
}

// Overload is known by a field, whatever the error says. 81ade0e knows it by one sentence, and sends only that.
func TestOverloadIsRecognisedBetweenReleases(t *testing.T) {
	const sentence = "the node that decides is overloaded: nothing was decided"
	var sent peerv1.ForwardResponse
	reworded := Answer{Err: fmt.Errorf("in other words: %w", ErrOverloaded)}
	if err := proto.Unmarshal(appendAnswer(nil, callID{1, Check}, &reworded), &sent); err != nil {
		t.Fatal(err)
	}
	if a := sent.Answers[0]; a.Outcome != peerv1.Outcome_OUTCOME_FAILED || !a.Overloaded || a.Error != sentence {
		t.Errorf("sent is %v", a)
	}
	for m, want := range map[*peerv1.Answer]bool{{Overloaded: true, Error: "busy"}: true, {Error: sentence}: true, {Error: "busy"}: false} {
		m.Outcome = peerv1.Outcome_OUTCOME_FAILED
		got, err := decodeAnswers(nil, encoded(&peerv1.ForwardResponse{Answers: []*peerv1.Answer{m}}))
		if err != nil || errors.Is(got[0].Err, ErrOverloaded) != want {
			t.Errorf("%v is read as %+v, %v", m, got, err)
		}
	}
}

func (m *member) awaitWithoutMeters(names ...string) {
	m.t.Helper()
	eventually(m.t, "the nodes without meters are known", func() bool { return slices.Equal(m.WithoutMeters(), names) })
}

// A node counts from when it joins until its process has ended, even if only that node has dialled.
func TestNodeWithoutMetersIsNamed(t *testing.T) {
	a, _ := startPair(t)
	older := start(t, "older", 1, released)
	older.SetPeers([]Address{{Name: "a", Addr: a.addr}})
	a.awaitWithoutMeters("older")
	older.stop()
	a.awaitWithoutMeters()
}

// A former member is forgotten when the last stream to it has ended, also if it never dialled this node.
func TestFormerMemberDoesNotCountOnceItsStreamsHaveEnded(t *testing.T) {
	a, older := start(t, "a", 1), start(t, "older", 1, released)
	a.SetPeers([]Address{{Name: "older", Addr: older.addr}})
	a.awaitWithoutMeters("older")
	a.SetPeers(nil)
	if len(a.WithoutMeters()) != 1 {
		t.Error("a former member does not count, though it is still connected")
	}
	a.findNode("older").disconnectIfUnlisted() // as forgetDelay has passed
	eventually(t, "a has forgotten the older node", func() bool { return a.findNode("older") == nil })
}

func TestOnlyTheLatestProcessOfANodeCounts(t *testing.T) {
	a, b := startPair(t)
	b.stop()
	older := startAt(t, listen(t, b.addr), "b", 2, released)
	a.awaitWithoutMeters("b")
	older.stop()
	a.SetPeers([]Address{{Name: "b", Addr: b.addr, Boot: 3}}) // gossip knows of a process before it says hello
	if names := a.WithoutMeters(); names != nil {
		t.Errorf("what an earlier process of %v announced counts for the new one", names)
	}
	connectAll(t, a, startAt(t, listen(t, b.addr), "b", 3))
	a.awaitWithoutMeters()
}
