package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// How many of three nodes get another build at a time. If all do, only their files keep counts and leases.
const (
	oneByOne  = 1
	allAtOnce = 3
)

// previousRelease is the release of the earlier build.
const previousRelease = "0.6.0"

// upgrade gives all nodes today's build, then the earlier one, and today's again, so many nodes at a time. Beside the load it
// follows costs and meters unit by unit.
func upgrade(atATime int) play {
	return func(ctx context.Context, s *stage) error {
		u := &upgrader{stage: s, atATime: atATime}
		for _, step := range []func(context.Context) error{
			u.beginJobs, u.reserveMeters, u.switchTo(s.options.binary), u.settleMeters,
			u.reserveMeters, u.awaitProof, u.admitPrevious, u.switchTo(s.options.previous),
			u.switchTo(s.options.binary), u.awaitProof, u.settleMeters, u.settleJobs,
		} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// An upgrader changes the build of nodes, and has runs that go on meanwhile.
type upgrader struct {
	*stage
	atATime int

	round   int
	jobs    [followedKeys]string // by key: the lease of its run
	used    [followedKeys]uint32 // by key: the units that its settled runs have cost
	metered [followedKeys]string // by key with meters: the lease of its run
	tokens  uint32               // what the settled runs of each key with meters have cost
}

// These are per-request limits, so that the nodes need no policy for them. No key reaches them.
const (
	followedKeys = 20 // some of them are held by each node
	jobLimits    = "=10000/1h;1"
	jobLimit     = 10_000
	jobReserves  = 5
	meterLimits  = "=100/1h;1;tokens=100/1h"
	meterLimit   = 100
	meter        = "tokens"
	meterReserve = 60
	meterCost    = 10
	runTTL       = uint32(10 * time.Minute / time.Millisecond)
)

func jobCheck(key int) *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{Key: fmt.Sprint("job-", key), Tier: jobLimits, Cost: new(uint32)}
}

func meteredCheck(key int) *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{Key: fmt.Sprint("metered-", key), Tier: meterLimits, Cost: new(uint32), Meters: map[string]uint32{meter: 0}}
}

// switchTo returns a step that restarts all nodes with binary. After each restart it settles the jobs, and begins new ones.
func (u *upgrader) switchTo(binary string) func(context.Context) error {
	return func(ctx context.Context) error {
		u.say("nodes get %s", binary)
		for nodes := range slices.Chunk(u.fleet.Nodes, u.atATime) {
			for _, n := range nodes {
				n.Binary = binary
			}
			for _, step := range []func(context.Context) error{
				func(ctx context.Context) error { return u.restart(ctx, nodes...) }, u.settleJobs, u.beginJobs,
			} {
				if err := step(ctx); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// awaitProof waits until no node admits the earlier build any more.
func (u *upgrader) awaitProof(ctx context.Context) error {
	return poll(ctx, settleTimeout, func() error {
		resp, err := u.fleet.Nodes[0].Admin().Members(ctx, &adminv1.MembersRequest{})
		for _, m := range resp.GetMembers() {
			for _, note := range m.GetNoteDetails() {
				if note.GetCode() == "old_release_admitted" {
					return fmt.Errorf("%s says: %s", m.GetName(), note.GetText())
				}
			}
		}
		return err
	})
}

// admitPrevious takes the first step of a rollback.
func (u *upgrader) admitPrevious(ctx context.Context) error {
	u.say("an operator admits release %s", previousRelease)
	return u.fleet.Nodes[0].Admit(ctx, previousRelease)
}

// beginJobs reserves units of each key: in turns with a slot, and without one as clients ask for that.
func (u *upgrader) beginJobs(ctx context.Context) (err error) {
	u.round++
	for k := 0; k < followedKeys && err == nil; k++ {
		u.jobs[k], err = u.acquire(ctx, k+u.round, &sluicev1.AcquireRequest{
			Key: jobCheck(k).GetKey(), Tier: jobLimits, RequestCost: new(uint32(jobReserves)), WithoutSlot: (k+u.round)%2 == 0,
		})
	}
	return err
}

// settleJobs ends the run of each key with a cost below or above what it has reserved.
func (u *upgrader) settleJobs(ctx context.Context) (err error) {
	for k := 0; k < followedKeys && err == nil; k++ {
		cost, left := uint32(k+u.round)%8, jobLimit-u.used[k]
		err = u.release(ctx, k+u.round+1, jobCheck(k), &sluicev1.ReleaseRequest{LeaseId: u.jobs[k], Cost: &cost}, left-jobReserves, left-cost)
		u.used[k] += cost
	}
	return err
}

// reserveMeters begins a run with tokens for each key with meters.
func (u *upgrader) reserveMeters(ctx context.Context) (err error) {
	for k := 0; k < followedKeys && err == nil; k++ {
		u.metered[k], err = u.acquire(ctx, k, &sluicev1.AcquireRequest{
			Key: meteredCheck(k).GetKey(), Tier: meterLimits, Meters: map[string]uint32{meter: meterReserve},
		})
	}
	return err
}

// settleMeters ends these runs, which the earlier build has granted or held, and gives tokens back.
func (u *upgrader) settleMeters(ctx context.Context) (err error) {
	for k := 0; k < followedKeys && err == nil; k++ {
		end := &sluicev1.ReleaseRequest{LeaseId: u.metered[k], Meters: map[string]uint32{meter: meterCost}}
		err = u.release(ctx, k, meteredCheck(k), end, meterLimit-u.tokens-meterReserve, meterLimit-u.tokens-meterCost)
	}
	u.tokens += meterCost
	return err
}

// acquire gives run an id and a TTL, begins it, and returns its lease. turn says which node is asked first.
func (u *upgrader) acquire(ctx context.Context, turn int, run *sluicev1.AcquireRequest) (lease string, err error) {
	run.RunId, run.TtlMs, run.Attempt = fmt.Sprint("round-", u.round), runTTL, u.random.Uint64()
	var got *sluicev1.AcquireResponse
	err = u.load.Circle.Call(ctx, turn, func(ctx context.Context, node sluicev1.RateLimiterServiceClient) (err error) {
		if !run.GetWithoutSlot() {
			got, err = node.Acquire(ctx, run)
			return err
		}
		all, err := node.AcquireAll(ctx, &sluicev1.AcquireAllRequest{Runs: []*sluicev1.AcquireRequest{run}})
		if len(all.GetResults()) == 1 {
			got = all.GetResults()[0]
		}
		return err
	})
	if !got.GetGranted() {
		return "", errors.Join(fmt.Errorf("%s: a run is not granted: %v", run.GetKey(), got), err)
	}
	return got.GetLeaseId(), nil
}

// release ends a run by the request end. It returns an error unless that is settled, and check finds the units before left before
// it, and the units after afterwards. turn says which node is asked first.
func (u *upgrader) release(ctx context.Context, turn int, check *sluicev1.CheckRequest, end *sluicev1.ReleaseRequest, before, after uint32) error {
	was, errBefore := u.remaining(ctx, turn+1, check)
	var ended *sluicev1.ReleaseResponse
	err := u.load.Circle.Call(ctx, turn, func(ctx context.Context, node sluicev1.RateLimiterServiceClient) (err error) {
		ended, err = node.Release(ctx, end)
		return err
	})
	is, errAfter := u.remaining(ctx, turn+2, check)
	if err := errors.Join(errBefore, err, errAfter); err != nil {
		return fmt.Errorf("%s: %w", check.GetKey(), err)
	}
	if was != before || is != after || !ended.GetSettled() && !ended.GetMetersSettled() {
		return fmt.Errorf("%s has %d units left before a run is settled (%v) and %d after it, want %d and %d", check.GetKey(), was, ended, is, before, after)
	}
	return nil
}

// remaining returns how many units check finds left: those of the meter, if it has one. turn says which node is asked first.
func (u *upgrader) remaining(ctx context.Context, turn int, check *sluicev1.CheckRequest) (units uint32, err error) {
	err = u.load.Circle.Call(ctx, turn, func(ctx context.Context, node sluicev1.RateLimiterServiceClient) error {
		a, err := node.Check(ctx, check)
		if units = a.GetDecision().GetRemaining(); len(check.GetMeters()) > 0 {
			units = a.GetDecision().GetMeters()[meter].GetRemaining()
		}
		return err
	})
	return units, err
}
