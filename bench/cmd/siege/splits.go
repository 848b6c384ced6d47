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

// whileCut separates the far nodes from the others until during returns. Gateways reach all nodes.
func (s *stage) whileCut(far []*fleet.Node, during func() error) error {
	if err := s.each("the other nodes lose", (*fleet.Node).CutPeers, far...); err != nil {
		return err
	}
	since := s.load.Log.Now()
	err := during()
	side := make(map[string]string)
	for _, n := range far {
		side[n.Name] = n.Address()
	}
	s.load.Cut(since, side)
	return errors.Join(err, s.each("back is", (*fleet.Node).Mend, far...))
}

// noteSplit tells the audit of a disturbance that splits the cluster. Call it when the nodes agree again.
func (s *stage) noteSplit() {
	over := s.disturbance.bounds.Over
	if over.Splits() {
		s.load.Split(s.from)
	}
	if over == verdict.SplitAnswers {
		s.load.LoseSplit(lastOfGone)
	}
}

// split separates one node from the others for a while. With --min-members the lone one must not decide.
func split(ctx context.Context, s *stage) error {
	const noticed = 6 * time.Second
	lone := s.victim()
	return s.whileCut([]*fleet.Node{lone}, func() error {
		err := gateway.Wait(ctx, noticed)
		if s.disturbance.minMembers > 1 {
			decided, failure := s.probe.ask(ctx, lone, gateway.TryTimeout)
			if decided > 0 {
				err = errors.Join(err, fmt.Errorf("%s is alone, and decides for %d keys all the same", lone.Name, decided))
			} else if !gateway.Undecided(failure) {
				err = errors.Join(err, failure)
			}
		}
		return errors.Join(err, gateway.Wait(ctx, cutFor-noticed))
	})
}

// zones is how many zones a cluster has, if it has any.
const zones = 3

// farZone returns the nodes of the zone to cut off, including those that don't run yet. That is the
// last spare node's zone, so that a node joins it, or else a random one.
func (s *stage) farZone() []*fleet.Node {
	zone := s.victim().Zone
	if s.disturbance.spare > 0 {
		zone = s.fleet.Nodes[len(s.fleet.Nodes)-1].Zone
	}
	return slices.DeleteFunc(slices.Clone(s.fleet.Nodes), func(n *fleet.Node) bool { return n.Zone != zone })
}

// settleSides waits until the far nodes and the others have each become a cluster of their own.
func (s *stage) settleSides(ctx context.Context, far []*fleet.Node) error {
	running := slices.DeleteFunc(slices.Clone(far), func(n *fleet.Node) bool { return !n.Runs() })
	if len(running) < s.options.minMembers { // they only reject calls
		return s.settle(ctx)
	}
	return errors.Join(s.settle(ctx), poll(ctx, settleTimeout, func() error {
		if err := fleet.Amiss(ctx, running); !errors.Is(err, fleet.ErrAside) {
			return err
		}
		return nil
	}))
}

// splitZone cuts a zone off, and plays the given faults once both sides have settled. Their victims
// are outside that zone.
func splitZone(faults ...play) play {
	const separate = 2 * time.Second // for which the settled sides count separately
	return func(ctx context.Context, s *stage) error {
		far := s.farZone()
		return s.whileCut(far, func() error {
			err := s.settleSides(ctx, far)
			for _, fault := range faults {
				if err == nil {
					err = errors.Join(fault(ctx, s), s.settleSides(ctx, far))
				}
			}
			return errors.Join(err, gateway.Wait(ctx, separate))
		})
	}
}

// joinSpares starts the spare nodes.
func joinSpares(ctx context.Context, s *stage) error {
	return s.start(ctx, s.fleet.Nodes[len(s.fleet.Nodes)-s.disturbance.spare:]...)
}

// flap cuts a zone off several times. In between, the nodes may or may not have time to merge their counts.
func flap(ctx context.Context, s *stage) error {
	const cuts, shortestCut, longestGap = 3, 4 * time.Second, 2 * time.Second
	s.flapping = s.farZone()
	for i := range cuts {
		if i > 0 {
			_ = s.waitUpTo(ctx, longestGap)
		}
		err := s.whileCut(s.flapping, func() error {
			return errors.Join(gateway.Wait(ctx, shortestCut), s.waitUpTo(ctx, cutFor-shortestCut))
		})
		if err != nil {
			return err
		}
	}
	return nil
}
