package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/verdict"
)

// A fault makes s.sick slow until ctx ends.
type fault func(ctx context.Context, s *stage) error

var (
	stutter = pauses(80*time.Millisecond, 100*time.Millisecond)
	stalls  = pauses(400*time.Millisecond, time.Second)
	freezes = pauses(3*time.Second, 5*time.Second)
)

// pauses stops the node for the given length of time in every period.
func pauses(length, period time.Duration) fault {
	return func(ctx context.Context, s *stage) error {
		for ctx.Err() == nil {
			since := s.load.Log.Now() - lastOfKilled
			err := s.sick.Stall(func() {
				if s.disturbance.bounds.Over == verdict.LateAnswers {
					s.load.Lose(since, s.sick.Name)
				}
				_ = gateway.Wait(ctx, length)
			})
			if err != nil {
				return err
			}
			_ = gateway.Wait(ctx, period-length)
		}
		return nil
	}
}

func lossy(ctx context.Context, s *stage) error { return s.sick.LosePackets(10, ctx.Done()) }

const (
	staysSick = 5 * time.Second // after the node has handed everything over

	// A node returns 30 s after its peers last suspected it. That is up to 2 s after the fault. It
	// waits 10 s more if a probe has just been late, and then its partitions have to move.
	earliestReturn = 28 * time.Second
	latestReturn   = 45 * time.Second
)

// sicken gives one node a fault until it has been set aside, and then waits for it to return.
func sicken(f fault) play {
	return func(ctx context.Context, s *stage) error {
		err := s.whileAside(ctx, f, func() error { return s.checkStaysAside(ctx) })
		if err != nil || s.options.short {
			return err
		}
		return s.awaitReturn(ctx)
	}
}

// sickenAndKill kills another node while one is aside. The sick node must return at once if only one
// other node is left, and otherwise stay aside.
func sickenAndKill(f fault) play {
	return func(ctx context.Context, s *stage) error {
		return s.whileAside(ctx, f, func() error {
			others := s.healthy()
			if err := s.kill(lastOfKilled, others[s.random.IntN(len(others))]); err != nil {
				return err
			}
			if len(s.healthy()) >= 2 {
				return s.checkStaysAside(ctx)
			}
			return s.awaitAllServing(ctx, settleTimeout)
		})
	}
}

// healthy returns the nodes that answer, without the sick one.
func (s *stage) healthy() []*fleet.Node {
	return slices.DeleteFunc(s.fleet.Answering(), func(n *fleet.Node) bool { return n == s.sick })
}

// whileAside gives one node a fault, and calls then once the node has handed everything over. The
// fault ends when then returns.
func (s *stage) whileAside(ctx context.Context, f fault, then func() error) (err error) {
	s.sick = s.victim()
	s.mark("the fault begins at", s.sick)
	faulty, cure := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- f(faulty, s) }()
	defer func() {
		cure()
		err = errors.Join(err, <-ended)
		s.mark("the fault ends at", s.sick)
	}()
	if err := s.awaitHandover(ctx); err != nil {
		s.checkUnlessBusy(err) // if all nodes are slow, none stands out
		return nil
	}
	// The node has no keys now, so its further pauses excuse nothing in the audit.
	if err := s.load.Locate(ctx, admins(s.healthy())); err != nil {
		return err
	}
	return then()
}

// awaitHandover measures how long it takes until the sick node is aside, and until it is empty.
func (s *stage) awaitHandover(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, byForm(s.options, 40*time.Second, 20*time.Second))
	defer cancel()
	began := time.Now()
	err := poll(ctx, settleTimeout, func() error {
		names, err := s.fleet.EverSetAside()
		if err == nil && !slices.Contains(names, s.sick.Name) {
			return fmt.Errorf("%s was not set aside", s.sick.Name)
		}
		return err
	})
	if err != nil {
		return err
	}
	s.result.Aside = time.Since(began)
	if err := s.awaitEmpty(ctx); err != nil {
		return err
	}
	s.result.Emptied = time.Since(began)
	s.say("%s is aside, and has no partitions or replicas", s.sick.Name)
	return nil
}

// awaitEmpty waits until the cluster has settled with a node aside.
func (s *stage) awaitEmpty(ctx context.Context) error {
	return poll(ctx, settleTimeout, func() error {
		switch err := fleet.Amiss(ctx, s.fleet.Answering()); {
		case err == nil:
			return fmt.Errorf("%s serves although it is sick", s.sick.Name)
		case !errors.Is(err, fleet.ErrAside):
			return fmt.Errorf("the cluster has not settled without %s: %w", s.sick.Name, err)
		}
		return nil
	})
}

// checkStaysAside lets the fault go on for a while. The node must not return in that time.
func (s *stage) checkStaysAside(ctx context.Context) error {
	if s.options.short { // on a busy machine the others may need it
		return nil
	}
	if err := errors.Join(gateway.Wait(ctx, staysSick), s.awaitEmpty(ctx)); err != nil {
		return err
	}
	for _, name := range []string{"sluice_set_aside", "sluice_set_aside_total"} {
		if value, err := fleet.Metric(ctx, s.sick.AdminAddress(), name); err != nil {
			return err
		} else if value != 1 {
			s.result.Break("%s has %s %d, want 1", s.sick.Name, name, value)
		}
	}
	return nil
}

// awaitReturn measures how long it takes until the node, which is well now, has partitions again.
func (s *stage) awaitReturn(ctx context.Context) error {
	if s.result.Aside == 0 {
		return nil
	}
	began := time.Now()
	if err := s.awaitAllServing(ctx, latestReturn); err != nil {
		return err
	}
	if s.result.Returned = time.Since(began); s.result.Returned < earliestReturn {
		return fmt.Errorf("%s returned after only %s", s.sick.Name, verdict.Span(s.result.Returned))
	}
	return nil
}

func (s *stage) awaitAllServing(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := s.fleet.Settle(ctx); err != nil {
		return fmt.Errorf("%s has not returned after %v: %w", s.sick.Name, timeout, err)
	}
	s.say("%s has returned", s.sick.Name)
	return nil
}

// checkOnlySickAside applies to every disturbance, including those that make no node sick.
func (s *stage) checkOnlySickAside() {
	sick := names(s.flapping)
	if s.sick != nil {
		sick = append(sick, s.sick.Name)
	}
	s.checkUnlessBusy(s.fleet.CheckNoneSetAside(sick...))
}

// poll calls try until it succeeds. After the timeout, it returns the last error.
func poll(ctx context.Context, timeout time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		if err := try(); err == nil || gateway.Wait(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}
