// Package gatewayv1 has the private protocol between sluice gateway and the nodes.
package gatewayv1

// LookedUp is the name of the gRPC metadata, with any value, by which the gateway tells nodes that
// it has looked up its keys itself. The tier or limits that an item names then replace those of a
// lookup, so the gateway's customers are served even if the node's own lookup fails. The policy's
// list of keys still wins, and the node still applies the most severe status that it knows. A tier's
// name may be followed by the key's renewal day, as in pro@17.
//
// Only callers of the gRPC API can send it. Proxies don't pass their clients' headers on as metadata.
const LookedUp = "x-sluice-looked-up"
