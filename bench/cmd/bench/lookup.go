package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/overten/sluice/bench/internal/ask"
)

// prepareLookups fills the lookup cache of every node and of the gateway, and lets a Go client learn
// where each key is counted. Then it checks that organizations are counted.
func (g *generator) prepareLookups() error {
	for _, address := range g.Addrs {
		node, err := ask.Connect(ask.Config{Via: "call", Addrs: []string{address}, Conns: 1})
		if err != nil {
			return err
		}
		if err := g.fill(node, 1, 1000); err != nil {
			return err
		}
	}
	if g.Target == "gateway" {
		const workers = 120 // Sluice may reject new keys while more than 128 requests wait for lookups
		if err := g.fill(g.way, workers, 1); err != nil {
			return err
		}
	}
	if g.Via == "client" {
		if err := g.fill(g.way, 1, 1000); err != nil {
			return err
		}
	}
	if !g.Lookup.HasOrganization() {
		return nil
	}
	return g.checkOrganizationIsCounted()
}

// checkOrganizationIsCounted sends requests in the same way as the load does, one for each node. It
// returns an error unless each takes exactly one unit from the key's organization.
func (g *generator) checkOrganizationIsCounted() error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	key := g.keys.at(0)
	id := ask.OrganizationOf(fmt.Sprintf("%x", sha256.Sum256([]byte(key))), g.Keys)
	before, err := ask.OrganizationRemaining(ctx, g.Addrs[0], id)
	if err != nil {
		return fmt.Errorf("reading the usage of %s: %w", id, err)
	}
	for worker := range g.Nodes {
		if _, err := g.way(ctx, worker, g.Tier)(ctx, []string{key}); err != nil {
			return err
		}
	}
	after, err := ask.OrganizationRemaining(ctx, g.Addrs[0], id)
	if err != nil {
		return fmt.Errorf("reading the usage of %s: %w", id, err)
	}
	if before-after != g.Nodes {
		return fmt.Errorf("%d requests took %d units from the organization %s", g.Nodes, before-after, id)
	}
	return nil
}
