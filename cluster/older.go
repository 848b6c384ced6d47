package cluster

import "github.com/overten/sluice/cluster/peer"

// MembersLacking returns the members that don't know all these fields of a policy, sorted by name.
func (n *Node) MembersLacking(fields []string) []peer.OlderMember {
	return n.transport.MembersLacking(fields)
}
