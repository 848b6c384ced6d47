package cluster

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testlog"
)

// Operators learn that a node which vanished may run on the other side of a split, unless its process has ended, it left, or it is heard.
func TestANodeThatVanishedMayRun(t *testing.T) {
	s := absences{of: make(map[string]absence)}
	former := []peer.Former{{Name: "killed"}, {Name: "left", Left: true}, {Name: "heard"}, {Name: "z"}, {Name: "cut"}}
	heard := func(name string) bool { return name == "heard" }
	s.set("killed", absence{ended: true})
	s.set("cut", absence{ended: true})
	s.update([]gossip.Meta{{Name: "cut"}}, nil, heard, nil) // it ended before, and started again
	if note := diagnosis.SilentAndAlone.Status(s.silent(former, heard)); len(note) != 1 || !strings.HasPrefix(note[0], "no traffic arrives from cut, z. ") || !strings.Contains(note[0], "its full limit") {
		t.Errorf("%q", note)
	}
	if note := diagnosis.Silent.Status(s.silent(former, heard)); len(note) != 1 || strings.Contains(note[0], "limit") {
		t.Errorf("the smaller side decides nothing: %q", note)
	}
	if note := diagnosis.Silent.Status(s.silent(former[:3], heard)); note != nil {
		t.Errorf("nobody is cut off: %q", note)
	}
}

// If only the ports for gossip are closed, the others still hear a node that gossip has lost. Status says so, but not of a node that died
// or left.
func TestGossipLosesANodeThatIsHeard(t *testing.T) {
	s := absences{of: make(map[string]absence)}
	var log testlog.Log
	incidents, start := diagnosis.NewLog(log.Logger(slog.LevelInfo)), time.Now()
	heard := func(name string) bool { return name != "dead" }
	lose := func(after time.Duration) {
		at := start.Add(after)
		s.update(nil, []gossip.Former{{Name: "cut", Gossip: "10.0.0.2:7946", At: at}, {Name: "dead", At: at}, {Name: "gone", At: at, Left: true}}, heard, incidents)
	}
	wants := func(when string, away bool, after time.Duration, want ...string) {
		t.Helper()
		former := []peer.Former{{Name: "cut"}, {Name: "dead"}, {Name: "gone", Left: true}}
		if !away {
			former = nil
			s.update([]gossip.Meta{{Name: "cut"}}, nil, heard, incidents)
		}
		if got := s.lostByGossip(former, start.Add(after)); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	const cut = "cut (10.0.0.2:7946)"
	lose(0)
	wants("lost", true, time.Hour, cut)
	wants("back", false, time.Second)
	lose(5 * time.Second)
	wants("back after a second loss", false, 6*time.Second, cut)
	wants("back for a minute", false, 65*time.Second)
	if n := len(log.Lines("gossip has lost", "10.0.0.2:7946")); n != 1 {
		t.Errorf("logged %d times: %s", n, &log)
	}
	s.update(nil, []gossip.Former{{Name: "cut", At: start.Add(time.Hour)}}, func(string) bool { return false }, incidents)
	wants("its machine has died since", true, time.Hour)
	lose(2 * time.Hour)
	s.set("cut", absence{ended: true})
	wants("its process has ended", true, 2*time.Hour)
}
