package limiter

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"hash"
	"sync"

	"github.com/dchest/siphash"
)

// A LeaseRef names a lease. It has all that is needed to find the lease's partition and the lease, without
// the API key.
type LeaseRef struct {
	Key   Key
	Tier  uint64 // keyed hash of the tier's name
	Run   RunHash
	Nonce uint64
	// NoSlot says that it is a reservation: see Acquisition.NoSlot.
	NoSlot bool
}

// run returns the hash by which the lease is kept.
func (r *LeaseRef) run() RunHash { return leaseHash(r.Run, r.NoSlot) }

// A Sealer turns LeaseRefs into lease ids and back. Only who has the cluster's secret can make an id. It is
// safe for concurrent use.
type Sealer struct {
	macs       *sync.Pool // of *macState
	tier       [2]uint64
	partitions int
}

// NewSealer returns the Sealer for a table of n partitions. Pairs need n to be at most 32,768.
func NewSealer(s Secrets, n int) *Sealer {
	newMAC := func() any { return &macState{Hash: hmac.New(sha256.New, s.seal[:])} }
	return &Sealer{macs: &sync.Pool{New: newMAC}, tier: s.identity, partitions: n}
}

// A macState is an HMAC for reuse: creating one takes three times as long as sealing an id.
type macState struct {
	hash.Hash
	room [maxIDBytes]byte // whatever is passed to a hash.Hash escapes to the heap
}

// secondIsReservation is added to the partition of a pair's second lease if only that one is a
// reservation. A node that doesn't know the flag finds no such partition, and handles only the first lease.
const secondIsReservation = 1 << 15

// The first byte of a lease id.
const (
	leaseVersion       = 1
	reservationVersion = 2
	pairFlag           = 0x80 // added to one of these: see [Sealer.Pair]
	roleShift          = 5    // a LeaseRole is added in the next two bits
	versionMask        = 1<<roleShift - 1
)

// A LeaseRole tells apart the IDs of one lease that stands for several runs of a call. Each of them
// renews the lease, but they don't all end it. Otherwise whoever released first would decide its cost.
type LeaseRole uint8

// The roles of a lease ID.
const (
	Owner     LeaseRole = iota // any release ends the lease
	Twin                       // only a release with a cost or meters does
	Bystander                  // no release does
	// Member is Owner for a pair whose second lease has the run hash that [Hasher.RunOf] gives for the
	// key of the first.
	Member
)

const (
	leaseBody = 1 + 2 + 16 + 8 + 16 + 8 // version, partition, identity, tier, run, nonce
	sealLen   = 16
	// LeaseIDLen is the length of a lease id, in characters of base64url.
	LeaseIDLen = ((leaseBody+sealLen)*8 + 5) / 6

	secondBody = 2 + 16 + 8 // partition, identity and nonce of the second lease of a pair
	maxIDBytes = leaseBody + secondBody + sealLen
	pairIDLen  = (maxIDBytes*8 + 5) / 6
)

var leaseEncoding = base64.RawURLEncoding.Strict()

// Tier returns the keyed hash of a tier's name, for LeaseRef.Tier.
func (s *Sealer) Tier(name string) uint64 {
	return siphash.Hash(s.tier[0], s.tier[1], []byte(name))
}

// Seal returns the lease id of ref, with LeaseIDLen characters of base64url: its fields, and the first 128
// bits of an HMAC-SHA256 over them.
func (s *Sealer) Seal(ref LeaseRef) string {
	b := make([]byte, 0, leaseBody+sealLen)
	version := byte(leaseVersion)
	if ref.NoSlot {
		version = reservationVersion
	}
	b = append(b, version)
	b = binary.BigEndian.AppendUint16(b, uint16(ref.Key.Partition))
	b = binary.BigEndian.AppendUint64(b, ref.Key.ID.hi)
	b = binary.BigEndian.AppendUint64(b, ref.Key.ID.lo)
	b = binary.BigEndian.AppendUint64(b, ref.Tier)
	b = binary.BigEndian.AppendUint64(b, ref.Run.hi)
	b = binary.BigEndian.AppendUint64(b, ref.Run.lo)
	b = binary.BigEndian.AppendUint64(b, ref.Nonce)
	return s.encode(b)
}

// encode returns the id with this body.
func (s *Sealer) encode(body []byte) string {
	seal := s.mac(body)
	var id [pairIDLen]byte
	return string(leaseEncoding.AppendEncode(id[:0], append(body, seal[:]...)))
}

// Pair returns one id for two leases of the same run, such as those of a key and of its organization.
// It has a few more characters than LeaseIDLen, but no more than 128. Open returns the first lease,
// and OpenSecond the other. The second must have the run hash of the first, or that of a [Member].
// If one of the ids is not from Seal, Pair returns first.
func (s *Sealer) Pair(first, second string) string {
	a, b := s.unseal(new(idBytes), first), s.unseal(new(idBytes), second)
	if len(a) != leaseBody || len(b) != leaseBody {
		return first
	}
	a[0] |= pairFlag
	if !bytes.Equal(a[27:43], b[27:43]) {
		a[0] |= byte(Member) << roleShift
	}
	if a[0]&versionMask == leaseVersion && b[0]&versionMask == reservationVersion {
		b[1] |= secondIsReservation >> 8
	}
	a = append(append(a, b[1:19]...), b[43:]...)
	return s.encode(a)
}

// Share returns another ID for the lease of id, with the given role. It returns "" if id is not from Seal.
func (s *Sealer) Share(id string, role LeaseRole) string {
	b := s.unseal(new(idBytes), id)
	if len(b) != leaseBody {
		return ""
	}
	b[0] = b[0]&versionMask | byte(role)<<roleShift
	return s.encode(b)
}

// RoleOf returns the role of an ID that Open has accepted.
func RoleOf(id string) LeaseRole {
	var first [3]byte
	_, _ = leaseEncoding.Decode(first[:], []byte(id[:4]))
	return LeaseRole(first[0] &^ pairFlag >> roleShift)
}

// OpenSecond returns the second lease of an id from Pair, without its Tier. ok is false for any other id.
func (s *Sealer) OpenSecond(id string) (ref LeaseRef, ok bool) {
	if len(id) != pairIDLen {
		return LeaseRef{}, false
	}
	b := s.unseal(new(idBytes), id)
	if b == nil {
		return LeaseRef{}, false
	}
	if RoleOf(id) == Member {
		subtle.XORBytes(b[27:43], b[27:43], b[3:19])
	}
	copy(b[1:19], b[leaseBody:])
	if b[1]&(secondIsReservation>>8) != 0 {
		b[0], b[1] = reservationVersion, b[1]&^(secondIsReservation>>8)
	}
	clear(b[19:27])
	copy(b[43:leaseBody], b[leaseBody+18:])
	return s.parse(b)
}

// Open returns the LeaseRef that a lease id names. ok is false if id was not sealed with this cluster's
// secret, or names a partition that there is not. It does not tell whether the lease is live.
func (s *Sealer) Open(id string) (ref LeaseRef, ok bool) {
	b := s.unseal(new(idBytes), id)
	if b == nil {
		return LeaseRef{}, false
	}
	return s.parse(b)
}

type idBytes [maxIDBytes]byte

// unseal decodes an id into room. It returns the bytes without the seal, or nil if the id is not one of this cluster.
func (s *Sealer) unseal(room *idBytes, id string) []byte {
	size, flag := leaseBody, byte(0)
	if len(id) == pairIDLen {
		size, flag = leaseBody+secondBody, pairFlag
	} else if len(id) != LeaseIDLen {
		return nil
	}
	b, err := leaseEncoding.AppendDecode(room[:0], []byte(id)) // which passes over line ends
	if err != nil || len(b) != size+sealLen || b[0]&pairFlag != flag {
		return nil
	}
	if version := b[0] & versionMask; version != leaseVersion && version != reservationVersion {
		return nil
	}
	if seal := s.mac(b[:size]); !hmac.Equal(seal[:], b[size:]) {
		return nil
	}
	return b[:size]
}

// parse returns the lease that the first leaseBody bytes of an id name.
func (s *Sealer) parse(b []byte) (ref LeaseRef, ok bool) {
	u64 := func(at int) uint64 { return binary.BigEndian.Uint64(b[at:]) }
	ref = LeaseRef{
		Key:   Key{PartitionID(binary.BigEndian.Uint16(b[1:])), Identity{u64(3), u64(11)}},
		Tier:  u64(19),
		Run:   RunHash{u64(27), u64(35)},
		Nonce: u64(43), NoSlot: b[0]&versionMask == reservationVersion,
	}
	return ref, int(ref.Key.Partition) < s.partitions
}

// mac returns the first bytes of the HMAC-SHA256 of body.
func (s *Sealer) mac(body []byte) [sealLen]byte {
	h := s.macs.Get().(*macState)
	defer s.macs.Put(h)
	h.Reset()
	h.Write(append(h.room[:0], body...))
	return [sealLen]byte(h.Sum(h.room[:0]))
}
