package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// meterLimits stand in each call, as a released node cannot read a policy with meters.
const (
	meterLimits = "=100/1h;1;tokens=100/1h"
	meteredKeys = 20 // some of them are held by each node
)

// meters lets a released node join a node that has meters and reservations of them, hold all keys alone, and leave again. It returns a line
// if a call with meters does not fail while that node is a member, or if something of the meters is lost on the way.
func meters(ctx context.Context, released, today version) (breaks []string, err error) {
	dir, err := os.MkdirTemp("", "compatible")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	u := &upgrade{dir: dir}
	defer u.end()
	if err := u.add(ctx, today); err != nil {
		return nil, err
	}
	leases, err := u.reserveMeters(ctx)
	if err != nil {
		return nil, err
	}
	for _, v := range []version{released, today} {
		if err := u.add(ctx, v); err != nil {
			return nil, err
		}
		if err := u.refusesMeters(ctx, v == today); err != nil {
			breaks = append(breaks, "meters, beside a released node: "+err.Error())
		}
		u.remove()
	}
	for i, lease := range leases {
		if err := u.settleMeters(ctx, i, lease); err != nil {
			return append(breaks, "meters that a released node has held: "+err.Error()), nil
		}
	}
	return breaks, nil
}

func meteredCheck(key int) *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{Key: fmt.Sprint("metered ", key), Tier: meterLimits, Meters: map[string]uint32{"tokens": 0}}
}

// reserveMeters returns a lease with 60 tokens for each key.
func (u *upgrade) reserveMeters(ctx context.Context) (leases []string, err error) {
	for i := 0; i < meteredKeys && err == nil; i++ {
		err = u.call(ctx, 0, func(ctx context.Context, m member) error {
			run, err := m.Acquire(ctx, &sluicev1.AcquireRequest{
				Key: meteredCheck(i).GetKey(), Tier: meterLimits, RunId: "run", TtlMs: 600_000, Meters: map[string]uint32{"tokens": 60},
			})
			if err == nil {
				leases = append(leases, run.GetLeaseId())
			}
			return err
		})
	}
	return leases, err
}

// refusesMeters returns an error unless the node of today, one of two, refuses each kind of call with meters and names the remedy.
func (u *upgrade) refusesMeters(ctx context.Context, todayIsSecond bool) error {
	m := u.nodes[0]
	if todayIsSecond {
		m = u.nodes[1]
	}
	refuses := func(_ any, err error) bool {
		return status.Code(err) == codes.Unavailable && strings.Contains(err.Error(), "upgrade node-2")
	}
	if err := m.await(ctx, func() bool { return refuses(m.Check(ctx, meteredCheck(0))) }); err != nil { // until the nodes have met
		return fmt.Errorf("no check is refused: %w", err)
	}
	for i := range meteredKeys {
		check := meteredCheck(i)
		run := &sluicev1.AcquireRequest{Key: check.GetKey(), Tier: meterLimits, RunId: "other", TtlMs: 1000, Meters: check.GetMeters()}
		if !refuses(m.Check(ctx, check)) || !refuses(m.CheckAll(ctx, &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{check}})) ||
			!refuses(m.Acquire(ctx, run)) || !refuses(m.AcquireAll(ctx, &sluicev1.AcquireAllRequest{Runs: []*sluicev1.AcquireRequest{run}})) {
			return fmt.Errorf("a call for %q is not refused with the name of that node", check.GetKey())
		}
	}
	return nil
}

// settleMeters returns an error unless the lease of a key still has its 60 tokens, and gives 50 of them back.
func (u *upgrade) settleMeters(ctx context.Context, key int, lease string) error {
	has := func(want uint32) error {
		return u.call(ctx, 0, func(ctx context.Context, m member) error {
			a, err := m.Check(ctx, meteredCheck(key))
			if left := a.GetDecision().GetMeters()["tokens"].GetRemaining(); err == nil && left != want {
				return fmt.Errorf("%d tokens are left, and not %d", left, want)
			}
			return err
		})
	}
	if err := has(40); err != nil {
		return err
	}
	err := u.call(ctx, 0, func(ctx context.Context, m member) error {
		_, err := m.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: lease, Meters: map[string]uint32{"tokens": 10}})
		return err
	})
	if err != nil {
		return err
	}
	return has(90)
}
