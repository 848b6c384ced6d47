// Package httpauth serves a node's HTTP port: /v1/auth for proxies such as nginx, and the JSON API.
//
//   - GET or POST /v1/auth decides a request by its headers, for gateways with forward authentication. Status 200 lets the request
//     pass. Any other answer is meant for the gateway's client, and follows the API contract.
//   - /v1/idempotent-auth is /v1/auth in every respect, but also reads [IdempotencyKeyHeader].
//   - DELETE /v1/leases/{id} ends a run that /v1/auth?lease=1 admitted.
//   - POST /v1/check, /v1/check/batch, /v1/check/all, /v1/acquire, /v1/acquire/all, /v1/renew and /v1/release are the gRPC methods in JSON. A denial is a result:
//     status 200 with "allowed": false.
//   - GET /readyz, /healthcheck and /livez are health checks of the node, for gateways.
//   - GET /v1/openapi.yaml describes the API.
//
// If the port has tokens, every request but a health check needs one in [TokenHeader].
//
// A client can set any header that its gateway passes on. So a tier and a cost of 0 are accepted only
// on a port with tokens, whose gateways must set or remove these headers themselves.
package httpauth
