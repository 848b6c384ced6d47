// Package client is the Go client library: it calls Sluice, a distributed rate limiter, to check
// whether a request may pass. Call it before any work starts:
//
//	limiter, err := client.New("127.0.0.1:7070") // once for each process
//	...
//	d, err := limiter.Check(ctx, client.CheckRequest{Key: apiKey, Tier: "pro"})
//	switch {
//	case err != nil:
//		// no decision: refuse the request
//	case !d.Allowed:
//		// denied: d.Reason says why, and d.RetryAfter how long to wait
//	default:
//		// allowed, and counted: serve the request
//	}
//
// An HTTP server needs none of this code: package httplimit has a middleware that asks, answers what is denied, and
// sets the usual headers. Package clienttest has a limiter for tests.
//
// Call [Client.Shutdown] at the end of the process.
//
// # What comes back
//
// A key's tier allows it a number of units in each period, such as 60 a minute. A request takes one unit unless its
// Cost says otherwise. A [Decision] says whether the request may pass, and how many units its key has left. A denial is
// a decision and not an error. An [Error] means that there is no decision: either the limiter did not decide
// ([ErrUndecided]), or the request was wrong.
//
// # What happens in an outage
//
// A call waits 50 ms for the nodes ([WithTimeout]), and meanwhile tries others. By default it waits for up to a second
// if the cluster is slow but alive: see [DefaultTimeout]. If no node decides, the call fails with ErrUndecided.
//
// With the option [WithPolicy] ([FailOpen]) the request is allowed instead, and [Decision.Decided] returns
// false; [WithAllowance] limits how many such requests pass. Under either policy, a key that is known to be over its limit
// stays denied until its wait is over.
//
// The client logs when an outage begins and ends, and recovers by itself. Call [Client.Ready] at the start of the process:
// it finds a wrong address, token or TLS setting, which would otherwise look like an outage.
//
// # What happens in a flood
//
// A flood doesn't count as an outage. While this process is too busy to read responses, a call's timeout is extended, to
// one second in all. A key has up to 128 calls in flight, so it can't delay other keys. Its further calls wait in a queue,
// and those whose time runs out there fail with ErrUndecided under every policy, unless the nodes have stopped answering.
// While the process is busy, a repeated denial is returned up to half a second late, which slows the flood down.
//
// A node that is overloaded rejects calls at once ([ErrOverloaded]). The client doesn't retry them.
// The [Policy] applies, except that a key that was recently denied doesn't fail open.
//
// # Behind a proxy
//
// The client keeps streams open that are often idle. If a gRPC proxy ends them, as nginx does after grpc_read_timeout,
// the client opens new ones and no check is lost. Raise that timeout to keep the proxy's log quiet. A proxy that adds or
// removes TLS doesn't need [WithTargetOnly], because the client notices it and doesn't connect to the nodes.
//
// # Meters
//
// A tier may have further counts, such as tokens. A request names what it takes of them by [Meters], and passes only if
// all have room; [Decision].DeniedBy says which has not. If the amount is known at the end, reserve an estimate by
// [Client.Acquire], and say what was used by [Lease.SettleMeters].
//
// # Runs
//
// A tier may also limit how many requests of a key are worked on at the same time. Such a request is a run, and holds
// one of the key's slots. [Client.Run] calls a function while it has a slot. [Client.Start] returns a [Lease] of the
// slot, which you must release when the run ends.
//
// A run that is canceled before it gets its lease costs nothing, and neither does a run whose response is lost. The
// exception is a run that fails open: its request cost stays counted.
//
// # Usage
//
// [Client.Usage] reads how much of their limits organizations have used, for a dashboard or a quota warning. It has a
// timeout of its own, and never fails open.
package client

// To read the code, begin with call.go. A call of any method (check.go, checkall.go, acquisition.go, renewal.go,
// release.go) runs its one loop, which picks a node, asks it (try.go), and asks others until there is an answer or the time
// is over. Six parts serve that loop:
//
//	a call's time and turn   timelimit.go has the deadline, which delay.go moves; keyqueue.go holds back the calls of a busy
//	                         key; group.go leads CheckAll and acquisitions through these steps, as check.go does a check
//	retries                  idempotency.go makes a retried check count once, and retrybudget.go limits retries
//	members and who decides  members.go picks a node, watch.go learns the members, node.go and resolver.go connect to one;
//	                         countedkey.go says whether a request counts for its key or its organization
//	a stream for each node   stream.go gathers checks, streamwriter.go sends them, wire.go encodes them,
//	                         and wireresponse.go decodes the responses;
//	                         denials.go and denialtable.go spare a node the checks that it has just denied,
//	                         and flood.go tells a flood from a retry;
//	                         lookup.go repeats a check whose key the node is still looking up
//	leases                   slot.go has the holders, renewal.go renews, release.go frees and settles; retrygate.go paces
//	                         its retries, and unsettled.go logs what fails; lostanswer.go frees a slot that no caller
//	                         has learned of, and shutdown.go all that are left
//	an outage                outage.go has the fail policy and the log; badrequest.go, lastingdenials.go, deniedkeys.go
//	                         and allowance.go say what must not pass by it
//
// Usage (usage.go) is the exception: it has a simpler loop in usagereader.go, so that it can't affect checks.
