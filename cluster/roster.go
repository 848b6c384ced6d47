package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A roster tells operators which nodes are members, and what became of those that were. It implements
// operator.Membership.
type roster struct {
	topology  *topology
	ended     *ended
	absences  *absences
	transport *peer.Transport
	gossip    func() *gossip.Gossip // Node.startedGossip
	do        machineFunc
	log       *slog.Logger
}

// InView returns the members of the current view, sorted by name.
func (r *roster) InView() []gossip.Meta {
	top, _ := r.topology.watch()
	return top.Members
}

// Running returns the members, this node included, and the nodes that gossip has lost though they are still heard: they go on
// deciding for a while. Of the latter only Name, GRPC and Zone are set. The result is sorted by name, and belongs to the caller.
func (r *roster) Running() []gossip.Meta {
	members := slices.Clone(r.InView())
	for _, f := range r.gossip().Former() {
		if !f.Left && r.hears(f.Name) {
			members = append(members, gossip.Meta{Name: f.Name, GRPC: f.GRPC, Zone: f.Zone})
		}
	}
	slices.SortFunc(members, func(a, b gossip.Meta) int { return strings.Compare(a.Name, b.Name) })
	return members
}

// former returns the nodes that were members lately: those that gossip has removed, and those whose process has ended although
// gossip still lists them. It returns nil before gossip has started. The caller must not hold Node.mu.
func (r *roster) former() (all []peer.Former) {
	g := r.gossip()
	if g == nil {
		return nil // it is starting
	}
	members := g.Members()
	living := r.ended.without(members)
	for _, m := range members {
		if !slices.ContainsFunc(living, func(l gossip.Meta) bool { return l.Name == m.Name }) && !g.IsForgotten(m.Name) {
			all = append(all, peer.Former{Name: m.Name, GRPC: m.GRPC, Left: m.Draining, Zone: m.Zone})
		}
	}
	for _, f := range g.Former() {
		all = append(all, peer.Former{Name: f.Name, GRPC: f.GRPC, Gone: time.Since(f.At), Left: f.Left, Zone: f.Zone})
	}
	return all
}

// hears reports whether this node has heard another one lately, and can ask it.
func (r *roster) hears(name string) bool { return r.transport.UnreachableFor(name) == 0 }

// forget stops reporting a former member as missing, dialling its last address, and waiting for its disk. Without it one
// machine that is gone for good keeps the cluster unhealthy for a day, and may block SetUsage for a month.
//
// Who decides does not change: the view, MinMembers and the members that the files in DataDir name go by the living members
// alone. The boot number stays known, so that the node can join again. known reports whether gossip or the disks know the name.
// It fails if the node still counts as a member, or if this one is starting. The caller must not hold Node.mu.
func (r *roster) forget(name string) (known bool, err error) {
	g := r.gossip()
	if g == nil {
		return false, errors.New("it is starting")
	}
	if slices.ContainsFunc(r.Running(), func(m gossip.Meta) bool { return m.Name == name }) {
		return true, fmt.Errorf("it still counts %s as a member", name)
	}
	var awaited bool
	r.do(func(m *ownership.Machine, now limiter.Instant) {
		_, missing := m.IncompletePartitions()
		awaited, known = slices.Contains(missing, name), m.ForgetDisk(now, name)
	})
	if g.Forget(name) || awaited {
		r.log.Info("an operator removed a former node with sluice forget", "node", name)
	}
	r.absences.set(name, absence{ended: true})
	return known || g.Highest(name) > 0, nil
}
