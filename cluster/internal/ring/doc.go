// Package ring assigns partitions (groups of keys) to nodes by consistent hashing.
//
// A View has the result for one set of members: for every partition its owner, and its successor,
// which is the member that would own the partition if the owner were gone. Nodes that know the same
// members compute the same view without exchanging messages. A view says which member should hold
// a partition. Package ownership settles which member does hold it, and while members join or
// leave, that can be another one.
//
// The method is consistent hashing with bounded loads. Every member has many points on a circle of
// hashes (its virtual nodes). A partition belongs to the first member after the partition's own
// hash that has room. A member that joins therefore takes partitions from all others, and almost
// all other partitions keep their owner. No member owns more than a fixed multiple of the average (the
// constant load).
//
//	members:    a        b        c
//	circle:  ──a──b──a──c──b──c──a──b──c──
//	                   ↑ partition 7: owner c; without c it is b's, so b is its successor
//
// To find the successors of an owner's partitions, this package removes the owner from the circle
// and assigns the partitions again. The owner's neighbour on the circle would be wrong if it has no
// room, and GetClosestN of package consistent orders members by other hashes. The successor keeps
// the partition's copy, so a wrong successor would mean that the next owner has no copy.
//
// Members that drain or are set aside are in the view, but are neither owner nor successor of any
// partition.
//
// # Zones
//
// Zones are in effect while every member has one, and there are at least two.
// Zones never change an owner. The owner's whole
// zone is removed to find the successors, so each copy is in another zone than its owner, and already
// on the next owner if that zone fails. If only the owner fails, the successor takes over and may then
// hand the partition to the new owner. If all members outside one zone drain, the successors are those
// of a cluster without zones.
//
// # Code tour
//
//  1. limiter/identity.go hashes a key to one of 1,021 partitions.
//  2. table.go computes the owner and the successor of each partition.
//  3. view.go is the result that a node uses.
package ring
