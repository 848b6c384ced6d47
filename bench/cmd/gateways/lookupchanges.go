package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/application"
)

// playNewKeys sends the first request of 500 keys through each gateway.
func (c *lookupCommand) playNewKeys(ctx context.Context) error {
	var firsts []summary
	_, err := c.underLoad(ctx, func() error {
		firsts = c.atEachGateway(func(e *entrance, s *summary) {
			every(ctx, 40*time.Millisecond, 20*time.Second, func() {
				r := e.ask(ctx, application.Key(c.unusedKey()))
				s.add(r.outcome(), r.took)
			})
		})
		return nil
	})
	if err != nil {
		return err
	}
	for i, e := range c.gateways {
		c.judge(firsts[i].only("200"), "%s, first requests (all must get 200): %v", e.name, &firsts[i])
	}
	return nil
}

// A change is something that the application does to a customer.
type change struct {
	name      string
	statement func(key int) string
	shows     func(reply) bool
}

func changes() []change {
	return []change{
		{"upgrade", func(key int) string { return application.UpdateKey(key, "tier = 'pro'") },
			func(r reply) bool { return r.passed() && r.limit == proLimit }},
		{"revocation", func(key int) string { return application.UpdateKey(key, "status = 'revoked'") },
			func(r reply) bool { return r.status == http.StatusUnauthorized }},
		{"suspension", func(key int) string { return application.UpdateOrganization(key, "status = 'suspended'") },
			func(r reply) bool { return r.status == http.StatusForbidden }},
	}
}

// A habit is how a key is used around its change.
type habit struct {
	name          string
	limited       bool          // it has used up its limit
	before, after time.Duration // how long it is idle before and after the change
}

// A watch follows one changed key at one gateway, or at all nodes.
type watch struct {
	change
	key       int
	place     string
	entrances []*entrance
	holds     time.Duration // from the change to the first of the responses that all show it; 0: never
}

const watchEvery = 200 * time.Millisecond

func (c *lookupCommand) playChanges(ctx context.Context) error {
	habits := []habit{
		{name: "in use"}, // changed right after its lookup, so it has to wait for the next refresh
		{name: "rate limited", limited: true},
		{name: "idle for 3 ttl", before: 3 * c.ttl},
		{name: "idle for 2 ttl, and until ttl + 1.5 s after the change", before: 2 * c.ttl, after: c.ttl + 1500*time.Millisecond},
	}
	watches, errs := make([][]*watch, len(habits)), make([]error, len(habits))
	_, err := c.underLoad(ctx, func() error {
		var all sync.WaitGroup
		for i, h := range habits {
			watches[i] = c.newWatches()
			all.Go(func() { errs[i] = c.playHabit(ctx, h, watches[i]) })
		}
		all.Wait()
		return errors.Join(errs...)
	})
	if err != nil {
		return err
	}
	for i, h := range habits {
		for ofChange := range slices.Chunk(watches[i], len(c.gateways)+1) {
			c.judgeWatches(h, ofChange)
		}
	}
	return nil
}

func (c *lookupCommand) newWatches() (all []*watch) {
	for _, ch := range changes() {
		for _, e := range c.gateways {
			all = append(all, &watch{change: ch, key: c.unusedKey(), place: e.name, entrances: []*entrance{e}})
		}
		all = append(all, &watch{change: ch, key: c.unusedKey(), place: "all nodes", entrances: c.nodeEntrances()})
	}
	return all
}

func (c *lookupCommand) playHabit(ctx context.Context, h habit, watches []*watch) error {
	var downgrades, statements []string
	for _, w := range watches {
		downgrades = append(downgrades, application.UpdateKey(w.key, "tier = 'small'"))
		statements = append(statements, w.statement(w.key))
	}
	if h.limited {
		if err := c.app.Execute(ctx, downgrades...); err != nil {
			return err
		}
	}
	if err := forEach(watches, func(w *watch) error { return c.introduce(ctx, w, h.limited) }); err != nil {
		return err
	}
	sleep(ctx, h.before)
	changed := time.Now()
	if err := c.app.Execute(ctx, statements...); err != nil {
		return err
	}
	sleep(ctx, h.after-time.Since(changed))
	return forEach(watches, func(w *watch) error {
		w.follow(ctx, changed, c.ttl+6*time.Second)
		return nil
	})
}

// forEach calls f for all items at once.
func forEach[T any](items []T, f func(T) error) error {
	errs := make([]error, len(items))
	var all sync.WaitGroup
	for i, item := range items {
		all.Go(func() { errs[i] = f(item) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// introduce has every node and the watch's gateway cache its key.
func (c *lookupCommand) introduce(ctx context.Context, w *watch, limited bool) error {
	want := http.StatusOK
	if limited {
		want = http.StatusTooManyRequests
	}
	return forEach(append(c.nodeEntrances(), w.entrances...), func(e *entrance) error {
		for range 2 * smallLimit {
			if e.ask(ctx, application.Key(w.key)).status == want {
				return nil
			}
		}
		return fmt.Errorf("before its %s, a key never got %d from %s", w.name, want, e.name)
	})
}

func (w *watch) follow(ctx context.Context, changed time.Time, period time.Duration) {
	for ; time.Since(changed) < period && ctx.Err() == nil; sleep(ctx, watchEvery) {
		stale := slices.ContainsFunc(w.entrances, func(e *entrance) bool { return !w.shows(e.ask(ctx, application.Key(w.key))) })
		if stale {
			w.holds = 0
		} else if w.holds == 0 {
			w.holds = time.Since(changed)
		}
	}
}

func (c *lookupCommand) judgeWatches(h habit, watches []*watch) {
	bound, met := c.ttl+2*time.Second, true
	var times []string
	for _, w := range watches {
		met = met && w.holds > 0 && w.holds <= bound
		if w.holds == 0 {
			times = append(times, w.place+" never")
		} else {
			times = append(times, fmt.Sprintf("%s %.1f s", w.place, w.holds.Seconds()))
		}
	}
	c.judge(met, "%s, %s (at most %v): %s", watches[0].name, h.name, bound, strings.Join(times, ", "))
}
