package operator

import (
	"context"
	"errors"
	"fmt"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

var errPaused = fmt.Errorf("the key's holder makes no decisions right now: %w", limiter.ErrUndecided)

// holderOf returns the name of the node that holds k. The error wraps limiter.ErrUndecided.
func (o *Operator) holderOf(k limiter.Key) (string, error) {
	if holder := o.Holder(k.Partition); holder != "" {
		return holder, nil
	}
	return "", fmt.Errorf("no node is known to hold partition %d: %w", k.Partition, limiter.ErrUndecided)
}

// Inspect returns what the holder of k knows of it. The result's Exactness is that of a decision for tier, which may be nil. It
// blocks until the answer comes or ctx ends, and retries for up to 1 s while the partition moves.
//
// With a tier it also retries while the holder makes no decisions, for example because its replica is behind. If that lasts, it
// returns the status with the Exactness Undecided, because operators need the rest of it during an incident.
func (o *Operator) Inspect(ctx context.Context, k limiter.Key, tier *limiter.Tier) (peer.KeyStatus, error) {
	name := ""
	if tier != nil {
		name = tier.Ref()
	}
	s, err := untilDecided(ctx, func() (peer.KeyStatus, error) {
		holder, err := o.holderOf(k)
		if err != nil {
			return peer.KeyStatus{}, err
		}
		s, err := o.Transport.Inspect(ctx, holder, k, name)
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

// Leases returns up to limit live leases of k, or of all keys if k is nil. more reports whether there
// are others. It asks the holder of k, or one member after the other. If one fails, it returns no leases.
func (o *Operator) Leases(ctx context.Context, k *limiter.Key, limit int) (leases []peer.LeaseStatus, more bool, err error) {
	if k != nil {
		holder, err := o.holderOf(*k)
		if err != nil {
			return nil, false, err
		}
		return o.Transport.Leases(ctx, holder, k, limit)
	}
	for _, m := range o.Membership.InView() {
		some, further, err := o.Transport.Leases(ctx, m.Name, nil, limit-len(leases))
		if err != nil {
			return nil, false, fmt.Errorf("%s: %w", m.Name, err)
		}
		leases, more = append(leases, some...), more || further
	}
	return leases, more, nil
}

// Reset makes the holder of k forget the units that it has counted for k, and reports whether there
// were any. Leases stay. After an error that wraps limiter.ErrUndecided, nothing was reset.
func (o *Operator) Reset(ctx context.Context, k limiter.Key) (found bool, err error) {
	return untilDecided(ctx, func() (bool, error) {
		holder, err := o.holderOf(k)
		if err != nil {
			return false, err
		}
		defer o.ForgetDenials() // k may be a meter, whose denials are remembered under its key
		return o.Transport.Reset(ctx, holder, k)
	})
}
