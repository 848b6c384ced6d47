// Package decide turns a request into a decision, for all of a node's ports: it finds the key's
// plan, and has this node or the key's leader count the request.
//
//	rpc, httpauth, envoy  ── items ──▶  decide  ──▶  cluster  ──▶  limiter
//	                      ◀─ results ─
//
// A port translates its request into items, and the results into its answer. In between it uses a [Call]:
//
//	c := service.Begin(ctx, metrics.Check, requestID)
//	defer c.End(&err)
//	result, err := c.One(item)
//
// A call decides [Call.Each] item by itself, or all [Call.Together]; or it is to [Call.Renew] or [Call.Release] leases. Each of these takes
// the same steps, which are in resolve.go and decide.go:
//
//	resolve     validates an item, and finds its plan and its count
//	decideHere  has this node's table decide, or defers the item
//	ask         has the cluster decide all deferred items at once, and puts the answers in their places
//	record      counts, logs and traces a result
//
// Before that, admission.go makes checks and acquisitions wait on a busy node, or rejects them.
// rejection.go has the error, the metrics and the log line of a rejection.
//
// That is all there is to a plain check. For other customers, the resolver leaves resolve.go for customer.go, and
// package account works out the plan. lookup.go waits for the application, fallback.go serves keys that it can't
// verify, and rejoin.go finds leases from before a change of plan. status.go lets the application block keys
// whose limits come from elsewhere. organization.go and compound.go count a key together with its
// organization, and scope.go shares a key's quotas among its scopes.
//
// A denial is a result. Errors are those of package rpcerror, and name fields as the messages of sluice.v1 do.
package decide
