// Package route defines the gateway's routes, and turns a request and a customer's plan into the
// request's cost and the limits that it must fit.
//
// It uses no network, clock or client, so the gateway, sluice gateway check and sluice inspect --also
// all get the same results from it.
//
//	rule.go       [Rule] has the fields of a route.
//	amount.go     [Measure] makes a cost depend on the request or its response.
//	table.go      [Table] has all routes, and pathkey.go finds API keys in their variables.
//	match.go      [Table.Match] finds the rule for a request.
//	strictest.go  combines the rules of a request that an upstream may take for several routes.
//	caller.go     [Caller] is whom a request counts for, with its plan.
//	limits.go     [Rule.Limits] lists the limits.
//	also.go       [Also] is a further limit of a route, and item.go finds the key of its count.
//	address.go    finds the client's address behind trusted proxies.
package route
