package ring

import (
	"encoding/binary"
	"math"

	"github.com/dchest/siphash"
)

// version must be raised when the computation of owners changes in a way that the other numbers in Fingerprint do not
// show: another hash, other keys of the hash, or another algorithm in package consistent.
const version = 1

// Fingerprint returns a hash of the ring's configuration, never 0. Nodes with different fingerprints would compute
// different owners, so they must not form a cluster.
func Fingerprint(partitions int) uint64 {
	b := binary.BigEndian.AppendUint64(nil, version)
	b = binary.BigEndian.AppendUint64(b, uint64(partitions))
	b = binary.BigEndian.AppendUint64(b, virtualNodes)
	b = binary.BigEndian.AppendUint64(b, math.Float64bits(load))
	return fingerprint(b)
}

// viewID returns the ID of the view of members with table t. It hashes the configuration and the members, from which
// a computed table follows. The owners and successors of a table that was given to Of are hashed too.
func viewID(members []Member, t *table) uint64 {
	b := binary.BigEndian.AppendUint64(nil, Fingerprint(len(t.owners)))
	b = binary.AppendUvarint(b, uint64(len(members)))
	for _, m := range members {
		b = appendName(b, m.Name)
		b = binary.BigEndian.AppendUint64(b, m.Boot)
		switch {
		case m.Draining:
			b = append(b, 1)
		case m.Aside:
			b = append(b, 2)
		default:
			b = append(b, 0)
		}
		if m.Zone != "" { // 0.6.0 must compute the same ID, also without zones
			b = appendName(b, m.Zone)
		}
	}
	if t.given {
		for p := range t.owners {
			b = binary.AppendVarint(b, int64(t.owners[p]))
			b = binary.AppendVarint(b, int64(t.successors[p]))
		}
	}
	return fingerprint(b)
}

// appendName appends the name's length and the name to b, so that two different lists of names never give the same
// bytes.
func appendName(b []byte, name string) []byte {
	b = binary.AppendUvarint(b, uint64(len(name)))
	return append(b, name...)
}

func fingerprint(b []byte) uint64 {
	return max(hasher{}.Sum64(b), 1)
}

// hasher is the hash function of the ring. It has 64 bits, so that two points of the circle practically never
// collide. Its keys are public and never change: all nodes must compute the same hashes.
type hasher struct{}

// Sum64 implements consistent.Hasher.
func (hasher) Sum64(b []byte) uint64 {
	return siphash.Hash(0x736c756963652e72, 0x696e672e76310000, b)
}
