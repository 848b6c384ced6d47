// Package httplimit is a middleware that limits the requests to an http.Handler. It asks the limiter about each request
// first. If the request may pass, the handler serves it. If not, the client gets 429 and how long to wait.
//
//	limiter, err := client.New("127.0.0.1:7070")
//	...
//	limit, err := httplimit.New(limiter, httplimit.Config{Key: httplimit.Bearer("sk_live_")})
//	...
//	http.ListenAndServe(addr, limit(api))
//
// When the process ends, shut the http.Server down first, and then call Shutdown of the limiter's client.
//
// An allowed request behaves as it would without the middleware. client/README.md shows how to add the middleware to chi,
// Echo, Gin and Fiber.
//
// Package clienttest has a limiter for the tests of such a program.
//
// # What clients see
//
// Every response has the header X-Request-Id. It also has X-RateLimit-Limit, X-RateLimit-Remaining and X-RateLimit-Reset
// if the limiter has compared the request with a limit: [contract.Plain] says which limit they describe. So they are
// missing in an outage, and if the key is rejected. They include what the handler has reported with [SetCost], [SetMeter]
// or [SettleUsage] before the response begins. The handler's own 429 doesn't get these three headers, and a dry run
// leaves the handler's values alone.
// A refusal is a JSON error, as package limiter/contract describes it, and has Retry-After if waiting helps.
// A wait above 120 seconds also has X-Should-Retry: false. [Config].Refuse can write another body.
// A gRPC or gRPC-Web call gets the error as a gRPC status, such as RESOURCE_EXHAUSTED.
//
// The handler's response gets Cache-Control: private and a Vary with the key's headers, so that no shared cache
// serves it to anybody else. The exception is a request whose keys all begin with "ip:", and that has
// neither Authorization nor X-Api-Key.
//
// Wrap the whole http.ServeMux, so that its 404 and 405 have the headers too. Only what http.Server answers by itself
// has none: a request that it cannot read, and OPTIONS * unless DisableGeneralOptionsHandler is set. Paths that need no
// key, such as that of a health check, go around the middleware: see the example of [Config].
//
// If web pages call the API, put the middleware for CORS around this one: it must answer preflight requests, which have
// no key, and let pages read refusals. When a response has Access-Control-Allow-Origin, this middleware
// adds the rate limit headers to Access-Control-Expose-Headers.
//
// # Runs
//
// A tier also limits how many runs a key may have at the same time. [Config].Run says which requests are runs. Such a
// request needs a slot besides its units, and gets both or neither. The slot is freed when the handler returns or
// panics, or earlier by [Settle], with two exceptions:
//
//   - A goroutine that goes on after the handler keeps the slot by [TakeLease].
//   - After a response with 202 the slot stays taken for a worker in another process, to which the handler gave the id
//     of the lease ([LeaseFromContext]). If no worker attaches the lease, the slot comes free after [Config].RunTTL.
//     A handler that calls [SetCost] or [SetMeter] leaves no slot for such a worker.
//
// A handler or an inner middleware can also start a run itself, with the same client and the request's context. The
// first such run of the key that costs 1 doesn't count the request again.
//
// # Meters
//
// [Config].Meters says what a request takes of its key's meters, such as tokens. For each that the tier limits, responses
// have X-RateLimit-Limit-Tokens, X-RateLimit-Remaining-Tokens and X-RateLimit-Reset-Tokens, with the meter's name at the
// end. The handler of a run, or of a request that [Config].Reserve selects, says by [SetMeter] what it really used.
//
// With [Config].Charge, failed requests get their meters back. With [Config].OnDenial, a meter locks a key out after a denial.
//
// In front of a model, [Config].Usage reserves an estimate of each request's tokens, and [SettleUsage] counts what the
// model's responses report.
//
// # In an outage
//
// If the limiter does not decide, the client's fail policy applies: under client.FailClosed, the default, the request gets
// 503, and under client.FailOpen it passes. To limit how many pass for each key, create the client with
// client.WithAllowance; further requests get 503. A request whose own deadline has passed always gets 503, and a key that
// is known to be over its limit keeps getting 429. If the client leaves before the decision, the status is 499.
//
// # Other gateways
//
// A gateway that has no http.Handler can use the parts: [EnsureRequestID], [Denial], [Failure] and [Unavailable].
package httplimit
