package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/gateway"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// How long is waited for nodes, far above what must hold.
const (
	startTimeout  = 20 * time.Second
	stopTimeout   = 40 * time.Second
	settleTimeout = 30 * time.Second
)

// maxFirstStart is within which nodes that find each other by DNS must be one cluster.
const maxFirstStart = 10 * time.Second

// victim returns any node that answers.
func (s *stage) victim() *fleet.Node {
	nodes := s.fleet.Answering()
	if len(nodes) == 0 { // an earlier step has failed
		nodes = s.fleet.Nodes
	}
	return nodes[s.random.IntN(len(nodes))]
}

// admins returns the operators' services of nodes.
func admins(nodes []*fleet.Node) (all []adminv1.AdminServiceClient) {
	for _, n := range nodes {
		all = append(all, n.Admin())
	}
	return all
}

func addresses(nodes []*fleet.Node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.Address())
	}
	return all
}

func names(nodes []*fleet.Node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.Name)
	}
	return all
}

// mark prints what, followed by the names of nodes. Under load it records the time: the bounds
// Answered and Agreed count from there.
func (s *stage) mark(what string, nodes ...*fleet.Node) {
	s.say("%s %s", what, strings.Join(names(nodes), ", "))
	if s.load != nil {
		s.marks = append(s.marks, s.load.Log.Now())
	}
}

// each sets a mark, and calls do for all nodes at the same time. It returns when all calls have.
func (s *stage) each(what string, do func(*fleet.Node) error, nodes ...*fleet.Node) error {
	s.mark(what, nodes...)
	return fleet.Each(nodes, do)
}

// lose is each for a do that silences nodes. Other nodes may not know what these have decided in the time last before.
func (s *stage) lose(what string, do func(*fleet.Node) error, last time.Duration, nodes ...*fleet.Node) error {
	since := s.load.Log.Now() - last
	err := s.each(what, do, nodes...)
	s.load.Lose(since, names(nodes)...)
	return err
}

// kill ends nodes without warning, all at once. They may lose what they have decided in the time last before.
func (s *stage) kill(last time.Duration, nodes ...*fleet.Node) error {
	return s.lose("SIGKILL to", (*fleet.Node).Kill, last, nodes...)
}

// start starts nodes, all at once, and returns when they serve.
func (s *stage) start(ctx context.Context, nodes ...*fleet.Node) error {
	return s.each("start of", func(n *fleet.Node) error { return n.Start(ctx) }, nodes...)
}

// stop asks nodes to leave, all at once, and returns when they have ended.
func (s *stage) stop(ctx context.Context, nodes ...*fleet.Node) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	return s.each("SIGTERM to", func(n *fleet.Node) error { return n.Stop(ctx) }, nodes...)
}

// restart stops nodes, all at once, starts them again, and returns when all agree.
func (s *stage) restart(ctx context.Context, nodes ...*fleet.Node) error {
	if err := s.stop(ctx, nodes...); err != nil {
		return err
	}
	if err := s.start(ctx, nodes...); err != nil {
		return err
	}
	return s.settle(ctx)
}

// settle waits until all nodes agree. If one is set aside, checkOnlySickAside judges that.
func (s *stage) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return s.fleet.SettleExcept(ctx, fleet.ErrAside)
}

// waitUpTo waits for a random time below limit.
func (s *stage) waitUpTo(ctx context.Context, limit time.Duration) error {
	return gateway.Wait(ctx, time.Duration(s.random.Int64N(int64(limit))))
}

// assemble starts nodes at the same time, and waits until they agree. Where they find each other by DNS, none may be ready before
// they are one cluster, or it would decide alone.
func (s *stage) assemble(ctx context.Context, nodes []*fleet.Node) error {
	if s.network == nil || s.disturbance.kept { // nodes with empty data directories wait for --bootstrap-after
		return errors.Join(s.start(ctx, nodes...), s.settle(ctx))
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	early := make(chan error, len(nodes))
	for _, n := range nodes {
		n.Mislead(s.disturbance.dns, dnsOutage)
		go func() { early <- readyTooEarly(ctx, n, nodes) }()
	}
	err := errors.Join(s.start(ctx, nodes...), s.settle(ctx))
	if took := time.Since(began); took > maxFirstStart {
		s.result.Break("the first start came to one view after %v, not %v", took.Round(time.Millisecond), maxFirstStart)
	}
	for range nodes {
		if e := <-early; e != nil {
			s.result.Break("%v", e)
		}
	}
	return err
}

// readyTooEarly waits until n says that it is ready, and returns an error unless all are one cluster by then.
func readyTooEarly(ctx context.Context, n *fleet.Node, all []*fleet.Node) error {
	for {
		_, err := n.Page(ctx, "/readyz")
		if err == nil {
			break
		}
		if gateway.Wait(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("never ready: %w", err)
		}
	}
	// Copies and permits follow within a moment, and calls wait for what they need.
	if amiss := fleet.Amiss(ctx, all); amiss != nil && !errors.Is(amiss, fleet.ErrRaw) {
		return fmt.Errorf("%s is ready too early: %w", n.Name, amiss)
	}
	return nil
}
