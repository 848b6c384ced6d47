package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/overten/sluice/cluster/gossip"
)

// Forget makes the member of the name at, which may be this node, forget a former member. It blocks until the answer has come or ctx
// ends. known reports whether that member has ever heard of the name.
func (n *Node) Forget(ctx context.Context, at, former string) (known bool, err error) {
	return n.transport.Forget(ctx, at, former)
}

// forgetMember stops reporting a former member as missing, and dialling its last address. Without it one machine that is gone for good
// keeps the cluster unhealthy for a day.
//
// Who decides does not change: the view, MinMembers and the members that the files in DataDir name go by the living members
// alone. The boot number stays known, so that the node can join again. known reports whether gossip has ever heard of the name.
// It fails if the node still counts as a member, or if this one is starting. The caller must not hold n.mu.
func (n *Node) forgetMember(name string) (known bool, err error) {
	g := n.startedGossip()
	if g == nil {
		return false, errors.New("it is starting")
	}
	if slices.ContainsFunc(n.members(), func(m gossip.Meta) bool { return m.Name == name }) {
		return true, fmt.Errorf("it still counts %s as a member", name)
	}
	if g.Forget(name) {
		n.Log.Info("an operator removed a former node with sluice forget", "node", name)
	}
	n.absences.set(name, absence{ended: true})
	return g.Highest(name) > 0, nil
}
