package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/application"
	"github.com/overten/sluice/bench/internal/stat"
)

const (
	maxChangeTime    = 2 * time.Second
	medianChangeTime = 1100 * time.Millisecond // "about a second"

	sampleEvery = 25 * time.Millisecond
	// followFor is how long a key is tried after its change. It is longer than maxChangeTime, to show
	// by how much that was missed, and whether an old answer comes back.
	followFor = 4 * time.Second
	never     = time.Duration(math.MaxInt64)
)

// A feedChange is a change to a key that is in use.
type feedChange struct {
	change
	limited bool // the key has used up its limit
}

func feedChanges() (all []feedChange) {
	for _, ch := range changes() {
		all = append(all, feedChange{change: ch})
	}
	upgrade := changes()[0]
	upgrade.name += " of a rate-limited key"
	return append(all, feedChange{upgrade, true})
}

// A series is all samples of one change at one gateway.
type series struct {
	feedChange
	gateway *entrance
	keys    []int // one for each sample
	times   []time.Duration
}

func (c *lookupCommand) playFeedChanges(ctx context.Context) error {
	all, err := c.newSeries(ctx)
	if err != nil {
		return err
	}
	_, err = c.underLoad(ctx, func() error {
		for i := 0; i < c.feed.samples && ctx.Err() == nil; i++ {
			if err := c.takeSample(ctx, all, i); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, s := range all {
		slices.Sort(s.times)
		median, longest := stat.Quantile(s.times, 0.5), stat.Quantile(s.times, 1)
		c.judge(median <= medianChangeTime && longest <= maxChangeTime, "%s, %s, %d samples: median %s (at most %v), longest %s (at most %v)",
			s.name, s.gateway.name, len(s.times), formatDelay(median), medianChangeTime, formatDelay(longest), maxChangeTime)
	}
	return nil
}

// newSeries picks the keys, and moves those that will be rate limited to the small tier.
func (c *lookupCommand) newSeries(ctx context.Context) (all []*series, err error) {
	var downgrades []string
	for _, ch := range feedChanges() {
		for _, e := range c.gateways {
			s := &series{feedChange: ch, gateway: e}
			for range c.feed.samples {
				key := c.spareKey()
				if s.keys = append(s.keys, key); ch.limited {
					downgrades = append(downgrades, application.UpdateKey(key, "tier = 'small'"))
				}
			}
			all = append(all, s)
		}
	}
	err = c.app.Execute(ctx, downgrades...)
	sleep(ctx, followFor)
	return all, err
}

// takeSample changes the nth key of every series, in one transaction. Customers use these keys from
// a random time before it, so the change has a random phase to both polls and cached denials.
func (c *lookupCommand) takeSample(ctx context.Context, all []*series, nth int) error {
	if err := forEach(all, func(s *series) error { return s.prepare(ctx, s.keys[nth]) }); err != nil {
		return err
	}
	trying, stop := context.WithCancel(ctx)
	defer stop()
	var statements []string
	var customers sync.WaitGroup
	seen := make([][]sighting, len(all))
	for i, s := range all {
		statements = append(statements, s.statement(s.keys[nth]))
		customers.Go(func() { seen[i] = s.gateway.keepTrying(ctx, trying, s.keys[nth]) })
	}
	sleep(ctx, time.Second+rand.N(time.Second))
	changed, err := c.app.Commit(ctx, statements...)
	sleep(ctx, followFor)
	stop()
	customers.Wait()
	if err != nil {
		return err
	}
	for i, s := range all {
		s.times = append(s.times, timeToHold(seen[i], changed, s.shows))
	}
	return nil
}

// prepare uses a key until it is in the state that its change starts from.
func (s *series) prepare(ctx context.Context, key int) error {
	for began := time.Now(); ; sleep(ctx, sampleEvery) {
		r := s.gateway.ask(ctx, application.Key(key))
		if s.isReady(r) {
			return nil
		}
		if time.Since(began) > patience || ctx.Err() != nil {
			return fmt.Errorf("a key is not ready for its %s: %s responds with %s and a limit of %d", s.name, s.gateway.name, r.outcome(), r.limit)
		}
	}
}

// isReady reports whether a reply shows the state that the key must have before its change.
func (ch feedChange) isReady(r reply) bool {
	if ch.limited {
		return r.status == http.StatusTooManyRequests && r.limit == smallLimit
	}
	return r.passed() && r.limit == basicLimit
}

// A sighting is a reply, with the time at which it arrived.
type sighting struct {
	reply
	at time.Time
}

// keepTrying sends a request with a key in every sampleEvery, until trying ends. It waits for each
// reply, so that it can't overload a slow machine. That can only make a change look slower.
func (e *entrance) keepTrying(ctx, trying context.Context, key int) (seen []sighting) {
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	for trying.Err() == nil {
		r := e.askOver(ctx, transport, application.Key(key))
		seen = append(seen, sighting{r, time.Now()})
		sleep(trying, sampleEvery-r.took)
	}
	return seen
}

// timeToHold returns the time from a change to the first of the replies that all show it, or never.
func timeToHold(seen []sighting, changed time.Time, shows func(reply) bool) time.Duration {
	holds := never
	for i := len(seen) - 1; i >= 0 && shows(seen[i].reply); i-- {
		holds = seen[i].at.Sub(changed)
	}
	return holds
}

func formatDelay(d time.Duration) string {
	if d == never {
		return fmt.Sprintf("more than %v", followFor)
	}
	return fmt.Sprintf("%.2f s", d.Seconds())
}
