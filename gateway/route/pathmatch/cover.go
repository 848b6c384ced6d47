package pathmatch

import (
	"cmp"
	"slices"
)

// Covering returns for each pattern the indexes of the others that match all of its requests, with
// the most specific first. As in a [Tree], /a/ matches /a too.
func Covering(texts []string) [][]int {
	patterns := make([]*pattern, len(texts))
	for i, text := range texts {
		patterns[i] = parse(text)
	}
	all := make([][]int, len(patterns))
	for i, p := range patterns {
		for j, other := range patterns {
			if j != i && other.covers(p) {
				all[i] = append(all[i], j)
			}
		}
	}
	// Of two patterns that cover a third, the more specific one has the longer list of its own.
	for _, covering := range all {
		slices.SortFunc(covering, func(a, b int) int {
			return cmp.Or(cmp.Compare(len(all[b]), len(all[a])), cmp.Compare(texts[a], texts[b]))
		})
	}
	return all
}

// MatchesAll reports whether a pattern matches every request.
func MatchesAll(text string) bool { return parse(text).covers(parse("/")) }

// covers reports whether p matches every request that other matches as it is written.
func (p *pattern) covers(other *pattern) bool {
	if !p.allows(other.method) || len(other.segments) < len(p.segments) {
		return false
	}
	if p.ending != anything && (p.ending != other.ending || len(other.segments) > len(p.segments)) {
		return false
	}
	for i, s := range p.segments {
		if !s.isWildcard() && (other.segments[i].isWildcard() || s.text != other.segments[i].text) {
			return false
		}
	}
	return true
}
