// Package gateway is sluice gateway, the reverse proxy that limits requests in front of an API.
//
// The API behind it, the upstream, checks neither limits nor keys. The gateway asks the nodes through
// the Go client. docs/sluice-gateway.md explains it to users.
//
// # Following a plain request
//
// A request arrives at [Gateway.ServeHTTP], and exchange.serve takes it through these steps:
//
//	exchange.go  the sequence of the steps, and how every request ends
//	request.go   finds the key, and gives the request an ID
//	match.go     finds the plan and the route, and lists the limits with package route
//	ask.go       asks the nodes, through package admit, which the Go middleware uses too
//	forward.go   sends the request to the upstream
//	receive.go   checks the upstream's response, and copies its body
//	settle.go    reports what the request used, before the client gets the end of the response
//	respond.go   writes the gateway's own errors, and limitheaders.go the headers about limits
//	summary.go   counts and logs the request
//
// On a first reading, skip the branches that test api, inspector or grpc. A plain request has none.
//
// # Routes to AI models
//
// These routes add two things to a request. apiform.go has the errors and headers of OpenAI and
// Anthropic. An inspector (inspector.go) reads the bodies, and modelroute.go implements it with package tokens.
//
// # Other files
//
//	settings         reload.go applies a new [config.Config], and rules.go has what is computed from it.
//	connections      serve.go, connection.go, unparsed.go
//	/readyz          readiness.go
//	callers          keyfrom.go, customerskey.go, caller.go, and lookup.go and fallback.go for key lookups
//	none in a plan   exclusion.go
//	unknown keys     visitor.go for public routes, wrongkey.go for 401
//	no policy file   nopolicy.go, and policycheck.go for a policy that differs from the nodes'
//	bodies           upload.go, and bodylimit.go for max_body
//	values in bodies body.go reads them for keys, items and by, and bodybuffer.go holds them
//	_method in forms form.go, revision.go
//	headers          response.go, cors.go, forwarded.go
//	respond          respondroute.go, usagereader.go, usagereport.go
//	templates        facts.go, and sample.go for sluice gateway check
//	gRPC APIs        grpc.go
//	upstream's key   upstreamkey.go, echoedkey.go, account.go
//	errors           rejection.go, errorbody.go, upstreamerror.go, and ceiling.go for the timeout
//	access log       accesslog.go, denial.go
//	sluice status    report.go
//
// # Invariants
//
// A request that the limiter allows costs one unit, even if the gateway or the upstream then rejects
// it. Only a request with a lease gets everything back, if it can't have reached the upstream. So while
// the upstream fails, every request gets a lease. A form upload gets one too if a later _method
// field could change its route: see revision.go.
//
// Every response has X-Request-Id. It has the X-RateLimit headers if the request was checked against a limit,
// unless a shared cache may store it, templates replace them or the upstream's own limiter decides. The
// gateway's own errors have the contract's body or a template's, or a gRPC status.
// [config.Config.ErrorsOn] says which of the upstream's errors are replaced with such a body.
//
// A run holds a lease while it is served. The upstream gets the lease's id in [LeaseHeader], and
// clients never see it. If the upstream responds with 202 and no cost, the lease stays for the worker
// that has the id. Otherwise the gateway releases it when the response ends or breaks off.
//
// A request is settled exactly once, at the first of these events: its inspector knows the final
// usage, the response's body ends, or exchange.end runs. If a request has a lease only for the setting
// charge, it is settled as soon as the upstream sends a free status or opens a WebSocket. A timeout, a
// client that leaves and an eviction from memory only interrupt the request, from another goroutine.
// The request's own goroutine then settles it.
package gateway
