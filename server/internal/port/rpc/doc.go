// Package rpc serves gateways over gRPC: sluice.v1.RateLimiterService, and what belongs to it.
//
// It translates requests into the items of package decide, and results into answers. Checks have one parser and one encoder by hand, in
// check.go, which batches and streams use too. The methods for leases are those of package api, on generated messages. The rest of the
// package protects the node from clients that send too much or read too little. Package turns shares the CPU between their connections.
//
// This package belongs to the implementation and may change without notice.
package rpc
