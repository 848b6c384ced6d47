package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/bench/internal/application"
)

// playRestart restarts one node after the other under load, and then compares the requests that
// passed with what the nodes have counted.
func (c *lookupCommand) playRestart(ctx context.Context) error {
	node := c.stack.Nodes()[0]
	c.warmed = time.Time{}
	before, err := c.countHits(ctx, node)
	if err != nil {
		return err
	}
	passed, err := c.underLoad(ctx, func() error {
		sleep(ctx, 5*time.Second)
		began := time.Now()
		err := c.stack.RestartNodes(ctx)
		note("the restart took %.1f s", time.Since(began).Seconds())
		sleep(ctx, c.ttl) // the caches are still filling
		return err
	})
	if err != nil {
		return err
	}
	after, err := c.countHits(ctx, node)
	if err != nil {
		return err
	}
	c.judge(after-before >= passed, "%d requests passed with a decision, and the nodes counted %d (must not be fewer)", passed, after-before)
	return nil
}

// playOutage has the application hang for half of the outage, and refuse connections for the rest.
func (c *lookupCommand) playOutage(ctx context.Context) error {
	const rareKeys = 60
	rare := map[*entrance][]string{}
	for _, e := range c.gateways {
		for range rareKeys {
			rare[e] = append(rare[e], application.Key(c.unusedKey()))
		}
	}
	askRare := func(e *entrance, s *summary) {
		_ = forEach(rare[e], func(key string) error {
			r := e.ask(ctx, key)
			s.add(r.outcome(), r.took)
			return nil
		})
	}
	c.atEachGateway(askRare)
	_, err := c.underLoad(ctx, func() error {
		c.app.Hang()
		c.judgeStrangers(ctx, "hangs")
		err := c.app.Refuse()
		c.judgeStrangers(ctx, "refuses")
		again := c.atEachGateway(askRare)
		for i, e := range c.gateways {
			note("%s, keys with a single request before the outage: %v", e.name, &again[i])
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.playRecovery(ctx)
}

// playRecovery brings the application back, which then gets all overdue refreshes at once.
func (c *lookupCommand) playRecovery(ctx context.Context) error {
	note("the application is back")
	_, err := c.underLoad(ctx, func() error {
		err := c.app.Serve()
		c.judgeSignUps(c.signUp(ctx, c.ttl), "after the outage")
		return err
	})
	return err
}

// judgeStrangers sends new and random keys for half of the outage.
func (c *lookupCommand) judgeStrangers(ctx context.Context, state string) {
	summaries := c.atEachGateway(func(e *entrance, s *summary) {
		every(ctx, 200*time.Millisecond, c.outage/2, func() {
			for _, key := range []string{application.Key(c.unusedKey()), randomKey()} {
				r := e.ask(ctx, key)
				s.add(r.outcome(), r.took)
			}
		})
	})
	const want = "503 with Retry-After 1"
	for i, e := range c.gateways {
		c.judge(summaries[i].only(want), "%s, new and random keys while the application %s (all must get %s): %v", e.name, state, want, &summaries[i])
	}
}

func randomKey() string { return fmt.Sprintf("%sr%016x", keyPrefix, rand.Uint64()) }

// A new customer tries once a second, and gives up after maxTries.
const (
	maxTries = 10
	gaveUp   = "gave up"
)

// signUp brings two new customers a second to each gateway. The outcomes say at which try they got in.
func (c *lookupCommand) signUp(ctx context.Context, period time.Duration) []summary {
	return c.atEachGateway(func(e *entrance, s *summary) {
		every(ctx, 500*time.Millisecond, period, func() {
			key, began := application.Key(c.unusedKey()), time.Now()
			for try := 1; try <= maxTries; try++ {
				if r := e.ask(ctx, key); r.passed() {
					s.add(fmt.Sprint("try ", try), time.Since(began))
					return
				}
				sleep(ctx, time.Second)
			}
			s.add(gaveUp, time.Since(began))
		})
	})
}

func (c *lookupCommand) judgeSignUps(summaries []summary, when string) {
	for i, e := range c.gateways {
		c.judge(summaries[i].outcomes[gaveUp] == 0, "%s, new customers %s (all must get in): %v", e.name, when, &summaries[i])
	}
}
