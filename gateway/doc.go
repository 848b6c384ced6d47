// Package gateway is a reverse proxy that enforces the API contract. It runs in front of an upstream
// that checks neither limits nor keys. docs/sluice-gateway.md explains it to users.
//
// # Following a plain request
//
// An exchange handles one request, in the four steps of exchange.serve:
//
//	classify  finds the caller and the route, and whether the request must be rejected anyway
//	admit     calls the nodes through package admit, which package httplimit uses too
//	forward   calls the upstream with httputil.ReverseProxy
//	settle    reports what the request used, before the client gets the end of the response
//
// Read these files in order:
//
//	gateway.go    New, and ServeHTTP, where a request arrives
//	exchange.go   the four steps, and how every request ends
//	caller.go     the caller's key and tier, and the reasons to reject it
//	limit.go      admit and settle
//	proxy.go      forward, which rewrites the request and the response
//	body.go       the request's and the response's body while they are copied
//	response.go   the headers that the client gets
//	outcome.go    the result for the metrics
//
// On a first reading, skip the branches that test x.api, x.inspector or x.grpc. A plain request has none.
//
// # Routes to AI models
//
// extension.go declares the two interfaces through which these routes change a request's handling.
// modelroute.go implements inspector, as an adapter for package tokens. apiform.go implements
// foreignAPI, with the errors and headers of OpenAI and Anthropic.
//
// # Other files
//
//	settings         reload.go applies a new [config.Config], and rules.go has what is computed from it.
//	connections      serve.go, connection.go, unparsed.go
//	/readyz          readiness.go
//	key_from         keyfrom.go
//	unknown keys     customer.go for what only customers get, visitor.go for public routes, wrongkey.go for 401
//	also, charge     also.go, charge.go. Package admit has on_denial.
//	routes           cors.go, and usageroute.go for a route that shows usage
//	tier's settings  anonymous.go for requests without a key, and bodylimit.go for max_body
//	gRPC APIs        grpc.go
//	key lookups      lookup.go, fallback.go, report.go
//	upstream's key   upstreamkey.go, account.go
//	errors           refusal.go, upstreamerror.go, and ceiling.go for the timeout
//	access log       accesslog.go, denial.go
//
// # Packages
//
// Package config has the settings and the table of routes. Neither it nor the packages in the
// directory internal import this one:
//
//	upstream     the HTTP transport: connection reuse, retries and upstream_proxy
//	budget       limits the memory that clients can hold, by evicting its holders
//	tokens       token accounting: prompts, prices, reservations and usage
//	decompress   undoes a Content-Encoding within a size limit
//	pathmatch    finds the patterns that an upstream may take a path for, in any spelling
//	apikey       removes API keys and other secrets from texts
//
// # Invariants
//
// A request that the limiter allows costs one unit, even if the gateway or the upstream then rejects
// it. Only a request with a lease gets everything back, if it can't have reached the upstream. So while
// the upstream fails, every request gets a lease.
//
// Every response has X-Request-Id, and the X-RateLimit headers if a limit is known and no shared cache may
// store it. Every error has the contract's body, or a gRPC status. The gateway replaces an upstream's error
// that has another body.
//
// A run holds a lease while it is served. The upstream gets the lease's id in [LeaseHeader], and
// clients never see it. If the upstream responds with 202 and no cost, the lease stays for the worker
// that has the id. Otherwise the gateway releases it when the response ends or breaks off.
//
// A request is settled exactly once, at the first of these events: its inspector knows the final
// usage, the response's body ends, or exchange.end runs. A lease that only charge needs is settled as
// soon as the status is known. A timeout, a client that leaves and an
// eviction from memory only interrupt the request, from another goroutine. The request's own goroutine
// then settles it.
package gateway
