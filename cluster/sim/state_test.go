package sim

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// state is what a naiveStore knows of a partition.
type state struct {
	admitted      []countedUnit
	leases        []leaseState      // the latest of each run
	replaced      []leaseState      // earlier ones of the same runs
	exactness     limiter.Exactness // whether counts and leases may be missing,
	inexactSince  limiter.Instant   // and since when
	degradedSince limiter.Instant   // when the state began with nothing; 0: it did not
	isComparable  bool              // it was decoded from a snapshot, or together with one
}

// countedUnit is one admitted unit.
type countedUnit struct {
	uid uint64
	key uint8
	at  limiter.Instant
}

// leaseState is a lease, or what is left of a released one: a tombstone.
type leaseState struct {
	key        uint8
	run, nonce uint64
	end        limiter.Instant
	released   bool
}

// isReplacedBy reports whether another holder's record of the same run replaces l. A release replaces its
// lease, and of two leases the one that ends later stays. l may be nil, and is replaced then.
func (l *leaseState) isReplacedBy(other leaseState) bool {
	switch {
	case l == nil:
		return true
	case l.nonce == other.nonce:
		return !l.released && (other.released || other.end > l.end)
	case other.released:
		return false // the run was taken up again
	}
	return l.released || other.end > l.end
}

// leaseOf returns the lease of a run, which may have ended or been released, or nil. It is valid until the
// next change.
func (s *state) leaseOf(key uint8, run uint64) *leaseState {
	for i := range s.leases {
		if l := &s.leases[i]; l.key == key && l.run == run {
			return l
		}
	}
	return nil
}

// wasReplaced reports whether the run of the lease with a nonce has had another lease since.
func (s *state) wasReplaced(nonce uint64) bool {
	return slices.ContainsFunc(s.replaced, func(l leaseState) bool { return l.nonce == nonce })
}

// units returns how many units of a key are in the window.
func (s *state) units(key uint8, now limiter.Instant) (n int) {
	for _, u := range s.admitted {
		if u.key == key && u.at.Add(window) > now {
			n++
		}
	}
	return n
}

// liveLeases returns the nonces of a key's live leases.
func (s *state) liveLeases(key uint8, now limiter.Instant) (nonces []uint64) {
	for _, l := range s.leases {
		if l.key == key && !l.released && l.end > now {
			nonces = append(nonces, l.nonce)
		}
	}
	return nonces
}

// apply makes a change.
func (s *state) apply(ch change) {
	switch ch.kind {
	case unitAdmitted:
		s.admitted = append(s.admitted, countedUnit{ch.a, ch.key, ch.at})
	case leaseGranted, leaseReleased:
		l := leaseState{ch.key, ch.a, ch.b, ch.at, ch.kind == leaseReleased}
		if old := s.leaseOf(ch.key, ch.a); old != nil {
			if old.nonce != l.nonce {
				s.replaced = append(s.replaced, *old)
			}
			*old = l
		} else {
			s.leases = append(s.leases, l)
		}
	case leasesProlonged:
		for i := range s.leases {
			s.leases[i].end = s.leases[i].end.Add(time.Duration(ch.a))
		}
	case becameInexact:
		s.exactness, s.inexactSince = max(s.exactness, limiter.Exactness(ch.key)), max(s.inexactSince, ch.at)
		if limiter.Exactness(ch.key) == limiter.Degraded {
			s.degradedSince = max(s.degradedSince, ch.at)
		}
	}
}

// deleteExpired deletes units and leases that ended long ago. It keeps them for a while after their end, as
// leases may be prolonged.
func (s *state) deleteExpired(now limiter.Instant) {
	n := 0
	for _, u := range s.admitted {
		if u.at.Add(2*window) > now {
			s.admitted[n] = u
			n++
		}
	}
	s.admitted = s.admitted[:n]
	n = 0
	for _, l := range s.leases {
		if l.end.Add(time.Minute) > now {
			s.leases[n] = l
			n++
		}
	}
	s.leases = s.leases[:n]
}

// encode appends the state to b, as changes that make it. Of the units it leaves out those from before or at
// since.
func (s *state) encode(b []byte, since limiter.Instant) []byte {
	if s.degradedSince != 0 {
		b = change{kind: becameInexact, key: uint8(limiter.Degraded), at: s.degradedSince}.encode(b)
	}
	if s.exactness != 0 {
		b = change{kind: becameInexact, key: uint8(limiter.Recovering), at: s.inexactSince}.encode(b)
	}
	for _, u := range s.admitted {
		if u.at > since {
			b = change{kind: unitAdmitted, key: u.key, a: u.uid, at: u.at}.encode(b)
		}
	}
	for _, l := range slices.Concat(s.replaced, s.leases) {
		kind := leaseGranted
		if l.released {
			kind = leaseReleased
		}
		b = change{kind, l.key, l.run, l.nonce, l.end}.encode(b)
	}
	return b
}

// decode applies encoded changes. The first of them has number from, and those before number first are
// skipped. shift is added to all instants.
func (s *state) decode(b []byte, from, first uint64, shift time.Duration) error {
	if len(b)%changeSize != 0 {
		return errTorn
	}
	for ; len(b) > 0; b = b[changeSize:] {
		if from >= first {
			s.apply(decodeChange(b, shift))
		}
		from++
	}
	return nil
}

var errTorn = errors.New("torn changes")

// change is one thing that happened in a partition. The meaning of the fields follows from kind.
type change struct {
	kind changeKind
	key  uint8
	a, b uint64
	at   limiter.Instant
}

type changeKind uint8

const (
	unitAdmitted    changeKind = iota // of number a
	leaseGranted                      // to run a a lease with nonce b until at
	leaseReleased                     // of run a the lease with nonce b that would end at at
	leasesProlonged                   // all leases by a
	becameInexact                     // key: how, since at
)

// changeSize is how many bytes an encoded change has.
const changeSize = 26

// encode appends the encoded change to b.
func (c change) encode(b []byte) []byte {
	b = append(slices.Grow(b, changeSize), byte(c.kind), c.key)
	b = binary.BigEndian.AppendUint64(b, c.a)
	b = binary.BigEndian.AppendUint64(b, c.b)
	return binary.BigEndian.AppendUint64(b, uint64(c.at))
}

// decodeChange returns the change at the beginning of b, which must have changeSize bytes. It adds shift to
// the change's instant.
func decodeChange(b []byte, shift time.Duration) change {
	at := limiter.Instant(binary.BigEndian.Uint64(b[18:])).Add(shift)
	return change{changeKind(b[0]), b[1], binary.BigEndian.Uint64(b[2:]), binary.BigEndian.Uint64(b[10:]), at}
}
