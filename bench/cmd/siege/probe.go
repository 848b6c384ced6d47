package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/gateway"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A probe asks a node to which nothing happens, again and again, how a sample of keys stands, without counting anything. It notes
// when not all of them were answered.
type probe struct {
	log    *audit.Log
	fleet  *fleet.Fleet
	circle *gateway.Circle // of all nodes, in their order
	sample sluicev1.CheckBatchRequest
	seen   []sighting // read it after run has returned
}

// A sighting is one answer about the sample.
type sighting struct {
	began, ended time.Duration
	complete     bool
}

const (
	sampledKeys  = 300
	probeEvery   = 40 * time.Millisecond
	probeTimeout = 200 * time.Millisecond
)

// newProbe returns a probe of random keys of the load. The caller closes its circle.
func newProbe(f *fleet.Fleet, load *gateway.Load, random *rand.Rand) (p *probe, err error) {
	p = &probe{log: load.Log, fleet: f}
	keys := load.Keys.Names
	for _, k := range random.Perm(len(keys))[:min(sampledKeys, len(keys))] {
		p.sample.Checks = append(p.sample.Checks, &sluicev1.CheckRequest{Key: keys[k], Cost: new(uint32)})
	}
	p.circle, err = gateway.Dial(addresses(f.Nodes), fleet.QuickReconnect)
	return p, err
}

// client returns the gateways' service of n.
func (p *probe) client(n *fleet.Node) sluicev1.RateLimiterServiceClient {
	return sluicev1.NewRateLimiterServiceClient(p.circle.Conns[slices.Index(p.fleet.Nodes, n)])
}

// ask returns for how many keys of the sample n has a decision within timeout.
func (p *probe) ask(ctx context.Context, n *fleet.Node, timeout time.Duration) (decided int, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := p.client(n).CheckBatch(ctx, &p.sample)
	for _, r := range resp.GetResults() {
		if r.GetDecision() != nil {
			decided++
		}
	}
	return decided, err
}

// run asks until ctx ends.
func (p *probe) run(ctx context.Context) {
	ticker := time.NewTicker(probeEvery)
	defer ticker.Stop()
	for asked := p.fleet.Nodes[0]; ctx.Err() == nil; <-ticker.C {
		if nodes := p.fleet.Answering(); !asked.Answers() && len(nodes) > 0 {
			asked = nodes[0]
		}
		began := p.log.Now()
		decided, _ := p.ask(ctx, asked, probeTimeout)
		if ctx.Err() == nil && asked.Answers() { // an answer of a node to which something was done says nothing
			p.seen = append(p.seen, sighting{began, p.log.Now(), decided == len(p.sample.GetChecks())})
		}
	}
}

// answeredAfter is how long it took after a disturbance, the slowest of those at marks,
// until all of the sample was answered and stayed so until the next, or the end: 0 if it
// always was, and audit.Never if it was not again.
func answeredAfter(seen []sighting, marks []time.Duration, end time.Duration) (slowest time.Duration) {
	for i, from := range marks {
		to := end
		if i+1 < len(marks) {
			to = marks[i+1]
		}
		after, bad := time.Duration(0), false
		for _, s := range seen {
			switch {
			case s.ended < from || s.began >= to:
			case !s.complete:
				after, bad = audit.Never, true
			case bad:
				after, bad = s.ended-from, false
			}
		}
		slowest = max(slowest, after)
	}
	return slowest
}
