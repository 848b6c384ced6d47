// Package operator runs an operator's queries and commands across the cluster: it sends each to the
// holder of its key, or to all members, and combines the results. The admin API and the usage API are
// its callers.
//
// It reaches every member through package peer, including its own node. What a member does with a
// query is in cluster/responder.go.
package operator

import (
	"context"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// An Operator runs queries and commands on behalf of one node. Its fields are all that it knows of
// that node, and must not change once it is in use. Its methods are safe for concurrent use.
type Operator struct {
	Name       string // of this node
	Partitions int
	Transport  *peer.Transport
	Clock      func() limiter.Instant
	Wall       func() time.Time

	Membership Membership
	// Holder returns the name of the node that holds a partition, or "" if none is known.
	Holder func(limiter.PartitionID) string
	// Ask routes calls to their holders, as it does for clients.
	Ask func(context.Context, []*peer.Call) []peer.Answer
	// ForgetDenials empties this node's cache of the denials of other holders.
	ForgetDenials func()
	// Slowness returns what this node has noticed of another member's speed, as problems.
	Slowness func(member string) []diagnosis.Message
	// Horizon returns the longest window of the policy.
	Horizon func() time.Duration
}

// Membership lists the nodes of the cluster by name, including this one. The lists are empty until
// this node has joined, and must not be changed.
type Membership interface {
	// InView returns the members of the current view.
	InView() []gossip.Meta
	// Running also returns the nodes that gossip has lost while their heartbeats still arrive.
	Running() []gossip.Meta
}
