package limiter

// A chunk holds entries of a history in one cache line. The same memory also serves as an index or a node. So any history
// can reuse the memory of another: nothing fragments.
type chunk struct {
	start span             // of its first entry, modulo 2³²: only the difference to another chunk of the history has a meaning
	words [chunkWords]word // whole entries, and then noWord
}

const (
	chunkWords = 28
	pageChunks = 16 // the chunks of a page: a partition takes 1 KiB from the arena at a time

	noChunk = 1<<32 - 1 // in place of the number of a chunk
)

// emptyChunk returns a chunk without entries.
func emptyChunk(start span) chunk {
	c := chunk{start: start}
	for i := range c.words {
		c.words[i] = noWord
	}
	return c
}

// pack distributes the encoded entries in words over as many chunks as they need, appends these to to, and returns that. words
// must hold only whole entries. start becomes the start of the first chunk. The chunks are plain values, from no pool.
func pack(to []chunk, start span, words []word) []chunk {
	for len(words) > 0 {
		c := emptyChunk(start)
		words = words[c.fill(words):]
		to, start = append(to, c), c.end()
	}
	return to
}

// isEmpty reports whether the chunk has no entry.
func (c *chunk) isEmpty() bool { return c.words[0] == noWord }

// entries returns the words of the chunk's entries. They share memory.
func (c *chunk) entries() []word { return c.words[:wholeEntries(c.words[:])] }

// end returns the start of the next chunk.
func (c *chunk) end() span { return c.start.plus(sumEntries(c.words[:])) }

// fill appends to c as many whole entries from the beginning of words as fit. It returns how many words it has copied; 0 if the
// first entry does not fit.
func (c *chunk) fill(words []word) int {
	free := c.words[:]
	if !c.isEmpty() {
		free = free[len(c.entries()):]
	}
	return copy(free, words[:wholeEntries(words[:min(len(words), len(free))])])
}

// drop removes the first entries, which take n words and have the given span.
func (c *chunk) drop(n int, gone span) {
	c.start = c.start.plus(gone)
	for i := copy(c.words[:], c.words[n:]); i < chunkWords; i++ {
		c.words[i] = noWord
	}
}

// A chunkPool provides chunks to the histories of one partition. The partition's lock guards it.
type chunkPool struct {
	arena        *arena[chunk]
	copied       map[uint32]*[pageChunks]chunk // instead of an arena, in the pool of a Capture: the pages by their numbers
	pages        []uint32                      // the first chunk of each page
	free         uint32                        // the number of a free chunk plus one; its first branch has that of the next; 0: none
	trees        []tree                        // of free chunks
	unusedInPage uint32                        // how many chunks of the last page were never in use
	used         uint32                        // how many chunks are in use
}

// A tree of chunks has fan branches at each chunk that is not a leaf.
type tree struct {
	top    uint32 // the number of the chunk at the top
	height uint32 // how many levels of chunks are below that
}

// at returns chunk ref. The pointer is valid until ref is released.
func (p *chunkPool) at(ref uint32) *chunk {
	if p.arena == nil {
		return &p.copied[ref/pageChunks][ref%pageChunks]
	}
	return p.arena.at(ref)
}

// alloc returns the number of a chunk with undefined content, which the caller must release. It never fails, and moves no other.
func (p *chunkPool) alloc() uint32 {
	p.used++
	if p.free != 0 {
		ref := p.free - 1
		p.free = p.node(ref)[0]
		return ref
	}
	if len(p.trees) > 0 {
		return p.takeTop()
	}
	if p.unusedInPage == 0 {
		p.pages = append(p.pages, p.arena.allocPage())
		p.unusedInPage = pageChunks
	}
	p.unusedInPage--
	return p.pages[len(p.pages)-1] + pageChunks - 1 - p.unusedInPage
}

// takeTop removes the last tree from p.trees, which must have one, and returns the number of the chunk at its top. It puts the
// branches back among the free chunks itself. The caller counts the returned chunk in p.used.
func (p *chunkPool) takeTop() uint32 {
	last := len(p.trees) - 1
	t := p.trees[last]
	p.trees = p.trees[:last]
	for _, ref := range p.node(t.top) {
		if t.height > 1 {
			p.trees = append(p.trees, tree{ref, t.height - 1})
			continue
		}
		p.node(ref)[0] = p.free
		p.free = ref + 1
	}
	return t.top
}

// release frees chunk ref, which must not be used any more, but none of the chunks whose numbers are in it:
// releaseTree does that. When none is left in use, all pages go back to the arena.
func (p *chunkPool) release(ref uint32) { p.releaseTree(ref, 0) }

// releaseTree frees a tree of chunks, which must not be used any more, however many there are: top is the chunk at its
// top, and height says how many levels are below that. The tree must be full: each chunk above the leaves has fan
// branches. The time it takes does not depend on their number, unless none is left in use: then all pages go back to
// the arena.
func (p *chunkPool) releaseTree(top, height uint32) {
	p.used -= (1<<(fanBits*(height+1)) - 1) / (fan - 1)
	switch {
	case p.used == 0:
		p.arena.freePages(p.pages)
		*p = chunkPool{arena: p.arena}
	case height > 0:
		p.trees = append(p.trees, tree{top, height})
	default:
		p.node(top)[0] = p.free
		p.free = top + 1
	}
}
