// Package rpc serves a node's gRPC port, which the gateway and the client libraries call:
// sluice.v1.RateLimiterService and its related services.
//
// It translates requests into the items of package decide, and results into answers. Checks have one parser and one encoder by hand, in
// check.go, which batches and streams use too. The methods for leases are those of package api, on generated messages. The rest of the
// package protects the node from clients that send too much or read too little. Package turns shares the CPU between their connections.
package rpc
