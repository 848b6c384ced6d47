package limiter

import (
	"encoding/binary"
	"math"
	"slices"
)

// Snapshots and changes carry sections in notes. Their format has no field for that, and readers reject anything that they don't
// know. So a note is encoded as a lease that has long expired, of the key notesKey, with the content in its RunID.
//
// Files that release 0.1.0 wrote may have such a lease after the note has become outdated. The content therefore repeats the base
// of the snapshot or change that it was written for, and is ignored in any other.

// notesKey is no real key's identity, as those are hashes.
var notesKey = Identity{0, 0x736c75696365}

// The kinds of notes, and what follows the kind and the base.
const (
	noteSections  = iota + 1 // all sections
	noteBeginning            // the same, when a section begins: the reader ends all hits with the section before
	noteReset                // the identity of a key that was reset
	// The identity of a key whose history is emptied, to be written again. Unlike after a changeReset, which follows it in
	// format 1, its leases can still return their units.
	noteRewrite
)

type note struct {
	kind     byte // 0: there is no valid note
	sections Sections
	key      Identity
	at       Instant // when it was made
}

// lease returns the lease that stands for the note in a snapshot or change with this base.
func (n *note) lease(base Instant) *Lease {
	b := binary.AppendUvarint([]byte{n.kind}, uint64(base))
	if n.kind == noteReset || n.kind == noteRewrite {
		b = appendIdentity(b, n.key)
	} else {
		b = n.sections.append(b)
	}
	return &Lease{RunID: string(b)}
}

func (r *recorder) note(n *note, now Instant) { r.lease(notesKey, n.lease(now), now) }

// appendAsKey appends the sections to a snapshot, in front of its first key.
func (s Sections) appendAsKey(b []byte, base Instant) []byte {
	if len(s) == 0 {
		return b
	}
	b = new(timeline).append(appendIdentity(append(b, snapKey), notesKey), base)
	n := note{kind: noteSections, sections: s}
	return append(n.lease(base).appendToSnapshot(b, base), noMoreLeases)
}

func (s Sections) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(s)))
	for i := range s {
		x := &s[i]
		b = binary.BigEndian.AppendUint64(b, x.id)
		for _, n := range [...]uint64{
			uint64(x.start), uint64(x.end), uint64(x.mixedFrom), x.version.Generation, x.version.Holder, x.version.Seq,
		} {
			b = binary.AppendUvarint(b, n)
		}
		b = binary.AppendUvarint(b, uint64(len(x.resets)))
		for _, r := range x.resets {
			b = binary.AppendUvarint(appendIdentity(b, r.key), uint64(r.at))
		}
		b = binary.AppendUvarint(b, uint64(len(x.awaited)))
		for _, node := range x.awaited {
			b = appendString(b, node)
		}
	}
	if slices.ContainsFunc(s, func(x section) bool { return x.reserved > 0 }) { // optional in format 1
		for i := range s {
			b = binary.AppendUvarint(b, s[i].reserved)
		}
	}
	return b
}

// note returns the note in a lease of notesKey that r has just read. It ignores one that is outdated, invalid or of an
// unknown kind.
func (r *reader) note(l *Lease) (n note) {
	content := reader{b: []byte(l.RunID), shift: r.shift}
	n.kind = content.byte()
	if Instant(content.number(0, maxInstant, "base")) != r.base {
		return note{}
	}
	switch n.kind {
	case noteReset, noteRewrite:
		n.key, n.at = content.identity(), r.ours(r.base)
	case noteSections, noteBeginning:
		n.sections = content.sections()
	}
	if content.err != nil {
		return note{}
	}
	return n
}

func (r *reader) sections() Sections {
	const anyNumber = 1<<64 - 1
	s := make(Sections, r.number(1, maxSections, "sections"))
	for i := range s {
		x := &s[i]
		x.id = r.uint64()
		x.start, x.end, x.mixedFrom = r.optionalInstant(), r.optionalInstant(), r.optionalInstant()
		x.version = Version{r.number(0, anyNumber, "generation"), r.number(0, anyNumber, "holder"), r.number(0, anyNumber, "sequence")}
		for range r.number(0, maxResets, "resets") {
			x.resets = append(x.resets, reset{r.identity(), r.optionalInstant()})
		}
		for range r.number(0, maxAwaited, "nodes") {
			x.awaited = append(x.awaited, r.string())
		}
		if x.isOpen() && i < len(s)-1 {
			r.fail("section %d of %d is open", i+1, len(s))
		}
	}
	for i := 0; i < len(s) && len(r.b) > 0; i++ {
		s[i].reserved = r.number(0, math.MaxInt64, "reserved units")
	}
	return s
}

// optionalInstant reads an instant of the sender's, and returns it as one of this node's. 0 stays 0, and nothing else becomes 0.
func (r *reader) optionalInstant() Instant {
	if sent := Instant(r.number(0, maxInstant, "instant")); sent > 0 {
		return max(r.ours(sent), 1)
	}
	return 0
}

// notes reads the leases of notesKey in a snapshot, up to noMoreLeases, and applies the notes among them to s.
func (r *reader) notes(s *state) {
	for kind := r.byte(); kind != noMoreLeases; kind = r.byte() {
		l, _, _ := r.leaseOf(kind)
		n := r.note(&l)
		s.applyNote(&n)
	}
}

func (s *state) applyNote(n *note) {
	switch n.kind {
	case noteReset:
		s.sections = s.sections.clone()
		s.sections[len(s.sections)-1].addResets(reset{n.key, n.at})
	case noteRewrite:
		if h := s.history(s.find(n.key)); h.record != nil {
			h.clear()
		}
	case noteSections:
		s.sections = n.sections
	case noteBeginning:
		if s.sections = n.sections; s.sections.End() > 0 {
			s.endHitsAt(s.sections.End())
		}
	}
}
