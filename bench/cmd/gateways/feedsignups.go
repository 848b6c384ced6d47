package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/application"
)

const (
	signUpEvery = 500 * time.Millisecond // at each gateway
	firstUse    = time.Second            // from writing a customer's row to its first request
)

// signUpParts floods each kind of cache with random keys. nginx and Envoy have no cache of their own.
func (c *lookupCommand) signUpParts() []lookupPart {
	part := func(name string, flood func(context.Context) error) lookupPart {
		return lookupPart{"random-" + name, func(ctx context.Context) error { return c.playSignUps(ctx, flood) }}
	}
	parts := []lookupPart{part("nodes", func(ctx context.Context) error { return c.floodNodes(ctx, c.stack.Nodes()) })}
	if e := c.sluiceGateway(); e != nil {
		parts = append(parts, part(e.name, func(ctx context.Context) error { return c.floodGateway(ctx, e) }))
	}
	return parts
}

// playSignUps adds customers to the database during a flood.
func (c *lookupCommand) playSignUps(ctx context.Context, flood func(context.Context) error) error {
	if err := c.makeRoom(ctx); err != nil {
		return err
	}
	firsts := make([]summary, len(c.gateways))
	_, err := c.underLoad(ctx, func() error {
		flooded := make(chan error, 1)
		go func() { flooded <- flood(ctx) }()
		return errors.Join(c.keepSigningUp(ctx, firsts), <-flooded)
	})
	if err != nil {
		return err
	}
	for i, e := range c.gateways {
		c.judge(firsts[i].only("200"), "%s, first requests %v after signing up (all must get 200): %v", e.name, firstUse, &firsts[i])
	}
	return nil
}

// makeRoom deletes as many keys as will sign up during a flood. A cache that is full of keys in use
// takes no new keys from the feed.
func (c *lookupCommand) makeRoom(ctx context.Context) error {
	var statements []string
	for range c.organizationsToDelete(len(c.gateways)) {
		statements = append(statements, application.DeleteKeys(c.spareKey()))
	}
	err := c.app.Execute(ctx, statements...)
	sleep(ctx, maxChangeTime)
	return err
}

func (c *lookupCommand) organizationsToDelete(gateways int) int {
	return int(c.flood/signUpEvery)*gateways/application.KeysPerOrganization + 1
}

// keepSigningUp adds customers for as long as their first requests fall into the flood.
func (c *lookupCommand) keepSigningUp(ctx context.Context, firsts []summary) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	every(ctx, signUpEvery, c.flood-firstUse, func() {
		if err := c.signUpAtEachGateway(ctx, firsts); err != nil {
			fail(err)
		}
	})
	return context.Cause(ctx)
}

// signUpAtEachGateway writes one new customer for each gateway, and adds the outcome of its first
// request to that gateway's summary.
func (c *lookupCommand) signUpAtEachGateway(ctx context.Context, firsts []summary) error {
	var keys []int
	var statements []string
	for range c.gateways {
		key := c.unusedKey()
		keys, statements = append(keys, key), append(statements, application.InsertCustomer(key))
	}
	written, err := c.app.Commit(ctx, statements...)
	if err != nil {
		return err
	}
	sleep(ctx, time.Until(written.Add(firstUse)))
	var requests sync.WaitGroup
	for i, e := range c.gateways {
		requests.Go(func() {
			r := e.ask(ctx, application.Key(keys[i]))
			firsts[i].add(r.outcome(), r.took)
		})
	}
	requests.Wait()
	return nil
}
