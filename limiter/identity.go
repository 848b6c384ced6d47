package limiter

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"unsafe"

	"github.com/dchest/siphash"
)

// MaxKeyLen is the length of the longest API key, in bytes. The shortest has one.
const MaxKeyLen = 256

// An Identity is the keyed 128-bit hash by which the engine knows an API key. Without the cluster's secret
// nobody can tell which key it stands for, or find keys that collide.
type Identity struct{ hi, lo uint64 }

// String returns the identity as 32 hex digits.
func (id Identity) String() string { return fmt.Sprintf("%016x%016x", id.hi, id.lo) }

// A PartitionID numbers a partition, from 0.
type PartitionID uint16

// A Key is an API key as the engine knows it: its partition, and its identity within that. A Hasher makes it.
type Key struct {
	Partition PartitionID
	ID        Identity
}

// Secrets are the keys derived from a cluster's secret: one for identities, one for partitions, one for the identities of
// rules, and one for the seals of lease ids. None of them reveals another.
type Secrets struct {
	identity, routing, rules [2]uint64
	seal                     [32]byte
}

// MinSecretLen is the least length of a cluster's secret, in bytes.
const MinSecretLen = 16

// NewSecrets derives the keys from a cluster's secret with HKDF-SHA256 (RFC 5869), each with a label of its
// own. The same secret always gives the same keys. It returns an error if the secret is shorter than
// MinSecretLen.
func NewSecrets(secret []byte) (Secrets, error) {
	var s Secrets
	if len(secret) < MinSecretLen {
		return s, fmt.Errorf("secret has %d bytes, must have at least %d", len(secret), MinSecretLen)
	}
	identity, err1 := hkdf.Key(sha256.New, secret, nil, "sluice identity v1", 16)
	routing, err2 := hkdf.Key(sha256.New, secret, nil, "sluice routing v1", 16)
	seal, err3 := hkdf.Key(sha256.New, secret, nil, "sluice lease seal v1", len(s.seal))
	rules, err4 := hkdf.Key(sha256.New, secret, nil, "sluice rules v1", 16)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return s, err
	}
	s.identity = sipKey(identity)
	s.routing = sipKey(routing)
	s.rules = sipKey(rules)
	copy(s.seal[:], seal)
	return s, nil
}

// Fingerprint returns a number that two nodes compare to find out whether they have the same secrets. It
// reveals nothing about them.
func (s Secrets) Fingerprint() uint64 {
	h := hmac.New(sha256.New, s.seal[:])
	h.Write([]byte("sluice fingerprint v1"))
	for _, k := range [...][2]uint64{s.identity, s.routing} {
		h.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, k[0]), k[1]))
	}
	return binary.BigEndian.Uint64(h.Sum(nil))
}

// sipKey reads a SipHash key from 16 bytes.
func sipKey(b []byte) [2]uint64 {
	return [2]uint64{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
}

// A Hasher turns API keys into Keys and run ids into RunHashes. It is immutable and may be shared.
type Hasher struct {
	identity, routing, rules [2]uint64
	partitions               uint64
}

// NewHasher returns the Hasher for a table of n partitions, 1 to MaxPartitions. All nodes of a cluster must agree on
// n, or they look for a key in different partitions.
func NewHasher(s Secrets, n int) Hasher {
	return Hasher{identity: s.identity, routing: s.routing, rules: s.rules, partitions: uint64(n)}
}

// Key returns the Key of an API key. It does not check the length: the caller makes sure that key has 1 to MaxKeyLen
// bytes. It keeps no reference to key.
//
// Partition and identity come from two hashes with different keys: a client may learn how to find the partition
// (RoutingKey) without learning how identities are made.
func (h *Hasher) Key(key string) Key {
	b := unsafe.Slice(unsafe.StringData(key), len(key))
	hi, lo := siphash.Hash128(h.identity[0], h.identity[1], b)
	return Key{
		Partition: PartitionID(siphash.Hash(h.routing[0], h.routing[1], b) % h.partitions),
		ID:        Identity{hi, lo},
	}
}

// Organization returns the Key under which the requests of an organization's keys are counted. name has 1 to MaxKeyLen
// bytes. No API key has the same identity, so no client can reach it by a made-up key.
func (h *Hasher) Organization(name string) Key {
	apart := Hasher{ // the halves of both secrets are swapped
		identity: [2]uint64{h.identity[1], h.identity[0]}, routing: [2]uint64{h.routing[1], h.routing[0]}, partitions: h.partitions,
	}
	return apart.Key(name)
}

// Rule returns the Key under which requests are counted that fall under a rule. name says which rule, and which values of the
// requests have a count of their own; it may have any length. No API key has the same identity, so no client can reach it by a
// made-up key.
func (h *Hasher) Rule(name []byte) Key {
	hi, lo := siphash.Hash128(h.rules[0], h.rules[1], name)
	return Key{Partition: PartitionID(siphash.Hash(h.rules[1], h.rules[0], name) % h.partitions), ID: Identity{hi, lo}}
}

// A RunHash is the keyed 128-bit hash of a run_id.
type RunHash struct{ hi, lo uint64 }

// Run returns the hash of a run_id. It keeps no reference to runID. Runs are looked up within their key, so
// the same run_id of two keys is two runs.
func (h *Hasher) Run(runID string) RunHash {
	hi, lo := siphash.Hash128(h.identity[0], h.identity[1], unsafe.Slice(unsafe.StringData(runID), len(runID)))
	return RunHash{hi, lo}
}

// RunOf is Run for a run that is counted under another key than its own, such as its organization.
// The same run_id gives another hash for each key.
func (h *Hasher) RunOf(key Key, runID string) RunHash {
	run := h.Run(runID)
	return RunHash{run.hi ^ key.ID.hi, run.lo ^ key.ID.lo}
}

// Words returns the identity as two numbers, to send it to another node, where IdentityOf restores it. Only
// nodes call it.
func (id Identity) Words() (hi, lo uint64) { return id.hi, id.lo }

// IdentityOf returns the identity whose Words are hi and lo. Only nodes call it.
func IdentityOf(hi, lo uint64) Identity { return Identity{hi, lo} }

// Words returns the hash as two numbers, to send it to another node, where RunHashOf restores it. Only nodes
// call it.
func (h RunHash) Words() (hi, lo uint64) { return h.hi, h.lo }

// RunHashOf returns the hash whose Words are hi and lo. Only nodes call it.
func RunHashOf(hi, lo uint64) RunHash { return RunHash{hi, lo} }

// RoutingKeyLen is the length of the key that partitions are found by, in bytes.
const RoutingKeyLen = 16

// RoutingKey returns the RoutingKeyLen bytes with which a client finds the partition of an API key by itself:
// two little-endian halves of a SipHash-2-4 key. The partition is the hash of the API key modulo the number
// of partitions. The result is the caller's, and reveals neither identities nor the seals of lease ids. Only
// nodes call it.
func (h *Hasher) RoutingKey() []byte {
	b := make([]byte, 0, RoutingKeyLen)
	b = binary.LittleEndian.AppendUint64(b, h.routing[0])
	return binary.LittleEndian.AppendUint64(b, h.routing[1])
}
