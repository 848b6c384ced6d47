package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/internal/sickness"
	"github.com/overten/sluice/cluster/internal/wakeup"
	"github.com/overten/sluice/limiter"
)

// Sickness says whether a node is much slower than the others, and what it does about that.
type Sickness = sickness.Status

// Sickness returns this node's state. It doesn't block.
func (n *Node) Sickness() Sickness { return n.prober.status() }

// IsSetAside reports whether this node's view has set it aside. Sickness only says whether the node
// asks for that.
func (n *Node) IsSetAside() bool { return n.topology.hasSetAside(n.Name) }

// HasSlowPeer reports whether this node finds another node much slower than the rest.
func (n *Node) HasSlowPeer() bool { return len(n.prober.suspects()) > 0 }

// A prober drives the node's sickness.Detector, and announces when the node is set aside or returns.
// It has a lock of its own, so that probes don't wait for the ownership machine.
type prober struct {
	node    *Node
	changed wakeup.Signal // the node needs a new view

	mu       sync.Mutex
	detector *sickness.Detector
	members  []sickness.Member
}

func newProber(n *Node) *prober {
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	return &prober{node: n, changed: wakeup.New(), detector: sickness.New(n.Name, random)}
}

// run sends probes until ctx ends.
func (p *prober) run(ctx context.Context) {
	load := loadMeter{node: p.node}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		before := p.status()
		timer.Reset(p.tick(load.read()))
		after := p.status()
		p.node.table.ListChecks(after.Alert)
		if after.Aside != before.Aside {
			p.node.announce()
			p.changed.Raise()
		}
		p.logChange(before, after)
	}
}

func (p *prober) tick(load sickness.Load) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.detector.Tick(p.node.Clock(), p.members, load, p.node.transport.SendProbe)
}

func (p *prober) logChange(before, after Sickness) {
	switch log := p.node.Log; {
	case after.Aside && !before.Aside:
		log.Warn("this node is much slower than the others, and is set aside",
			"measured", describeOpinion(after.Measured), "returns_when_well_for", after.ReturnsIn)
	case before.Aside && !after.Aside && after.Obstacle == "":
		log.Info("this node is well again, and is no longer set aside")
	case before.Aside && !after.Aside:
		log.Warn("this node may still be slow, but can't stay set aside", "cause", string(after.Obstacle))
	case after.Sick && !before.Sick && !after.Aside:
		log.Warn("this node is much slower than the others, but can't be set aside",
			"measured", describeOpinion(after.Measured), "cause", string(after.Obstacle))
	}
}

func describeOpinion(o sickness.Opinion) string {
	return fmt.Sprintf("it answered %.0f%% of probes late (other nodes: %.0f%%), and the slowest took %v",
		100*o.Late, 100*o.OtherLate, o.Slowest.Round(time.Millisecond))
}

func (p *prober) status() Sickness {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.detector.Status()
}

// setMembers takes the members of a new view, including this node. It returns the name of the one
// that is set aside, or "".
func (p *prober) setMembers(metas []gossip.Meta) (aside string) {
	members := make([]sickness.Member, len(metas))
	for i, m := range metas {
		members[i] = sickness.Member{Name: m.Name, Zone: m.Zone, Draining: m.Draining, Allows: m.AllowsAside, WantsAside: m.WantsAside}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.members = members
	return sickness.Aside(members)
}

func (p *prober) HandleProbe(from string, boot uint64, probe sickness.Probe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.detector.ReceiveProbe(p.node.Clock(), from, boot, probe)
}

func (p *prober) HandleEcho(from string, boot uint64, sent limiter.Instant) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.detector.ReceiveEcho(p.node.Clock(), from, boot, sent)
}

func (p *prober) suspects() map[string]sickness.Opinion {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.detector.Suspects()
}
