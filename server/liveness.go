package server

// isWorthWaiting reports whether this node can expect to get a slow call decided, and counted once, if
// the caller retries it with a longer timeout. Unlike the health checks, it stays true on a node that
// only forwards calls, because a caller may have no other. The node must have a cluster.
func (n *Node) isWorthWaiting() bool {
	c := n.cluster
	return n.currentPhase() != joining && c.Refusing() == "" && !c.IsCutOff()
}
