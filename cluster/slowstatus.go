package cluster

// IsSetAside reports whether this node's view has set it aside. Sickness only says whether the node
// asks for that.
func (n *Node) IsSetAside() bool {
	view := n.topology.currentView()
	return view != nil && asideIn(view) == n.Name
}
