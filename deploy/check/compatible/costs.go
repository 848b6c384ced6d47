package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// costsPolicy has a limit that no key reaches, so that each unit can be followed.
const costsPolicy = `
tiers:
  tokens: {windows: [{limit: 10000, per: 1h}], concurrent: 1}
default_tier: tokens
call_limits: {}
`

const (
	costsLimit = 10_000
	spenders   = 4
	roundPause = 10 * time.Millisecond
	someRounds = 10 // of each spender, before the next node comes or goes
)

// costs upgrades a cluster, node by node, while callers say what their runs have cost and make reservations. It returns a line if
// a job is not granted, a cost is not settled, or units are counted wrongly.
func costs(ctx context.Context, released, today version) (breaks []string, err error) {
	dir, err := os.MkdirTemp("", "compatible")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	u := &upgrade{dir: dir}
	defer u.end()
	for _, v := range []version{released, released, today} {
		if err := u.add(ctx, v); err != nil {
			return nil, err
		}
	}
	spending, stop := context.WithCancel(ctx)
	defer stop()
	var all sync.WaitGroup
	callers := make([]*spender, spenders)
	for i := range callers {
		callers[i] = &spender{upgrade: u, key: fmt.Sprintf("spender %d", i)}
		all.Go(func() { callers[i].spend(spending) })
	}
	if err := u.replaceAll(ctx, today, callers); err != nil {
		return nil, err
	}
	stop()
	all.Wait()
	for _, c := range callers {
		if err := c.check(ctx); err != nil {
			breaks = append(breaks, "costs, while a cluster is upgraded: "+err.Error())
		}
	}
	return breaks, nil
}

// An upgrade is a cluster whose oldest nodes are replaced.
type upgrade struct {
	dir     string
	started int

	mu    sync.Mutex // guards nodes
	nodes []member
}

// A member is a node with a connection to it.
type member struct {
	*node
	conn *grpc.ClientConn
	sluicev1.RateLimiterServiceClient
}

// add starts a node that joins the others.
func (u *upgrade) add(ctx context.Context, v version) error {
	u.started++
	name, join := fmt.Sprintf("node-%d", u.started), ""
	if len(u.nodes) > 0 {
		join = u.nodes[len(u.nodes)-1].gossip
	}
	for file, text := range map[string]string{name + ".yaml": costsPolicy, "key": "a secret that is only for this"} {
		if err := os.WriteFile(filepath.Join(u.dir, file), []byte(text), 0o600); err != nil {
			return err
		}
	}
	n, err := v.serve(ctx, u.dir, name, join)
	if err != nil {
		return err
	}
	conn, err := grpc.NewClient("passthrough:///"+n.grpc, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	u.mu.Lock()
	defer u.mu.Unlock()
	u.nodes = append(u.nodes, member{n, conn, sluicev1.NewRateLimiterServiceClient(conn)})
	return err
}

// remove stops the oldest node in good order, under load.
func (u *upgrade) remove() {
	u.nodes[0].stop()
	u.mu.Lock()
	defer u.mu.Unlock()
	_ = u.nodes[0].conn.Close()
	u.nodes = u.nodes[1:]
}

// replaceAll lets the two released nodes go, while the callers spend.
func (u *upgrade) replaceAll(ctx context.Context, today version, callers []*spender) error {
	if err := u.awaitRounds(ctx, callers); err != nil {
		return err
	}
	u.remove()
	if err := errors.Join(u.add(ctx, today), u.awaitRounds(ctx, callers)); err != nil {
		return err
	}
	u.remove()
	return u.awaitRounds(ctx, callers)
}

// end stops all nodes.
func (u *upgrade) end() {
	for len(u.nodes) > 0 {
		u.remove()
	}
}

// awaitRounds waits until each caller that has found no break has made some more rounds.
func (u *upgrade) awaitRounds(ctx context.Context, callers []*spender) error {
	until := make(map[*spender]int32)
	for _, c := range callers {
		until[c] = c.rounds.Load() + someRounds
	}
	return u.nodes[len(u.nodes)-1].await(ctx, func() bool {
		return !slices.ContainsFunc(callers, func(c *spender) bool { return !c.broken.Load() && c.rounds.Load() < until[c] })
	})
}

// call makes a call with tries at one node after the other, as a gateway does, until one decides.
func (u *upgrade) call(ctx context.Context, turn int32, do func(ctx context.Context, m member) error) error {
	ctx, cancel := context.WithTimeout(ctx, processTimeout)
	defer cancel()
	for i := int(turn); ; i++ {
		u.mu.Lock()
		m := u.nodes[i%len(u.nodes)]
		u.mu.Unlock()
		try, cancel := context.WithTimeout(ctx, time.Second)
		err := do(try, m)
		cancel()
		if c := status.Code(err); ctx.Err() != nil || c != codes.Unavailable && c != codes.DeadlineExceeded && c != codes.Canceled {
			return err
		}
	}
}

// A spender runs jobs for a key of its own, one after the other. Each takes units, and says what it has really cost.
type spender struct {
	upgrade *upgrade
	key     string
	counted uint32 // units that the key must have used
	rounds  atomic.Int32
	broken  atomic.Bool
	err     error // if broken
}

// spend runs jobs until ctx ends or something is broken.
func (s *spender) spend(ctx context.Context) {
	for ctx.Err() == nil && s.err == nil {
		s.err = errors.Join(s.job(context.WithoutCancel(ctx), false), s.job(context.WithoutCancel(ctx), true))
		s.broken.Store(s.err != nil)
		s.rounds.Add(1)
		select {
		case <-ctx.Done():
		case <-time.After(roundPause):
		}
	}
}

// job runs one, with a slot or with a reservation only.
func (s *spender) job(ctx context.Context, withoutSlot bool) error {
	const reserved = 5
	turn := s.rounds.Load()
	cost := uint32(turn % 8) // less than reserved, or more
	run := &sluicev1.AcquireRequest{
		Key: s.key, RunId: fmt.Sprintf("%d %v", turn, withoutSlot), TtlMs: 60_000, RequestCost: new(uint32(reserved)), WithoutSlot: withoutSlot, Attempt: uint64(turn) + 1,
	}
	var got *sluicev1.AcquireResponse
	err := s.upgrade.call(ctx, turn, func(ctx context.Context, m member) (err error) {
		if !withoutSlot {
			got, err = m.Acquire(ctx, run)
			return err
		}
		all, err := m.AcquireAll(ctx, &sluicev1.AcquireAllRequest{Runs: []*sluicev1.AcquireRequest{run}}) // as clients ask for reservations
		if err == nil {
			got = all.GetResults()[0]
		}
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("acquire: %w", err)
	case !got.GetGranted():
		return fmt.Errorf("a job is not granted: %v (a reservation: %v)", got, withoutSlot)
	}
	var ended *sluicev1.ReleaseResponse
	err = s.upgrade.call(ctx, turn+1, func(ctx context.Context, m member) (err error) {
		ended, err = m.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: got.GetLeaseId(), Cost: &cost})
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("release: %w", err)
	case !ended.GetSettled():
		return fmt.Errorf("a cost is not settled: %v (a reservation: %v)", ended, withoutSlot)
	}
	s.counted += cost
	return nil
}

// check returns what was broken, or an error if the key does not count what was allowed.
func (s *spender) check(ctx context.Context) error {
	if s.err != nil {
		return s.err
	}
	var left uint32
	err := s.upgrade.call(ctx, 0, func(ctx context.Context, m member) error {
		a, err := m.Check(ctx, &sluicev1.CheckRequest{Key: s.key, Cost: new(uint32)})
		left = a.GetDecision().GetRemaining()
		return err
	})
	if err == nil && costsLimit-left != s.counted {
		err = fmt.Errorf("%d units are counted where %d were used", costsLimit-left, s.counted)
	}
	return err
}
