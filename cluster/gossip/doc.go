// Package gossip maintains the list of a cluster's members, with hashicorp/memberlist.
//
// Each node probes another one every half second and spreads what it learns. All nodes learn of a new
// member within a second, and of a dead one within about two. A member is described by its Meta: its
// name, the addresses of its services, and what must agree between members. The list says nothing about
// who decides for a key. For a while it may list a dead member, or lack a living one.
//
// A user of the package can rely on this:
//
//   - Members always returns the complete, current list. Changes signals that the list may have changed, and
//     carries no data, so no change can be lost. A slow user does not delay gossip.
//   - Each name is one member. If a process restarts before the others know that the last one died, the
//     process with the higher boot number counts at once, also at another address.
//   - A split heals, however long it lasted: every few seconds a node tries to reach its seeds, whose names
//     it resolves again, and the last known addresses of missing members.
//   - A machine without the cluster secret can't add, change or remove a member: see packet.go and
//     handshake.go. Package upgrade describes the one exception.
//   - Two nodes whose protocol, ring configuration or secrets differ refuse each other, and both log the reason.
//     No node is a member for some nodes and not for others. Nodes with another label or other gossip keys
//     are refused too: their messages cannot even be read.
//
// After Leave a process cannot join again: the node must start a new one.
package gossip
