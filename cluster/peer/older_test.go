package peer

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/internal/testkit/testwait"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// tooOld makes a node send the hello of a release before the previous one.
func tooOld(c *Config) { c.release = "0.5.0" }

func TestHelloNamesTheRelease(t *testing.T) {
	if got := new(Transport).newHello("b").GetRelease(); got != thisRelease {
		t.Errorf("the release is %q, want %q", got, thisRelease)
	}
}

func TestThePreviousAndTheNextReleaseAreAccepted(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, hello := nw.start(t, "a", 2), nw.start(t, "b", 1).newHello("a")
		for _, hello.Release = range []string{"0.6.0", "0.6.1", thisRelease, "0.8.0", "0.10.0", "1.0.0"} {
			if err := a.checkHello(hello); err != nil {
				t.Errorf("%s: %v", hello.Release, err)
			}
		}
	})
}

func TestAnOldOrInvalidReleaseInTheHelloIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, hello := nw.start(t, "a", 1), nw.start(t, "b", 2).newHello("a")
		for _, hello.Release = range []string{"0.5.0", "0.5.12", "", "0.6", "-1.6.0", "next"} {
			rejection, ok := errors.AsType[*helloError](a.checkHello(hello))
			if !ok || rejection.reason != "protocol" {
				t.Errorf("%q: %v", hello.Release, rejection)
			}
		}
	})
}

func TestAnOldReleaseIsRejectedUntilItIsUpgraded(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, old := nw.start(t, "a", 2), nw.start(t, "old", 1, tooOld)
		old.SetPeers([]Address{{Name: "a", Addr: a.addr}})
		synctest.Wait()
		a.SetPeers([]Address{{Name: "old", Addr: old.addr}})
		time.Sleep(2 * connectGrace)
		for m, other := range map[*member]string{a: "old", old: "a"} {
			if len(m.log.Lines(ErrOldRelease.Error())) == 0 || m.UnreachableFor(other) == 0 {
				t.Errorf("%s is connected, or has not logged why it isn't", m.name)
			}
		}
		if len(a.Failed()) == 0 || !errors.Is(<-a.Failed(), ErrOldRelease) {
			t.Error("the newcomer keeps running")
		}

		old.stop()
		upgraded := nw.start(t, "old", 3)
		if err := a.checkHello(upgraded.newHello("a")); err != nil {
			t.Errorf("after the upgrade: %v", err)
		}
		connectAll(t, a, upgraded)
	})
}

// 0.6.0 rejects a policy with one of these fields unless every member announces it.
func TestHelloHasWhatThePreviousReleaseAsksFor(t *testing.T) {
	got := new(Transport).newHello("b").GetAbilities()
	want := []string{
		"policy:any_key", "policy:burst", "policy:fixed", "policy:time_zone", // those that 0.6.0 knows
		"policy:spelled-out values", "policy:YAML aliases", "policy:unlimited", "policy:none",
		"policy:tiers without windows", "policy:keys without a tier",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the abilities are %q, want %q", got, want)
	}
}

func TestTheErrorNamesTheOldNodeAndTheReleaseThatItNeeds(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		const want = `node "old" runs a release older than 0.6.0: a cluster is upgraded one release at a time, ` +
			"so upgrade all nodes to 0.6.0 first, or stop that node"
		a := nw.start(t, "a", 1)
		hello := nw.start(t, "old", 1, tooOld).newHello("a")
		for _, hello.Release = range []string{"0.5.0", ""} {
			if err := a.checkHello(hello); err == nil || err.Error() != want {
				t.Errorf("%q: %v", hello.Release, err)
			}
		}
	})
}

// Whichever node dials, the log of this one has the remedy. The older node gets it with the refusal.
func TestEarlierReleasesAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		remedy := ErrOldRelease.Error()
		for _, dialsOld := range []bool{false, true} {
			a, old := nw.start(t, "a", 1), nw.start(t, "old", 1, tooOld)
			if dialsOld {
				a.SetPeers([]Address{{Name: "old", Addr: old.addr}})
			} else {
				old.SetPeers([]Address{{Name: "a", Addr: a.addr}})
				testwait.Until(t, "the older node logs the remedy", func() bool { return len(old.log.Lines(remedy)) > 0 })
			}
			testwait.Until(t, "the log has the remedy", func() bool { return len(a.log.Lines(remedy)) > 0 })
			if a.UnreachableFor("old") == 0 || old.UnreachableFor("a") == 0 {
				t.Error("calls can be forwarded")
			}
		}
	})
}

// A node that comes to a cluster of an earlier release ends. One that was there first, or that has a cluster of its own, goes on.
func TestOnlyANewcomerEndsBesideAnEarlierRelease(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		first, newcomer, inCluster := nw.start(t, "first", 1), nw.start(t, "newcomer", 3), nw.start(t, "in-cluster", 3)
		connectAll(t, inCluster, nw.start(t, "b", 1))
		old := nw.start(t, "old", 2, tooOld)
		old.SetPeers([]Address{{Name: "first", Addr: first.addr}, {Name: "newcomer", Addr: newcomer.addr}, {Name: "in-cluster", Addr: inCluster.addr}})
		for m, ends := range map[*member]bool{first: false, newcomer: true, inCluster: false} {
			testwait.Until(t, m.name+" refuses the older node", func() bool { return m.Refusals()["protocol"] > 0 })
			synctest.Sleep(connectGrace)
			if failed := len(m.Failed()) > 0; failed != ends || failed && !errors.Is(<-m.Failed(), ErrOldRelease) {
				t.Errorf("%s has failed: %v, want %v with the remedy", m.name, failed, ends)
			}
		}
	})
}

// One stray old node must not end a member that restarts, even if its hello is the first to arrive.
func TestARestartingMemberStaysBesideAStrayOldNode(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		restarted, old := nw.start(t, "restarted", 3), nw.start(t, "old", 2, tooOld)
		old.SetPeers([]Address{{Name: "restarted", Addr: restarted.addr}})
		testwait.Until(t, "the old node is rejected", func() bool { return restarted.Refusals()["protocol"] > 0 })
		connectAll(t, restarted, nw.start(t, "b", 1))
		time.Sleep(2 * connectGrace)
		if len(restarted.Failed()) > 0 {
			t.Errorf("it has failed: %v", <-restarted.Failed())
		}
	})
}

// Overload is known by a field, whatever the error says.
func TestOverloadIsRecognisedBetweenReleases(t *testing.T) {
	var sent peerv1.ForwardResponse
	reworded := Answer{Err: fmt.Errorf("in other words: %w", ErrOverloaded)}
	if err := proto.Unmarshal(appendAnswer(nil, callID{1, Check}, &reworded), &sent); err != nil {
		t.Fatal(err)
	}
	if a := sent.Answers[0]; a.Outcome != peerv1.Outcome_OUTCOME_FAILED || !a.Overloaded {
		t.Errorf("sent is %v", a)
	}
	for m, want := range map[*peerv1.Answer]bool{{Overloaded: true, Error: "busy"}: true, {Error: ErrOverloaded.Error()}: false} {
		m.Outcome = peerv1.Outcome_OUTCOME_FAILED
		got, err := decodeAnswers(nil, encoded(&peerv1.ForwardResponse{Answers: []*peerv1.Answer{m}}))
		if err != nil || errors.Is(got[0].Err, ErrOverloaded) != want {
			t.Errorf("%v is read as %+v, %v", m, got, err)
		}
	}
}

// A former member is forgotten when the last stream to it has ended, even if it never dialled this node.
func TestFormerMemberIsForgottenOnceItsStreamsHaveEnded(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.start(t, "a", 1), nw.start(t, "b", 1)
		a.SetPeers([]Address{{Name: "b", Addr: b.addr}})
		testwait.Until(t, "a has reached b", func() bool { return a.UnreachableFor("b") == 0 })
		a.SetPeers(nil)
		time.Sleep(forgetDelay - 1)
		if synctest.Wait(); a.findNode("b") == nil {
			t.Fatal("a former member is forgotten while it is still connected")
		}
		time.Sleep(time.Nanosecond)
		if synctest.Wait(); a.findNode("b") != nil {
			t.Errorf("a former member is still known after %v", forgetDelay)
		}
	})
}
