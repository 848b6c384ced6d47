package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Forget makes the member of the name at, which may be this node, forget a former member. It blocks until the answer has come or ctx
// ends. known reports whether that member has ever heard of the name.
func (n *Node) Forget(ctx context.Context, at, former string) (known bool, err error) {
	return n.transport.Forget(ctx, at, former)
}

// AwaitedDisks returns the sorted names of the nodes whose disks the cluster is waiting for. It leaves
// out the members that don't respond before ctx ends.
func (n *Node) AwaitedDisks(ctx context.Context) (names []string) {
	all, _ := askMembers(n, func(name string) (peer.LateDisks, error) { return n.transport.LateDisks(ctx, name) })
	for _, late := range all {
		names = append(names, late.Missing...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// forgetMember stops reporting a former member as missing, dialling its last address, and waiting for its disk. Without it one
// machine that is gone for good keeps the cluster unhealthy for a day, and may block SetUsage for a month.
//
// Who decides does not change: the view, MinMembers and the members that the files in DataDir name go by the living members
// alone. The boot number stays known, so that the node can join again. known reports whether gossip or the disks know the name.
// It fails if the node still counts as a member, or if this one is starting. The caller must not hold n.mu.
func (n *Node) forgetMember(name string) (known bool, err error) {
	g := n.startedGossip()
	if g == nil {
		return false, errors.New("it is starting")
	}
	if slices.ContainsFunc(n.members(), func(m gossip.Meta) bool { return m.Name == name }) {
		return true, fmt.Errorf("it still counts %s as a member", name)
	}
	var awaited bool
	n.do(func(m *ownership.Machine, now limiter.Instant) {
		_, missing := m.IncompletePartitions()
		awaited, known = slices.Contains(missing, name), m.ForgetDisk(now, name)
	})
	if g.Forget(name) || awaited {
		n.Log.Info("an operator removed a former node with sluice forget", "node", name)
	}
	n.absences.set(name, absence{ended: true})
	return known || g.Highest(name) > 0, nil
}
