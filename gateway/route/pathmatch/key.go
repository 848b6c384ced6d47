package pathmatch

import (
	"slices"
	"strings"
)

// This file finds API keys in paths. [Options] says which variables have one.

func parseWithKeys(text string, names []string) *pattern {
	p := parse(text)
	p.keys = slices.DeleteFunc(Variables(text), func(v Variable) bool { return v.rest || !slices.Contains(names, v.Name) })
	return p
}

// KeyMeetsLiteral reports whether one of two patterns has a literal segment where the other has a key.
// They then overlap only if the key equals that literal. keys are the names of the variables with a key.
func KeyMeetsLiteral(a, b string, keys []string) bool {
	if len(keys) == 0 {
		return false
	}
	p, q := parseWithKeys(a, keys), parseWithKeys(b, keys)
	return p.keyMeetsLiteral(q) || q.keyMeetsLiteral(p)
}

func (p *pattern) keyMeetsLiteral(other *pattern) bool {
	return slices.ContainsFunc(p.keys, other.hasLiteralAt)
}

func (p *pattern) hasLiteralAt(v Variable) bool {
	return v.segment < len(p.segments) && !p.segments[v.segment].isWildcard()
}

// Keys appends to list the keys that an upstream may read from path, which has its escapes. They come
// from all patterns that match in some spelling, whatever their methods. A segment is no key if a more
// specific pattern for this method has it as a literal.
func (t *Tree) Keys(list []string, method, path string) []string {
	var room [8]Candidate
	matches := room[:0]
	t.root.match(path, 0, func(c Candidate) { matches = append(matches, c) })
	for _, m := range matches {
		for _, v := range m.pattern.keys {
			isLiteral := func(better Candidate) bool {
				return better.pattern.allows(method) && better.pattern.hasLiteralAt(v) && (better.hides(m) || !m.pattern.allows(method))
			}
			if !slices.ContainsFunc(matches, isLiteral) {
				list = appendKey(list, v, path)
			}
		}
	}
	return list
}

// appendKey appends the value of v, unless list has it. In the last segment, an upstream may take
// what follows the first or the last dot for a format.
func appendKey(list []string, v Variable, path string) []string {
	key := v.In(path)
	spellings := [...]string{key, key, key}
	if _, end := v.bounds(path); strings.TrimLeft(path[end:], "/") == "" {
		spellings[1], _, _ = strings.Cut(key, ".")
		spellings[2], _, _ = strings.CutLast(key, ".")
	}
	for _, spelling := range spellings {
		if spelling != "" && !slices.Contains(list, spelling) {
			list = append(list, spelling)
		}
	}
	return list
}

// KeyBounds returns where path has its key. It returns false unless the request matches a pattern with
// a key as it is written, and none of its candidates takes that segment for something else.
func (t *Tree) KeyBounds(method, path string) (start, end int, ok bool) {
	candidates := t.Candidates(nil, method, path)
	i := slices.IndexFunc(candidates, func(c Candidate) bool { return c.Spelling == 0 && len(c.pattern.keys) > 0 })
	if i < 0 {
		return 0, 0, false
	}
	key := candidates[i].pattern.keys[0]
	disagrees := func(c Candidate) bool {
		return !slices.ContainsFunc(c.pattern.keys, func(v Variable) bool { return v.segment == key.segment })
	}
	start, end = key.bounds(path)
	return start, end, !slices.ContainsFunc(candidates, disagrees)
}

// bounds returns where the first segment of v is in path.
func (v Variable) bounds(path string) (start, end int) {
	raw, rest := cutSegment(path)
	for range v.segment {
		raw, rest = cutSegment(rest)
	}
	end = len(path) - len(rest)
	return end - len(raw), end
}
