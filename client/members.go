package client

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dchest/siphash"

	"github.com/overten/sluice/client/internal/routes"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A topology is the nodes that may be asked, and which of them holds which key. It never changes; a new one replaces
// it. It is a hint only: every node answers for every key.
type topology struct {
	nodes   []*node // the members that the client can call, then those that only the target names
	members int     // how many of nodes are members; until the members are known, all
	holders []*node // of each partition; nil: not known. Empty: partitions are not known
	k0, k1  uint64  // the key of the hash that assigns keys to partitions

	routes *routes.Table // overrides the hash; all topologies of a client share it
}

// partition returns the number of the key's partition, or anywhere if partitions are not known.
func (t *topology) partition(key countedKey) int {
	if len(t.holders) == 0 {
		return anywhere
	}
	hash := t.hash(key)
	if partition, ok := t.routes.Get(hash); ok {
		return partition
	}
	return int(hash % uint64(len(t.holders)))
}

func (t *topology) hash(key countedKey) uint64 {
	k0, k1 := t.k0, t.k1
	if key.isOrganization { // as in limiter.Hasher.Organization
		k0, k1 = k1, k0
	}
	return siphash.Hash(k0, k1, []byte(key.name))
}

// noteRoute learns the partition that a node has named for a key. It is nil unless the node had to
// forward the request.
func (c *Client) noteRoute(key countedKey, partition *uint32) {
	if partition == nil {
		return
	}
	if t := c.topology.Load(); len(t.holders) > 0 && t.partition(key) != int(*partition) {
		t.routes.Put(t.hash(key), *partition)
	}
}

// holder returns the node that decides for a partition, or nil if that is not known, as for anywhere. The node may be
// disconnected or draining.
func (t *topology) holder(partition int) *node {
	if partition < 0 || partition >= len(t.holders) {
		return nil
	}
	return t.holders[partition]
}

// pick returns the node that p should ask now, or nil if there is none. It passes over nodes that have failed for p or that p
// waits for. The best is the holder of p's key, then any member that is usable and not avoided, then the node
// that pickByRank returns. The caller must ask the node: if it was avoided, other calls rely on this one to find out whether it
// answers again. A call that waits for a slow cluster prefers the nodes that have answered its ping.
func (t *topology) pick(p *pendingCall, now time.Time) *node {
	if p.limit.isWaiting() && len(p.waitingFor) == 0 {
		if n := t.pickConfirmed(p); n != nil {
			return n
		}
	}
	if h := t.holder(p.partition); h != nil && h.isUsable() && !p.excludes(h) && h.admit(now) {
		return h
	}
	start := rand.IntN(len(t.nodes))
	for i := range t.members {
		if n := t.nodes[(start+i)%t.members]; n.isUsable() && !p.excludes(n) && n.admit(now) {
			return n
		}
	}
	return t.pickByRank(p, start)
}

// pickByRank returns the node with the lowest node.rank that has not failed for p and that p does not wait for, or nil if
// there is none. It is the last resort: the caller must ask the node even if it is disconnected, draining or avoided. Of
// nodes with the same rank members come first, and of these the first from the index start in t.nodes on, which callers
// choose at random. start must not be negative. While p waits for an answer only members count. A node that is set aside
// counts only if no member is healthy.
func (t *topology) pickByRank(p *pendingCall, start int) *node {
	var best *node
	bestRank := 0
	// A first try must find a node, even if the nodes' states change meanwhile.
	skipSetAside := len(p.waitingFor)+len(p.failed) > 0 && t.hasHealthyMember()
	for i := range t.nodes {
		place := (start + i) % len(t.nodes)
		n := t.nodes[place]
		if n.setAside.Load() && skipSetAside {
			continue
		}
		rank := 2 * n.rank()
		if place >= t.members {
			if len(p.waitingFor) > 0 {
				continue // its address may lead to the member that is being waited for
			}
			rank++
		}
		if !p.excludes(n) && (best == nil || rank < bestRank) {
			best, bestRank = n, rank
		}
	}
	return best
}

func (t *topology) hasHealthyMember() bool {
	return slices.ContainsFunc(t.nodes[:t.members], (*node).isHealthy)
}

// streamsPerNode returns how many streams the checks for one node share.
func (t *topology) streamsPerNode() uint32 {
	if t.members > 1 {
		return 1
	}
	return maxStreams
}

// hasAlternative reports whether p could ask another member than n that may well answer: see node.isPromising.
func (t *topology) hasAlternative(p *pendingCall, n *node) bool {
	return slices.ContainsFunc(t.nodes[:t.members], func(o *node) bool { return o != n && o.isPromising() && !p.excludes(o) })
}

// hasUsable reports whether p could ask another member than n that is usable, though it may be avoided.
func (t *topology) hasUsable(p *pendingCall, n *node) bool {
	return slices.ContainsFunc(t.nodes[:t.members], func(o *node) bool { return o != n && o.isUsable() && !p.excludes(o) })
}

// readTopology checks res, and returns the two halves of its routing key.
// The error names the field of res that is wrong. Without an error each node has an address, and each holder is 0
// or the number of a node, counted from 1.
func readTopology(res *sluicev1.WatchResponse) (k0, k1 uint64, err error) {
	if len(res.GetNodes()) == 0 {
		return 0, 0, errors.New("nodes: is empty")
	}
	for i, n := range res.GetNodes() {
		if n.GetAddress() == "" {
			return 0, 0, fmt.Errorf("nodes[%d].address: is empty", i)
		}
	}
	for i, p := range res.GetHolders() {
		if int64(p) > int64(len(res.GetNodes())) {
			return 0, 0, fmt.Errorf("holders[%d]: is %d of %d nodes", i, p, len(res.GetNodes()))
		}
	}
	key := res.GetRoutingKey()
	if len(key) != 16 {
		return 0, 0, fmt.Errorf("routing_key: has %d bytes, must have 16", len(key))
	}
	return binary.LittleEndian.Uint64(key), binary.LittleEndian.Uint64(key[8:]), nil
}
