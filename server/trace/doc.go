// Package trace sends OpenTelemetry spans of calls to a collector. So the trace of a request also shows what each node
// did:
//
//	gateway's span
//	└─ Check, on the node that the gateway called
//	   └─ Forward, on the same node: the way to the holder and back
//	      └─ Decide, on the node that holds the key
//
// A node starts no traces. It makes spans only for a call whose W3C traceparent has the sampled flag. Spans have the
// tier, the decision and the cost, but never a key, an identity or a lease id.
//
// Only this package imports OpenTelemetry. Packages rpc and cluster declare the interfaces that they need, which are
// nil if the node does not trace. A goroutine sends the spans in batches. If the collector is slow or down the spans
// are dropped, and no decision waits.
package trace
