package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/overten/sluice/bench/internal/scenario"
	"github.com/overten/sluice/bench/internal/target"
)

// bench measures scenarios.
type bench struct {
	options
	today, other build
	dir          string // for builds, and for what targets write
	progress     io.Writer
}

// A sample has the measures of one contender in one turn, by their names in scenario.Measures. It lacks those that the
// contender does not yield.
type sample map[string]float64

// measure measures one scenario. It leaves out a contender whose program is missing.
//
// The processes of the first half of the turns start in one order, and those of the second half in the opposite one: on a virtual
// machine two equal programs can differ by a quarter, by which of them came to its memory first.
func (b *bench) measure(ctx context.Context, s scenario.Scenario) (*outcome, error) {
	out := &outcome{Scenario: s, samples: map[string][]sample{}, notes: map[string]string{}}
	if s.Alone {
		return out, b.turnsAlone(ctx, out)
	}
	order := slices.Clone(s.Contenders)
	half := (s.Pairs + 1) / 2
	if err := b.turns(ctx, out, order, 0, half); err != nil || half == s.Pairs {
		return out, err
	}
	slices.Reverse(order)
	return out, b.turns(ctx, out, order, half, s.Pairs)
}

// turnsAlone adds all turns to out, and runs only one contender at a time. It is for clusters so
// large that they would compete for the CPU even while idle.
func (b *bench) turnsAlone(ctx context.Context, out *outcome) error {
	order := slices.Clone(out.Contenders)
	for turn := range out.Pairs {
		for contender := range slices.Chunk(order, 1) {
			if err := b.turns(ctx, out, contender, turn, turn+1); err != nil {
				return err
			}
		}
		slices.Reverse(order)
	}
	return nil
}

// turns starts and warms up the contenders in this order, adds the turns with the numbers from to to-1 to out, and ends them.
func (b *bench) turns(ctx context.Context, out *outcome, order []scenario.Contender, from, to int) (err error) {
	var running []*contestant
	defer func() {
		for _, c := range running {
			err = errors.Join(err, c.close())
		}
	}()
	for _, contender := range order {
		c, err := b.start(ctx, contender)
		if errors.Is(err, target.ErrNoProgram) {
			out.notes[contender.Name] = "left out: " + err.Error()
			continue
		} else if err != nil {
			return fmt.Errorf("%s: %w", contender.Name, err)
		}
		running = append(running, c)
		if c.target != nil && c.target.Settings != "" {
			out.notes[c.Name] = "`" + c.target.Settings + "`"
		}
	}
	capacity := map[string]float64{}
	for _, c := range running {
		if capacity[c.Name], err = c.warmUp(ctx, out.WarmUp); err != nil {
			return fmt.Errorf("%s: warming up: %w", c.Name, err)
		}
	}
	if err := sleep(ctx, out.Rest); err != nil {
		return err
	}
	for turn := from; turn < to; turn++ {
		for _, c := range running {
			s, err := b.turn(ctx, out.Scenario, c, turn, capacity)
			if err != nil {
				return fmt.Errorf("%s: %w", c.Name, err)
			}
			out.samples[c.Name] = append(out.samples[c.Name], s)
		}
		slices.Reverse(running) // so that none always comes after the same other
	}
	return nil
}
