// Package server runs a node, the server that counts requests and decides whether they may pass. It
// connects the engine, the policy and the cluster to the ports for gateways, clients and operators.
//
// # Code tour
//
// This tour follows one check through a node. The code says holder for a partition's leader, and
// copy for its replica.
//
//  1. A port converts its request to an item, which describes one check of one key. gRPC checks
//     start in server/internal/port/rpc/check.go, which parses the protobuf by hand for speed. HTTP
//     requests start in server/internal/port/httpauth/auth.go or
//     server/internal/port/httpauth/json.go, and Envoy's in server/internal/port/envoy/authz.go or
//     server/internal/port/envoy/ratelimit.go. Each handler wraps its work in Begin and End, as
//     server/internal/port/rpc/request.go does for gRPC.
//  2. In server/internal/decide/decide.go, Each decides a list of items, and One a single item.
//     server/internal/decide/doc.go has the steps: admit the call, find the item's plan, decide it
//     on this node or defer it to the cluster, and record the result.
//  3. cluster/check.go, cluster/call.go and cluster/route.go route the call. Check makes the
//     decision when this node is the holder. Otherwise, Ask finds the holder.
//  4. cluster/peer/call.go, cluster/peer/forwarder.go and cluster/peer/answer.go forward calls to
//     another node, several in one message. The receiving node passes each call to
//     cluster/check.go.
//  5. limiter/partition.go and limiter/permit.go check that this node may currently make decisions
//     for the partition. The sliding window then decides, as the tour in limiter/doc.go shows.
//  6. limiter/recorder.go records the change, and cluster/replication.go sends it to the copy.
//  7. cluster/retry.go makes a call wait until there is a holder. cluster/copied.go makes a
//     response wait until the copies have the change.
//
// Some checks also go through these files:
//
//   - The Go client can repeat a recent denial without calling a node (client/denials.go). It also
//     combines checks for the same node into one message (client/stream.go). The end of
//     client/doc.go has a guide to the client's files.
//   - Batches arrive in server/internal/port/rpc/batch.go, and streams in
//     server/internal/port/rpc/stream.go.
//   - server/internal/decide/lease.go handles runs, which are requests or jobs that count against a
//     concurrency limit.
//   - server/internal/decide/customer.go handles looked-up keys and organizations. It fetches their
//     entries, and customer/account/entry.go combines those with the policy.
//   - server/internal/decide/together.go handles calls that check several keys together.
package server
