package cluster

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
)

// gossipLosses knows the nodes that gossip has lost although their heartbeats still came at the port for other nodes: mostly only the
// ports for gossip are closed then. It is safe for concurrent use.
type gossipLosses struct {
	mu   sync.Mutex            // guards last
	last map[string]gossipLoss // by the node's name
}

// A gossipLoss is the last time that gossip has lost such a node.
type gossipLoss struct {
	gossip string // its address
	at     time.Time
	again  bool // it had come back since an earlier loss, less than steadyAfter before
}

// steadyAfter is for how long a node that has come back is to stay before its loss is forgotten.
const steadyAfter = time.Minute

// note compares the nodes that gossip has lost with those that are heard, and logs each new loss of a node that is.
func (l *gossipLosses) note(former []gossip.Former, heard func(name string) bool, log *slog.Logger) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range former {
		before := l.last[f.Name]
		if f.Left || f.At.Equal(before.at) || !heard(f.Name) {
			continue
		}
		if l.last == nil {
			l.last = make(map[string]gossipLoss)
		}
		again := f.At.Sub(before.at) < steadyAfter
		l.last[f.Name] = gossipLoss{gossip: f.Gossip, at: f.At, again: again}
		if !again {
			log.Warn("gossip has lost a node that is still heard at the port for other nodes: if it stays away, open the ports for gossip, TCP and UDP",
				"node", f.Name, "gossip", f.Gossip)
		}
	}
}

// forget removes a node whose process has ended, or that is gone for good.
func (l *gossipLosses) forget(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.last, name)
}

// problem returns a sentence about the nodes that are still away, or were lost again and again until lately. It returns "" if there are
// none.
func (l *gossipLosses) problem(former []peer.Former, now time.Time) string {
	var names []string
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, loss := range l.last {
		away := slices.ContainsFunc(former, func(f peer.Former) bool { return f.Name == name && !f.Left })
		switch {
		case away || loss.again && now.Sub(loss.at) < steadyAfter:
			names = append(names, fmt.Sprintf("%s (%s)", name, loss.gossip))
		case now.Sub(loss.at) >= steadyAfter:
			delete(l.last, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return "gossip has lost " + strings.Join(names, ", ") + ", though heartbeats still came from there: open the ports for gossip, TCP and UDP, in both directions"
}
