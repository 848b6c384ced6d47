// Package gateway is a reverse proxy that enforces the API contract. It stands between the API's clients and an
// upstream that checks neither limits nor keys.
//
// exchange.serve has the steps of a request:
//
//	classify   finds the caller and the route, reads a prompt, and sees whether it must be rejected
//	admit      asks the nodes through package admit, which package httplimit uses too
//	forward    calls the upstream with httputil.ReverseProxy: rewrite, receive, fail
//	settle     reports what the request used, before the client gets the end of the response
//
// A route that shows usage is answered after classify: see usageroute.go. Each request ends with a line
// in the access log, if there is one.
//
// A request that the limiter allows costs one unit, also if the gateway or the upstream then refuses it. Every
// response has the X-RateLimit headers and X-Request-Id, and every error has the contract's body. The gateway
// replaces an error of the upstream that has another body.
//
// A run holds a lease while it is served. The upstream gets the lease's id in [LeaseHeader]; clients never see it.
// If the upstream answers 202 without a cost, the lease stays for the worker that has the id. Otherwise the gateway
// releases it when the response ends, also if the response breaks off.
//
// [Config] has the settings, [ConfigFile] reads them from a file, and docs/sluice-gateway.md explains them.
package gateway
