package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/gateway"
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
