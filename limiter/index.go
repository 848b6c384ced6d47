package limiter

import "unsafe"

// This file keeps the list of a history's chunks. The record knows the first and the last, and an index those between.

// chunkCount returns how many chunks hold entries of the history; 0 if all are in the record. h must have a record.
func (h *history) chunkCount() uint32 {
	switch l := h.long(); {
	case !h.isLong():
		return 0
	case l.first == l.last:
		return 1
	case l.middle == noChunk:
		return 2
	default:
		return 2 + h.chunks.index(l.middle).n
	}
}

// chunk returns chunk i of the history, where 0 is the oldest. i must be below chunkCount. The pointer is valid until the history
// changes.
func (h *history) chunk(i uint32) *chunk {
	l := h.long()
	if i == 0 {
		return h.chunks.at(l.first)
	}
	if l.middle != noChunk {
		if x := h.chunks.index(l.middle); i <= x.n {
			return h.chunks.at(x.at(h.chunks, i-1))
		}
	}
	return h.chunks.at(l.last)
}

// addChunk appends an empty chunk to the history and returns it; the caller must put entries into it. The first chunk makes the
// history long, which overwrites the record's words beyond maxEntryWords: copy them before. Afterwards the caller calls save.
func (h *history) addChunk() *chunk {
	l, ref := h.long(), h.chunks.alloc()
	c := h.chunks.at(ref)
	if !h.isLong() {
		h.meta |= longBit
		*l, *c = longHistory{first: ref, last: ref, middle: noChunk}, emptyChunk(span{})
		return c
	}
	*c = emptyChunk(h.chunks.at(l.last).end())
	if l.first != l.last {
		if l.middle == noChunk {
			l.middle = h.chunks.alloc()
			*h.chunks.index(l.middle) = index{}
		}
		h.chunks.index(l.middle).add(h.chunks, l.last)
	}
	l.last = ref
	return c
}

// keepChunks keeps the chunks [from, to), where 0 is the oldest, and frees the others; with from == to it frees all. to must not
// be above chunkCount. It takes few steps, however many go. Pointers to the history's chunks are void afterwards. If entries go,
// the caller corrects h.oldest and h.total, and calls save or store.
func (h *history) keepChunks(from, to uint32) {
	if !h.isLong() {
		return
	}
	l, pool := h.long(), h.chunks
	if from < to { // the first and the last chunk stay where they are, and get the content of the new ends
		*pool.at(l.first), *pool.at(l.last) = *h.chunk(from), *h.chunk(to - 1)
	}
	if l.middle != noChunk {
		if x := pool.index(l.middle); from+2 < to {
			x.keep(pool, from, to-2)
		} else {
			x.keep(pool, 0, 0)
			pool.release(l.middle)
			l.middle = noChunk
		}
	}
	if to-from < 2 && l.last != l.first {
		pool.release(l.last)
		l.last = l.first
	}
	if from == to {
		pool.release(l.first)
		h.meta &^= longBit
	}
}

// An index is a list of chunks that grows at its end and shrinks at both. It is the root of a radix tree, whose leaves are these
// chunks: each digit of a leaf's position says which branch leads to it. The index and each node fill one chunk.
type index struct {
	n        uint32 // leaves
	first    uint16 // the position of the first leaf, which is below branch 0
	height   uint16 // the levels of nodes between the index and the leaves; 4 suffice for maxEntries
	branches [fan - 2]uint32
}

// A node has the numbers of the nodes or leaves below it.
type node [fan]uint32

const (
	fanBits = 4
	fan     = 1 << fanBits
)

// index returns chunk ref as an index.
func (p *chunkPool) index(ref uint32) *index { return (*index)(unsafe.Pointer(p.at(ref))) }

// node returns chunk ref as a node.
func (p *chunkPool) node(ref uint32) *node { return (*node)(unsafe.Pointer(p.at(ref))) }

// shift returns log2 of how many leaves a branch of the index has room for.
func (x *index) shift() uint32 { return fanBits * uint32(x.height) }

// at returns the number in p of the chunk that is leaf i. i counts from the first leaf that the index has now, 0 to x.n-1: at
// adds x.first itself.
func (x *index) at(p *chunkPool, i uint32) (ref uint32) {
	pos, shift := uint32(x.first)+i, x.shift()
	for ref = x.branches[pos>>shift]; shift > 0; {
		shift -= fanBits
		ref = p.node(ref)[pos>>shift%fan]
	}
	return ref
}

// add appends chunk ref of p as the last leaf. It takes the nodes that it needs from p. The index owns the chunk then: keep frees
// it.
func (x *index) add(p *chunkPool, ref uint32) {
	pos := uint32(x.first) + x.n
	if int(pos>>x.shift()) == len(x.branches) { // a further level
		below := p.alloc()
		copy(p.node(below)[:], x.branches[:])
		x.branches[0] = below
		x.height++
	}
	shift := x.shift()
	branch := &x.branches[pos>>shift]
	for shift > 0 {
		if pos%(1<<shift) == 0 { // the first leaf below this branch
			*branch = p.alloc()
		}
		shift -= fanBits
		branch = &p.node(*branch)[pos>>shift%fan]
	}
	*branch = ref
	x.n++
}

// keep keeps the leaves [from, to), where 0 is the first that the index has now and to is at most x.n. It gives the other leaves
// back to p, and the nodes that have no leaf then. Leaf from is leaf 0 afterwards; with from == to none is left. The caller frees
// the chunk of x itself.
func (x *index) keep(p *chunkPool, from, to uint32) {
	first, end, shift := uint32(x.first), uint32(x.first)+x.n, x.shift()
	from, to = first+from, first+to
	pruning{p, positions{first, from}, positions{from, end}}.prune(x.branches[:], 0, shift)
	pruning{p, positions{to, end}, positions{from, to}}.prune(x.branches[:], 0, shift)
	copy(x.branches[:], x.branches[from>>shift:])
	x.first, x.n = uint16(from%(1<<shift)), to-from
}

// positions are those of the leaves from from to before to.
type positions struct{ from, to uint32 }

func (a positions) overlap(b positions) bool { return max(a.from, b.from) < min(a.to, b.to) }

// A pruning frees the leaves of a tree that go. The tree has no others than these and those that stay.
type pruning struct {
	pool       *chunkPool
	gone, stay positions
}

// prune frees the leaves at p.gone that are below branches, and the nodes under which no leaf of p.stay is left. branches are
// those of an index or a node. Each has room for 1<<shift leaves, and the first begins at position start. prune does not change
// branches: the numbers of freed chunks stay in it.
func (p pruning) prune(branches []uint32, start, shift uint32) {
	for i := (max(p.gone.from, start) - start) >> shift; int(i) < len(branches); i++ {
		below := positions{start + i<<shift, start + (i+1)<<shift}
		switch {
		case !below.overlap(p.gone):
			return
		case p.gone.from <= below.from && below.to <= p.gone.to:
			p.pool.releaseTree(branches[i], shift/fanBits)
		default:
			p.prune(p.pool.node(branches[i])[:], below.from, shift-fanBits)
			if !below.overlap(p.stay) {
				p.pool.release(branches[i])
			}
		}
	}
}
