package pathmatch

import "strings"

// A Variable is a wildcard of a pattern, such as {id} or {rest...}.
type Variable struct {
	Name    string
	segment int  // its index among the pattern's segments
	rest    bool // it takes all further segments too
}

// Variables returns the wildcards of a pattern, in their order.
func Variables(pattern string) (all []Variable) {
	_, path, _ := strings.Cut(pattern, "/")
	for i, raw := range strings.Split(path, "/") {
		if name, ok := strings.CutPrefix(raw, "{"); ok && raw != "{$}" {
			name, rest := strings.CutSuffix(strings.TrimSuffix(name, "}"), "...")
			all = append(all, Variable{name, i, rest})
		}
	}
	return all
}

// IsSegment reports whether the variable stands for exactly one segment.
func (v Variable) IsSegment() bool { return !v.rest }

// In returns the variable's value in a path that has its escapes, and matches the pattern in some
// spelling. Needless escapes, and doubled or final slashes, don't change the value.
func (v Variable) In(path string) string {
	var texts []string
	for i := 0; i <= v.segment || v.rest; i++ {
		var raw string
		if raw, path = cutSegment(path); raw == "" {
			break
		}
		if i >= v.segment {
			texts = append(texts, newSegment(raw).text)
		}
	}
	return strings.Join(texts, "/")
}
