// Package triage chooses which new HTTP connections an overloaded node serves first.
//
// An HTTP/1 client reconnects after every timeout, so a flood can open connections faster than a node
// can serve them. In the kernel's queue, each of them would wait until its client had given up, and so
// would health checks, releases and quiet gateways. An overloaded node therefore moves new connections
// into a lobby:
//
//   - A connection whose client has given up on a check or an acquisition is closed.
//   - A connection with any other request, such as a health check or a release, leaves first.
//   - For the rest, the clients' hosts take turns. Each host gets its newest connection served, because
//     that has the most time left.
//
// Connections in the lobby are plain file descriptors, because most of them will only be closed, and
// setting up a net.Conn would double the cost of that. Only Linux has a lobby.
package triage

// A Node tells a listener what it needs to know about the node. Its methods are called from Accept.
type Node interface {
	IsOverloaded() bool
	// Yield lets the node's other work run.
	Yield()
}

// NeedsAdmission reports whether an HTTP/1 request that begins with these bytes is a check or an
// acquisition.
func NeedsAdmission(start []byte) bool {
	for _, prefix := range [...]string{
		"GET /v1/auth", "HEAD /v1/auth", "POST /v1/auth", "POST /v1/check", "POST /v1/acquire",
		"GET /v1/idempotent-auth", "HEAD /v1/idempotent-auth", "POST /v1/idempotent-auth",
	} {
		if len(start) >= len(prefix) && string(start[:len(prefix)]) == prefix {
			return true
		}
	}
	return false
}
