package gateway

import (
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/gateway/internal/upstream"
)

// These methods let tests run a gateway on a network in memory.

// DialUpstreamWith makes the gateway connect to its upstream with dial. Call it right after New.
func (g *Gateway) DialUpstreamWith(dial upstream.DialFunc) {
	g.transport = g.transport.WithDial(dial)
}

// DialLookupsWith makes the gateway connect to the application with dial. Call it right after New.
func (g *Gateway) DialLookupsWith(dial lookup.DialFunc) {
	g.lookups.Close()
	g.lookups = lookup.New(lookup.Config{Log: g.log, MaxKeys: g.rules.Load().MaxCachedKeys, Dial: dial})
	g.lookups.SetPolicy(g.rules.Load().Policy)
}
