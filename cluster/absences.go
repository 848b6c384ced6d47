package cluster

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
)

// absences knows why nodes are no members any more. Without it operators could not tell a process that has ended from a closed port
// for gossip, or from a split, in which keys get their limit twice. It is safe for concurrent use.
type absences struct {
	mu sync.Mutex         // guards of
	of map[string]absence // by the node's name
}

type absence struct {
	ended bool // its process has certainly ended, and it has not been a member since

	// The last time that gossip lost it while its heartbeats still came.
	lostAt time.Time
	gossip string // its address
	again  bool   // less than steadyAfter after the time before
}

// steadyAfter is for how long a node that has come back is to stay before it counts as well.
const steadyAfter = time.Minute

// set replaces what is known of a node.
func (s *absences) set(name string, a absence) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.of[name] = a
}

// update takes in the living members and those that gossip has lost (former), and reports to log each new loss of a node that is
// still heard. A node among members no longer counts as ended. It locks s.mu, and calls heard with it: heard reports whether a
// node's heartbeats still come.
func (s *absences) update(members []gossip.Meta, former []gossip.Former, heard func(name string) bool, log *diagnosis.Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range members {
		if s.of[m.Name].ended {
			delete(s.of, m.Name)
		}
	}
	for _, f := range former {
		switch before := s.of[f.Name]; {
		case f.At.Equal(before.lostAt):
		case !f.Left && heard(f.Name):
			s.of[f.Name] = absence{lostAt: f.At, gossip: f.Gossip, again: f.At.Sub(before.lostAt) < steadyAfter}
			log.Report(diagnosis.LostByGossip, f.Name, "node", f.Name, "gossip", f.Gossip)
		case !before.ended:
			delete(s.of, f.Name) // an earlier loss says nothing of this one
		}
	}
}

// lostByGossip returns "name (gossip address)", in no order, for each node that gossip lost while its heartbeats still came. It
// lists a node only if former has it and it did not leave on purpose, or if it was lost twice within steadyAfter, last less than
// steadyAfter ago. It locks s.mu.
func (s *absences) lostByGossip(former []peer.Former, now time.Time) (nodes []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, a := range s.of {
		away := slices.ContainsFunc(former, func(f peer.Former) bool { return f.Name == name && !f.Left })
		if a.gossip != "" && (away || a.again && now.Sub(a.lostAt) < steadyAfter) {
			nodes = append(nodes, fmt.Sprintf("%s (%s)", name, a.gossip))
		}
	}
	return nodes
}

// silent returns the names of those in former that may still run: they did not leave on purpose, their process is not known to
// have ended, and heard is false for them. It locks s.mu, and calls heard with it.
func (s *absences) silent(former []peer.Former, heard func(name string) bool) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range former {
		if !f.Left && !s.of[f.Name].ended && !heard(f.Name) {
			names = append(names, f.Name)
		}
	}
	return names
}
