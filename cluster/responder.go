package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A responder handles this node's share of an operator's queries, which package operator sends from
// this node or another. It implements peer.Operator and peer.UsageHandler.
type responder struct {
	config   *Config
	table    *limiter.Table
	rules    *atomic.Pointer[Rules]
	reporter *Reporter

	// These are the Node's methods of the same names.
	do          machineFunc
	route       func(limiter.PartitionID) *route
	mayServe    func(limiter.PartitionID) bool
	awaitCopies func(context.Context, []*peer.Call, []peer.Answer, limiter.Instant)
}

var errNotHeld = fmt.Errorf("this node does not hold the key's partition: %w", limiter.ErrUndecided)

// Status returns this node's status.
func (r *responder) Status() peer.NodeStatus { return r.reporter.Status() }

// Inspect returns what this node knows of a key. tier is the Ref of a tier, or "". s.Exactness is set only for a tier that this
// node has. A key without any state is no error: s.Found is false. If the node does not hold the key's partition,
// the error wraps limiter.ErrUndecided.
func (r *responder) Inspect(_ context.Context, k limiter.Key, tier string) (s peer.KeyStatus, err error) {
	if int(k.Partition) >= r.config.Partitions {
		return s, errNotHeld
	}
	now := r.config.Clock()
	held := false // stays so if the node has not joined
	r.do(func(m *ownership.Machine, _ limiter.Instant) {
		if route := m.Route(k.Partition); route.Held {
			held = true
			s.Generation, s.Copies, s.Permitted = route.Gen.String(), m.RegisteredCopies(k.Partition), route.Until > now
		}
	})
	if !held {
		return s, errNotHeld
	}
	s.Node, s.Partition = r.config.Name, k.Partition
	s.State, s.Found = r.table.Inspect(k, now)
	s.Age = func(at limiter.Instant) time.Duration { return now.Sub(at) }
	if t := r.rules.Load().Tier(tier); t != nil {
		s.Exactness = r.table.Check(k, t, 0, now).Exactness
	}
	return s, nil
}

// Leases returns up to most live leases of the partitions that this node holds: those of k or, if k is nil, of all keys. more
// reports whether there are others. If the node does not hold the partition of k, the error wraps limiter.ErrUndecided.
func (r *responder) Leases(_ context.Context, k *limiter.Key, most int) (leases []peer.LeaseStatus, more bool, err error) {
	now := r.config.Clock()
	var of *limiter.Identity
	if k != nil {
		if int(k.Partition) >= r.config.Partitions || !r.route(k.Partition).Held {
			return nil, false, errNotHeld
		}
		of = &k.ID
	}
	for p := range r.config.Partitions {
		id := limiter.PartitionID(p)
		if k != nil && k.Partition != id || !r.route(id).Held {
			continue
		}
		some, further := r.table.Leases(id, of, most-len(leases), now)
		for _, l := range some {
			leases = append(leases, peer.LeaseStatus{
				Node: r.config.Name, Key: limiter.Key{Partition: id, ID: l.Of}, RunID: l.RunID, TaskID: l.TaskID, RequestID: l.RequestID,
				Tier: l.Tier, Age: now.Sub(l.Acquired), Left: l.Expiry.Sub(now), Units: l.Taken.Units, NoSlot: l.NoSlot,
			})
		}
		if further {
			return leases, true, nil
		}
	}
	return leases, false, nil
}

// Reset forgets the units of a key whose partition this node holds.
func (r *responder) Reset(_ context.Context, k limiter.Key) (found bool, err error) {
	if int(k.Partition) >= r.config.Partitions {
		return false, errNotHeld
	}
	return r.table.Reset(k, r.config.Clock())
}

// Limited returns up to most keys of which this node counted most by this measure.
// The result is empty if Config has no function for that measure.
func (r *responder) Limited(by peer.Measure, most int) peer.LimitedKeys {
	top := r.config.Limited
	switch by {
	case peer.Requests:
		top = r.config.Requests
	case peer.WouldDeny:
		top = r.config.WouldDeny
	}
	if top == nil {
		return peer.LimitedKeys{}
	}
	return top(most)
}

// Find returns the keys that Config.Find returns for q, and then up to peer.MaxFound keys of this node's table, copies too, whose
// identity begins with q.Prefix, unless that is "". A key may be there twice.
func (r *responder) Find(q peer.Query) (found []peer.FoundKey) {
	if r.config.Find != nil {
		found = r.config.Find(q)
	}
	if q.Prefix != "" && len(q.Prefix) <= len(limiter.Identity{}.String()) {
		for _, k := range r.table.Find(q.Prefix, peer.MaxFound) {
			found = append(found, peer.FoundKey{Key: k})
		}
	}
	return found
}
