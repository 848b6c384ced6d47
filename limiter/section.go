package limiter

import (
	"cmp"
	"math"
	"slices"
)

// A partition may begin while the disk with its newest counts is missing, and get that disk's state later. To add the right hits,
// and only once, its history is divided into sections. A section starts whenever the partition begins, empty or from a disk, and
// lasts through all handoffs and failovers until no node has the partition any more:
//
//	on the late disk   |------ a, version 9 ------|
//	on the first disk  |-- a, version 5 --|
//	living state       |-- a, version 5 --|             |---- b, open ---->
//	after the merge    |------ a, version 9 ------|     |---- b, open ---->
//
// What holds:
//   - Each entry of a history belongs to one section, and its tick tells which. For that, closing a section moves the ticks that
//     end in the future back to the section's end, and thinning never combines entries of two sections.
//   - A stored section replaces a closed one with the same id and a lower version, or fills a gap. So the newest version wins in
//     any order of arrival, and a second merge of the same state changes nothing.
//   - A higher version may come from the other side of a split, and lack hits of the living one. So it is not taken if it ended
//     clearly earlier, and it lowers a key's count only if it has reset that key, set its count, or may have settled its
//     reservations.
//   - The open section is never replaced. A disk that has it belongs to a node that left, or was cut off, while the partition
//     lived on.
//   - A section remembers which keys were reset in it. Their hits from earlier sections stay forgotten. Counts that were set
//     have marks with the same effect: see usagemark.go.
//   - Sections are part of the state, so copies and disks have them. Release 0.1.0 dropped them. A state from its files
//     has one section with the id 0, which may contain any hit, and so is never added to a section that it overlaps.

// A Version says how far a section has come. Only nodes need it.
type Version struct {
	Generation uint64 // a later one has all changes of the earlier ones, except after a split
	Holder     uint64 // tells apart generations with the same number, which the two sides of a split have begun
	Seq        uint64
}

// final is the version of a section that was combined from several. Nothing replaces it.
var final = Version{Generation: math.MaxUint64}

func (v Version) after(o Version) bool {
	return v.Generation > o.Generation || v.Generation == o.Generation && v.Holder == o.Holder && v.Seq > o.Seq
}

func (v Version) rivals(o Version) bool { return v.Generation == o.Generation && v.Holder != o.Holder }

type section struct {
	id      uint64  // 0: its origin is not known
	start   Instant // 0: before all hits
	end     Instant // 0: it is open
	version Version // at its end
	// reserved is the most that the leases of any one key could still return at its end.
	reserved uint64

	awaited []string // the nodes whose disks were missing at its start, and may have newer counts
	// mixedFrom is the instant of the oldest hit that was merged from another holder during this section, or 0. A stored section
	// that ends later may have the same hits.
	mixedFrom Instant
	resets    []reset // the newest first
}

// A reset is the latest reset of a key in a section.
type reset struct {
	key Identity
	at  Instant
}

// resetAt returns when the key was last reset in s, or 0. A reset includes its period records.
func (s *section) resetAt(key Identity) Instant {
	if i := slices.IndexFunc(s.resets, func(r reset) bool { return r.key.family() == key.family() }); i >= 0 {
		return s.resets[i].at
	}
	return 0
}

// addResets remembers more resets, and forgets those whose hits would have expired. It doesn't change the memory of s.resets,
// which other values share. If there are too many, s accepts no earlier section any more.
func (s *section) addResets(more ...reset) {
	all := slices.Concat(s.resets, more)
	slices.SortStableFunc(all, func(a, b reset) int { return cmp.Compare(b.at, a.at) })
	seen := make(map[Identity]bool, len(all))
	s.resets = nil
	for _, r := range all {
		if !seen[r.key] && all[0].at.Sub(r.at) <= monthLifetime {
			seen[r.key], s.resets = true, append(s.resets, r)
		}
	}
	if len(s.resets) > maxResets {
		s.resets, s.mixedFrom = s.resets[:maxResets], beforeAllHits
	}
}

// isOpaque reports whether s may contain the hits of other sections.
func (s *section) isOpaque() bool { return s.id == 0 || s.version == final }

func (s *section) isOpen() bool { return s.end == 0 }

// Sections describe which parts of a partition's history a state has, the oldest first. A value never changes. Only nodes need them.
type Sections []section

const (
	maxSections = 64
	maxResets   = 1024 // of a section
	maxAwaited  = 64   // the same

	beforeAllHits Instant = 1
)

// clone returns a copy that may be changed. A state without sections has one that is open, and of unknown origin.
func (s Sections) clone() Sections {
	if len(s) == 0 {
		return Sections{{}}
	}
	return slices.Clone(s)
}

// boundary returns the last tick that belongs to section i; i may be negative. It is in the middle of the gap to the next section,
// because instants shift a little whenever they move to another node.
func (s Sections) boundary(i int) int64 {
	switch {
	case i < 0:
		return math.MinInt64
	case i == len(s)-1:
		return math.MaxInt64
	}
	next := s[i+1].start
	return (next - max(next-s[i].end, 0)/2).floorMillis()
}

// indexAt returns the index of the section that has a hit at the given instant.
func (s Sections) indexAt(at Instant) (i int) {
	for i < len(s)-1 && s.boundary(i) < at.ceilMillis() {
		i++
	}
	return i
}

// boundaryAfter returns the first boundary at or after the tick, and math.MaxInt64 if there is none.
func (s Sections) boundaryAfter(tick int64) int64 {
	for i := range s {
		if b := s.boundary(i); b >= tick {
			return b
		}
	}
	return math.MaxInt64
}

// folded combines the oldest sections while there are too many. It may change s.
func (s Sections) folded() Sections {
	for ; len(s) > maxSections; s = s[1:] {
		first, second := s[0], s[1]
		first.end, first.version = second.end, final
		if first.mixedFrom == 0 || second.mixedFrom != 0 && second.mixedFrom < first.mixedFrom {
			first.mixedFrom = second.mixedFrom
		}
		first.addResets(second.resets...)
		s[1] = first
	}
	return s
}

// Awaited returns the nodes whose disks are still missing from sections that started after the given instant. A name may be repeated.
func (s Sections) Awaited(after Instant) (nodes []string) {
	for i := range s {
		if s[i].start > after {
			nodes = append(nodes, s[i].awaited...)
		}
	}
	return nodes
}

// Start returns when the last section started. There must be one.
func (s Sections) Start() Instant { return s[len(s)-1].start }

// End returns the end of the last closed section, or 0 if there is none.
func (s Sections) End() (end Instant) {
	for i := range s {
		end = max(end, s[i].end)
	}
	return end
}

// Has reports whether a closed section has come as far as v, in the same generation.
func (s Sections) Has(v Version) bool {
	return slices.ContainsFunc(s, func(x section) bool {
		return x.version.Generation == v.Generation && x.version.Holder == v.Holder && x.version.Seq >= v.Seq
	})
}

// firstUnknownTo returns the start of the first section that other lacks, or else of the last. There must be one.
func (s Sections) firstUnknownTo(other Sections) Instant {
	for i := range s {
		if other.index(s[i].id) < 0 {
			return s[i].start
		}
	}
	return s.Start()
}

// LastID returns the id of the last section, or 0 if there is none.
func (s Sections) LastID() uint64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].id
}

// LastVersion returns the version of the last closed section, or zero if there is none.
func (s Sections) LastVersion() Version {
	for _, x := range slices.Backward(s) {
		if !x.isOpen() {
			return x.version
		}
	}
	return Version{}
}

// Sections returns those of p. Only nodes call it.
func (t *Table) Sections(p PartitionID) Sections {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	return part.sections
}

// Sections returns those of d, which must be neither used nor released.
func (d *Decoded) Sections() Sections {
	if d.state == nil {
		return nil
	}
	return d.state.sections
}

// Close ends the open section of a state that was read from a disk, at its last change. Call it before the state is used in any
// other way.
func (d *Decoded) Close(v Version) {
	sections := d.state.sections.clone()
	if last := &sections[len(sections)-1]; last.isOpen() {
		last.end, last.version = max(d.state.replayed, d.state.lastAcquired(), last.start, 1), v
		last.reserved = d.state.mostReserved()
	}
	d.state.sections = sections
	d.state.endHitsAt(sections.End())
}

// lastAcquired returns when the latest lease was granted. On a copy that may be a little after its own clock. A section must not
// end earlier, or the lease's units would move to before the lease, and it would return those of other requests.
func (s *state) lastAcquired() (last Instant) {
	for _, set := range s.sets.sets {
		for l := range set.liveAt(beforeAll) {
			last = max(last, l.Acquired)
		}
	}
	return last
}

func (s *state) mostReserved() (units uint64) {
	for _, set := range s.sets.sets {
		if set != nil {
			units = max(units, set.returnable())
		}
	}
	return units
}

// endHitsAt moves the ticks that end after the given instant back to it. No hit may be later than that instant, so none expires
// early. Usage marks move with the hits.
func (s *state) endHitsAt(end Instant) {
	s.marks.endAt(end)
	var hits timeline
	last := end.ceilMillis()
	s.forEach(func(r *record) {
		h := s.history(r)
		if h.total == 0 || h.newest <= last {
			return
		}
		h.copyTo(&hits, 0)
		all := hits.entries
		hits.entries = all[:0]
		for _, e := range all {
			hits.add(entry{min(e.tick, last), e.units})
		}
		hits.clampLastHit()
		h.rebuild(&hits)
	})
}

// BeginSection starts a section of p, which must be empty or have a state that was closed. id must be unique, and not 0.
// awaited names the nodes whose disks are missing. Only nodes call it.
func (t *Table) BeginSection(p PartitionID, id uint64, awaited []string, now Instant) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	now = part.advanceClock(now)
	next := section{id: id, start: now, awaited: awaited[:min(len(awaited), maxAwaited)]}
	part.setSections(noteBeginning, append(slices.Clone(part.sections), next).folded(), now)
}

// StopAwaiting notes that a node whose disk was missing has come back. Only nodes call it.
func (t *Table) StopAwaiting(p PartitionID, node string, now Instant) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	sections := part.sections.clone()
	for i := range sections {
		if s, at := &sections[i], slices.Index(sections[i].awaited, node); at >= 0 {
			s.awaited = slices.Concat(s.awaited[:at], s.awaited[at+1:])
		}
	}
	part.setSections(noteSections, sections, part.advanceClock(now))
}

// setSections replaces the sections, and records that for the copies.
func (p *partition) setSections(kind byte, sections Sections, now Instant) {
	p.sections = sections
	if p.recorder != nil {
		p.recorder.note(&note{kind: kind, sections: sections}, now)
	}
}

// rememberReset notes in the open section that a key was reset. A state without sections gets one only if another state could
// bring a lasting history back: if the key has one here, or is unknown to a state that began empty. See mergeoverlap.go.
func (p *partition) rememberReset(id Identity, now Instant) {
	matters := len(p.sections) > 0 || p.began() > 0 && !p.knowsFamily(id)
	p.records.eachOfFamily(id, func(r *record) { matters = matters || isLasting(r) })
	if !matters {
		return
	}
	n := &note{kind: noteReset, key: id, at: now}
	p.applyNote(n)
	if p.recorder != nil {
		p.recorder.note(n, now)
	}
}

// rememberMixed notes in the open section that hits of another holder were merged. hits must not be empty. Their ticks
// may be much later than the requests, so since says when that holder's requests begin, if that is known.
func (p *partition) rememberMixed(hits *timeline, since, now Instant) {
	p.noteMixed(min(millis(hits.entries[0].tick), hits.lastHit, cmp.Or(since, forEver)), now)
}

func (p *partition) noteMixed(from, now Instant) {
	n, oldest := len(p.sections), max(from, beforeAllHits)
	if n == 0 || p.sections[n-1].mixedFrom != 0 && p.sections[n-1].mixedFrom <= oldest {
		return
	}
	sections := p.sections.clone()
	sections[n-1].mixedFrom = oldest
	p.setSections(noteSections, sections, now)
}
