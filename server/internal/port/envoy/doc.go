// Package envoy serves Envoy's ext_authz and rate limit services on a node's gRPC port. Each
// translates a request into items of package decide, and the results into its answer.
//
//   - envoy.service.ratelimit.v3 (ratelimit.go): a descriptor with an entry api_key is a check of that key, and an entry tier names its tier.
//     If a [Ruleset] has the request's domain, its rules decide instead (byrules.go). Without rules, each descriptor is checked and
//     counted separately. A hits_addend of 0 counts nothing, and a negative one or a limit override fails the call.
//   - envoy.service.auth.v3, or ext_authz (authz.go): the key is in the request's header Authorization: Bearer or X-Api-Key. The tier, the
//     cost and whether the request is a run come from context extensions, which only Envoy's configuration can set.
//
// The messages are those of proto/sluice/envoy/v1, which has only the fields that count. To read or write another field, add it there.
//
// If no decision is possible the call fails, so that the failure mode in Envoy's configuration applies.
package envoy
