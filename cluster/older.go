package cluster

import "github.com/overten/sluice/cluster/peer"

// MembersLacking returns the members that don't know all these fields of a policy, sorted by name.
func (n *Node) MembersLacking(fields []string) []peer.OlderMember {
	return n.transport.MembersLacking(fields)
}

// WithoutCalendarWindows returns no names.
//
// Deprecated: every release that can be a member supports calendar windows.
func (n *Node) WithoutCalendarWindows() []string { return nil }
