// Package cluster joins many nodes into one rate limiter, and routes each call to the node that
// counts its key. Each partition of the keys has one node that decides for it, its holder (leader).
// A Node decides a call by its own table if it holds the key's partition, and otherwise forwards
// the call to the holder.
//
//	gateways                            other nodes
//	    |                                    |
//	Node.Check ---- held here? yes -----> limiter.Table <-- changes, snapshots
//	Node.Ask            | no                 ^
//	              peer.Transport             | permits
//	              to the holder       ownership.Machine <-- heartbeats, votes, handoffs
//	                                         ^
//	                    gossip --> ring -----+ views
//
// Package ownership decides which node holds what, without a network or a clock. This package drives its Machine: with time, with
// the messages of other nodes, and with views of the cluster that gossip gives rise to. All of these pass Node.do, one at a time. A
// decision does not: it takes the lock of its partition only.
//
// A call that is not decided by its deadline fails. Its answer says whether it was certainly not decided, or whether that is not
// known. A call that was written to another node is never sent again.
//
// A Node does nothing for operators itself. Its [Reporter] describes it (status*.go), package operator sends queries to the
// members, and each member's responder handles its share (responder*.go).
package cluster
