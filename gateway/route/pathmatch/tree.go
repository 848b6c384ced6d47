package pathmatch

import (
	"slices"
	"strings"
)

// A Tree is a set of patterns, indexed by their segments. The zero value is empty. It is safe for
// concurrent use after the last call of Add.
type Tree struct{ root node }

// A node stands for the first segments of some patterns.
type node struct {
	last     segment            // the last of these segments
	literals map[string][]*node // by segment.folded, with a node for each spelling
	wildcard *node
	patterns []*pattern // those that have no further segments
}

// Options are the caller's settings for a pattern.
type Options struct {
	ID int
	// NeedsSlash makes /docs a respelling of the pattern /docs/. Otherwise it matches as it is written.
	NeedsSlash bool
	// Keys are the names of the variables that have an API key.
	Keys []string
}

// Add adds a pattern. It must have no host, and an http.ServeMux must accept it together with each
// earlier one, unless [KeyMeetsLiteral] is true of the two.
func (t *Tree) Add(text string, options Options) {
	p, n := parseWithKeys(text, options.Keys), &t.root
	p.options = options
	for _, s := range p.segments {
		n = n.child(s)
	}
	n.patterns = append(n.patterns, p)
}

// child returns the node that follows n for the segment s, and creates it if necessary.
func (n *node) child(s segment) *node {
	if s.isWildcard() {
		if n.wildcard == nil {
			n.wildcard = new(node)
		}
		return n.wildcard
	}
	key := s.folded()
	for _, child := range n.literals[key] {
		if child.last == s {
			return child
		}
	}
	if n.literals == nil {
		n.literals = map[string][]*node{}
	}
	child := &node{last: s}
	n.literals[key] = append(n.literals[key], child)
	return child
}

// A Candidate is a pattern that an upstream may take a request for.
type Candidate struct {
	Spelling Spelling // what that upstream has to overlook
	pattern  *pattern
}

// ID returns the ID with which the pattern was added.
func (c Candidate) ID() int { return c.pattern.options.ID }

// hides reports whether every upstream that accepts other accepts c too, and prefers it.
func (c Candidate) hides(other Candidate) bool {
	if !c.Spelling.within(other.Spelling) || !c.pattern.pathWithin(other.pattern) {
		return false
	}
	if !other.pattern.pathWithin(c.pattern) {
		// If one has the narrower path and the other the narrower method, neither is more specific.
		return !other.pattern.hasFewerMethods(c.pattern) || !other.pattern.keyMeetsLiteral(c.pattern)
	}
	// The patterns have the same shape. If they are spelled differently, the upstream has both endpoints.
	return (c.Spelling^other.Spelling)&^BareRoot != 0 || c.pattern.hasFewerMethods(other.pattern)
}

// Candidates appends the candidates of a request to list, and returns it. path must have its
// escapes. If no candidate has the Spelling 0, a strict upstream takes the request for no pattern.
func (t *Tree) Candidates(list []Candidate, method, path string) []Candidate {
	var room [8]Candidate
	matches := room[:0]
	t.root.match(path, 0, func(c Candidate) {
		if c.pattern.allows(method) {
			matches = append(matches, c)
		}
	})
	for _, m := range matches {
		if !slices.ContainsFunc(matches, func(better Candidate) bool { return better.hides(m) }) {
			list = append(list, m)
		}
	}
	return list
}

// match calls found for the patterns in and below n that match in any spelling. rest is the part of the
// path after n's segments, and spelling has the differences before it.
func (n *node) match(rest string, spelling Spelling, found func(Candidate)) {
	for _, p := range n.patterns {
		if end, ok := p.matchEnd(rest); ok {
			found(Candidate{spelling | end, p})
		}
	}
	if strings.HasPrefix(rest, "//") {
		spelling |= DoubledSlash
	}
	raw, rest := cutSegment(rest)
	if raw == "" {
		return
	}
	if n.wildcard != nil {
		n.wildcard.match(rest, spelling, found)
	}
	if len(n.literals) == 0 {
		return
	}
	s := newSegment(raw)
	n.matchLiterals(s, rest, spelling, found)
	if strings.TrimLeft(rest, "/") != "" {
		return
	}
	// Rails cuts the last segment at its last dot, and Spring can be set to cut it at the first.
	first, last := strings.IndexByte(s.text, '.'), strings.LastIndexByte(s.text, '.')
	if first > 0 {
		n.matchLiterals(segment{raw, s.text[:first]}, rest, spelling|Extension, found)
	}
	if last > first {
		n.matchLiterals(segment{raw, s.text[:last]}, rest, spelling|Extension, found)
	}
}

// matchLiterals continues match in the children of n that are spellings of s.
func (n *node) matchLiterals(s segment, rest string, spelling Spelling, found func(Candidate)) {
	for _, child := range n.literals[s.folded()] {
		child.match(rest, spelling|s.differences(child.last), found)
	}
}

// cutSegment returns the first segment of path that isn't empty, and what follows it.
func cutSegment(path string) (raw, rest string) {
	path = strings.TrimLeft(path, "/")
	if i := strings.IndexByte(path, '/'); i >= 0 {
		return path[:i], path[i:]
	}
	return path, ""
}
