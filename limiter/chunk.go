package limiter

// A chunk holds cells of a history, or the numbers of other chunks, in one cache line. All chunks have the
// same size, so any history can reuse the memory of another: nothing fragments.
type chunk [chunkWords]uint32

const (
	chunkWords = 16
	pageChunks = 16 // the chunks of a page: a partition takes 1 KiB from the arena at a time
)

// A chunkPool provides chunks to the histories of one partition. The partition's lock guards it.
type chunkPool struct {
	arena        *arena[chunk]
	copied       map[uint32]*[pageChunks]chunk // instead of an arena, in the pool of a Capture: the pages by their numbers
	pages        []uint32                      // the first chunk of each page
	free         uint32                        // the number of a free chunk plus one; its first word has that of the next; 0: none
	trees        []tree                        // of free chunks
	unusedInPage uint32                        // how many chunks of the last page were never in use
	used         uint32                        // how many chunks are in use
}

// A tree of chunks has fan branches at each chunk that is not a leaf.
type tree struct {
	top    uint32 // the number of the chunk at the top
	height uint32 // how many levels of chunks are below that
}

// at returns chunk ref. The pointer is valid until ref is released. The partition's lock guards the content.
func (p *chunkPool) at(ref uint32) *chunk {
	if p.arena == nil {
		return &p.copied[ref/pageChunks][ref%pageChunks]
	}
	return p.arena.at(ref)
}

// alloc returns the number of a free chunk. Its content is undefined. The caller must release it. The
// partition must be locked.
func (p *chunkPool) alloc() uint32 {
	p.used++
	if p.free != 0 {
		ref := p.free - 1
		p.free = p.at(ref)[0]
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

// takeTop returns the number of the chunk at the top of a free tree, and leaves its branches free. There must be a
// free tree. The caller counts the chunk in p.used. The partition must be locked.
func (p *chunkPool) takeTop() uint32 {
	last := len(p.trees) - 1
	t := p.trees[last]
	p.trees = p.trees[:last]
	for _, ref := range p.at(t.top) {
		if t.height > 1 {
			p.trees = append(p.trees, tree{ref, t.height - 1})
			continue
		}
		p.at(ref)[0] = p.free
		p.free = ref + 1
	}
	return t.top
}

// release frees chunk ref, which must not be used any more, but none of the chunks whose numbers are in it:
// releaseTree does that. When none is left in use, all pages go back to the arena. The partition must be locked.
func (p *chunkPool) release(ref uint32) { p.releaseTree(ref, 0) }

// releaseTree frees a tree of chunks, which must not be used any more, however many there are: top is the chunk at its
// top, and height says how many levels are below that. The tree must be full: each chunk above the leaves has fan
// branches. The time it takes does not depend on their number, unless none is left in use: then all pages go back to
// the arena. The partition must be locked.
func (p *chunkPool) releaseTree(top, height uint32) {
	p.used -= (1<<(fanBits*(height+1)) - 1) / (fan - 1)
	switch {
	case p.used == 0:
		p.arena.freePages(p.pages)
		*p = chunkPool{arena: p.arena}
	case height > 0:
		p.trees = append(p.trees, tree{top, height})
	default:
		p.at(top)[0] = p.free
		p.free = top + 1
	}
}
