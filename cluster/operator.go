package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

var (
	errNotHeld = fmt.Errorf("this node does not hold the key's partition: %w", limiter.ErrUndecided)
	errPaused  = fmt.Errorf("the key's holder makes no decisions right now: %w", limiter.ErrUndecided)
)

// maxOperatorWait is how long an operator's call waits for a partition that moves or lacks its permit.
const maxOperatorWait = time.Second

// untilDecided repeats ask while it fails with limiter.ErrUndecided, by which nothing has changed. Without that, a partition that
// moves would end the reset of a key between two of its meters. It gives up after maxOperatorWait or when ctx ends, and returns
// the last result of ask. It does not interrupt ask.
func untilDecided[T any](ctx context.Context, ask func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, maxOperatorWait)
	defer cancel()
	for delay := firstRetry; ; delay = slower(delay) {
		answer, err := ask()
		if !errors.Is(err, limiter.ErrUndecided) {
			return answer, err
		}
		select {
		case <-ctx.Done():
			return answer, err
		case <-time.After(delay):
		}
	}
}

// holder returns the name of the node that holds a key's partition, "" if it is this one. The error says that none is known. It
// wraps limiter.ErrUndecided.
func (n *Node) holder(k limiter.Key) (string, error) {
	r := n.route(k.Partition)
	switch {
	case r.Held:
		return "", nil
	case r.Holder == "":
		return "", fmt.Errorf("no node is known to hold partition %d: %w", k.Partition, limiter.ErrUndecided)
	}
	return r.Holder, nil
}

// Inspect returns what the holder of k knows of it. The result's Exactness is that of a decision for tier, which may be nil. It
// blocks until the answer comes or ctx ends, and retries for up to 1 s while the partition moves.
//
// With a tier it also retries while the holder makes no decisions, for example because its replica is behind. If that lasts, it
// returns the status with the Exactness Undecided, because operators need the rest of it during an incident.
func (n *Node) Inspect(ctx context.Context, k limiter.Key, tier *limiter.Tier) (peer.KeyStatus, error) {
	name := ""
	if tier != nil {
		name = tier.Ref()
	}
	s, err := untilDecided(ctx, func() (peer.KeyStatus, error) {
		s, err := n.inspect(ctx, k, name)
		if err == nil && tier != nil && s.Exactness == limiter.Undecided {
			err = errPaused
		}
		return s, err
	})
	if errors.Is(err, errPaused) {
		return s, nil
	}
	return s, err
}

// inspect is one try of Inspect: it asks the holder of k, which may be this node, and blocks until the answer comes or ctx ends.
// tier is the Ref of a tier, or "". An error that wraps limiter.ErrUndecided is worth another try.
func (n *Node) inspect(ctx context.Context, k limiter.Key, tier string) (peer.KeyStatus, error) {
	to, err := n.holder(k)
	switch {
	case err != nil:
		return peer.KeyStatus{}, err
	case to != "":
		return n.transport.Inspect(ctx, to, k, tier)
	}
	return (*handler)(n).Inspect(ctx, k, tier)
}

// Inspect returns what this node knows of a key. tier is the Ref of a tier, or "". s.Exactness is set only for a tier that this
// node has. A key without any state is no error: s.Found is false. If the node does not hold the key's partition,
// the error wraps limiter.ErrUndecided.
func (h *handler) Inspect(_ context.Context, k limiter.Key, tier string) (s peer.KeyStatus, err error) {
	n := (*Node)(h)
	if int(k.Partition) >= n.Partitions {
		return s, errNotHeld
	}
	now := n.Clock()
	held := false // stays so if the node has not joined
	n.do(func(m *ownership.Machine, _ limiter.Instant) {
		if r := m.Route(k.Partition); r.Held {
			held = true
			s.Generation, s.Copies, s.Permitted = r.Gen.String(), m.RegisteredCopies(k.Partition), r.Until > now
		}
	})
	if !held {
		return s, errNotHeld
	}
	s.Node, s.Partition = n.Name, k.Partition
	s.State, s.Found = n.table.Inspect(k, now)
	s.Age = func(at limiter.Instant) time.Duration { return now.Sub(at) }
	if t := n.rules.Load().Tier(tier); t != nil {
		s.Exactness = n.table.Check(k, t, 0, now).Exactness
	}
	return s, nil
}

// Leases returns live leases, at most most: those of k or, if k is nil, of all keys. more reports whether there are others. It
// asks the holder of k, or one member after the other, and blocks until they have answered or ctx ends. If one fails, it returns
// no leases.
func (n *Node) Leases(ctx context.Context, k *limiter.Key, most int) (leases []peer.LeaseStatus, more bool, err error) {
	if k != nil {
		to, err := n.holder(*k)
		switch {
		case err != nil:
			return nil, false, err
		case to != "":
			return n.transport.Leases(ctx, to, k, most)
		}
		return (*handler)(n).Leases(ctx, k, most)
	}
	top, _ := n.Topology()
	for _, m := range top.Members {
		var some []peer.LeaseStatus
		var further bool
		if m.Name == n.Name {
			some, further, err = (*handler)(n).Leases(ctx, nil, most-len(leases))
		} else {
			some, further, err = n.transport.Leases(ctx, m.Name, nil, most-len(leases))
		}
		if err != nil {
			return nil, false, fmt.Errorf("%s: %w", m.Name, err)
		}
		leases, more = append(leases, some...), more || further
	}
	return leases, more, nil
}

// Leases returns up to most live leases of the partitions that this node holds: those of k or, if k is nil, of all keys. more
// reports whether there are others. If the node does not hold the partition of k, the error wraps limiter.ErrUndecided.
func (h *handler) Leases(_ context.Context, k *limiter.Key, most int) (leases []peer.LeaseStatus, more bool, err error) {
	n := (*Node)(h)
	now := n.Clock()
	var of *limiter.Identity
	if k != nil {
		if int(k.Partition) >= n.Partitions || !n.route(k.Partition).Held {
			return nil, false, errNotHeld
		}
		of = &k.ID
	}
	for p := range n.Partitions {
		id := limiter.PartitionID(p)
		if k != nil && k.Partition != id || !n.route(id).Held {
			continue
		}
		some, further := n.table.Leases(id, of, most-len(leases), now)
		for _, l := range some {
			leases = append(leases, peer.LeaseStatus{
				Node: n.Name, Key: limiter.Key{Partition: id, ID: l.Of}, RunID: l.RunID, TaskID: l.TaskID, RequestID: l.RequestID,
				Tier: l.Tier, Age: now.Sub(l.Acquired), Left: l.Expiry.Sub(now), Units: l.Taken.Units, NoSlot: l.NoSlot,
			})
		}
		if further {
			return leases, true, nil
		}
	}
	return leases, false, nil
}

// Reset has the holder of k forget the units that it has counted for it, and reports whether there were any. Leases stay.
func (n *Node) Reset(ctx context.Context, k limiter.Key) (found bool, err error) {
	return untilDecided(ctx, func() (bool, error) { return n.reset(ctx, k) })
}

// reset is one try of Reset: it asks the holder of k, which may be this node, and blocks until the answer comes or ctx ends.
// found reports whether k had units. After an error that wraps limiter.ErrUndecided nothing was reset.
func (n *Node) reset(ctx context.Context, k limiter.Key) (found bool, err error) {
	to, err := n.holder(k)
	switch {
	case err != nil:
		return false, err
	case to != "":
		found, err = n.transport.Reset(ctx, to, k)
		n.denials.forgetAll(n.Clock()) // k may be a meter, whose denials are remembered under its key
		return found, err
	}
	return (*handler)(n).Reset(ctx, k)
}

// Reset is Node.Reset for a key whose partition this node holds.
func (h *handler) Reset(_ context.Context, k limiter.Key) (found bool, err error) {
	n := (*Node)(h)
	if int(k.Partition) >= n.Partitions {
		return false, errNotHeld
	}
	return n.table.Reset(k, n.Clock())
}
