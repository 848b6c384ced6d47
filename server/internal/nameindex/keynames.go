// Package nameindex maps the keys and organizations that a policy lists to and from the hashed
// identities under which nodes count them.
//
// A policy has the SHA-256 of a key, and the table of keys has its keyed hash. Neither can be computed from the other, so
// only a call, which has the key itself, shows that the two belong together. A node notes that at the first call of each
// listed key. Without these notes an operator could not get from a customer's name to its counts, nor back.
//
// For looked-up keys the node's cache of lookups has that link, and [FindLookedUp] searches it.
package nameindex

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// Seen has the listed keys for which this node had a call since it started: no more than the policy lists. The zero Seen
// is empty. It is safe for concurrent use.
type Seen struct {
	mu   sync.RWMutex // guards keys
	keys map[limiter.Identity]listing
}

type listing struct {
	sha256    [sha256.Size]byte
	partition limiter.PartitionID
}

// Find returns the seen keys whose SHA-256 or identity in hex begins with q.Prefix, at most peer.MaxFound and in any order, and
// then those of q.Keys that were seen. An empty prefix matches none. A key that matches both ways is there twice. q.Prefix must
// be in lower case. It locks s.mu for reading.
func (s *Seen) Find(q peer.Query) (found []peer.FoundKey) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	add := func(id limiter.Identity, l listing) {
		found = append(found, peer.FoundKey{Key: limiter.Key{Partition: l.partition, ID: id}, SHA256: l.sha256})
	}
	if q.Prefix != "" {
		for id, l := range s.keys {
			if len(found) < peer.MaxFound && (HasPrefix(l.sha256, q.Prefix) || identityHasPrefix(id, q.Prefix)) {
				add(id, l)
			}
		}
	}
	for _, k := range q.Keys {
		if l, ok := s.keys[k.ID]; ok {
			add(k.ID, l)
		}
	}
	return found
}

// HasPrefix reports whether hash, in hex digits of lower case, begins with prefix.
func HasPrefix(hash [sha256.Size]byte, prefix string) bool {
	var digits [2 * sha256.Size]byte
	hex.Encode(digits[:], hash[:])
	return len(prefix) <= len(digits) && string(digits[:len(prefix)]) == prefix
}

// identityHasPrefix is HasPrefix for an identity. Unlike Identity.String it allocates nothing.
func identityHasPrefix(id limiter.Identity, prefix string) bool {
	const digits = 32
	var padded [sha256.Size]byte
	hi, lo := id.Words()
	binary.BigEndian.PutUint64(padded[:], hi)
	binary.BigEndian.PutUint64(padded[8:], lo)
	return len(prefix) <= digits && HasPrefix(padded, prefix)
}

// Names notes and names the keys of one policy. It is safe for concurrent use.
type Names struct {
	policy        *policy.Policy
	hasher        limiter.Hasher
	seen          *Seen
	noted         []atomic.Bool // by policy.Resolution.Index; spares all calls of a key but the first the lock of seen
	organizations map[limiter.Identity]*policy.Organization
}

// New returns the Names of p, which notes keys in seen. It removes the keys from seen that p does not list. seen must not be nil;
// New locks seen.mu.
func New(p *policy.Policy, hasher limiter.Hasher, seen *Seen) *Names {
	seen.mu.Lock()
	defer seen.mu.Unlock()
	if seen.keys == nil {
		seen.keys = make(map[limiter.Identity]listing)
	}
	maps.DeleteFunc(seen.keys, func(_ limiter.Identity, l listing) bool { return !p.Listed(l.sha256).Known })
	return &Names{policy: p, hasher: hasher, seen: seen, noted: make([]atomic.Bool, p.Keys()), organizations: Organizations(p, hasher)}
}

// Note notes a call for key, of which the policy says r. It keeps no reference to key.
func (n *Names) Note(key string, r *policy.Resolution) {
	if r.Known && !n.noted[r.Index].Load() {
		n.add(key, r)
	}
}

func (n *Names) add(key string, r *policy.Resolution) {
	k := n.hasher.Key(key)
	n.seen.mu.Lock()
	defer n.seen.mu.Unlock()
	n.seen.keys[k.ID] = listing{r.SHA256, k.Partition}
	n.noted[r.Index].Store(true)
}

// Name returns the name of a key or an organization, or "" if it has none. An organization without one goes by the name under
// which the policy lists it. A key has a name only if this node has noted a call for it. It locks n.seen.mu for reading.
func (n *Names) Name(id limiter.Identity) string {
	if o := n.organizations[id]; o != nil {
		return cmp.Or(o.DisplayName, o.Name)
	}
	n.seen.mu.RLock()
	defer n.seen.mu.RUnlock()
	return n.policy.KeyName(n.seen.keys[id].sha256)
}

// Organization returns the name under which the policy lists the organization with this identity, or "".
func (n *Names) Organization(id limiter.Identity) string {
	if o := n.organizations[id]; o != nil {
		return o.Name
	}
	return ""
}

// Organizations returns the organizations of p by their identity.
func Organizations(p *policy.Policy, hasher limiter.Hasher) map[limiter.Identity]*policy.Organization {
	all := make(map[limiter.Identity]*policy.Organization, p.Organizations())
	for o := range p.AllOrganizations() {
		all[hasher.Organization(o.Name).ID] = o
	}
	return all
}
