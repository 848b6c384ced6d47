package yamlfile

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// sharedPrefix begins the name of a top-level field that only defines anchors, as in Docker Compose.
const sharedPrefix = "x-"

// bytesPerValue is how much text counts as one value, so that aliases can't repeat a long text for free.
const bytesPerValue = 64

// An expander resolves the aliases and merge keys of one document. It shares an anchored node between its
// uses instead of copying it, and visits each node once.
type expander struct {
	limit int // of repeated
	// sizes has the number of values in each anchored node that is complete. An anchor precedes its
	// aliases, so an alias of any other node is inside that node.
	sizes    map[*yaml.Node]int
	repeated int  // how many values the aliases stand for
	changed  bool // the document has an alias, a merge key or a field with sharedPrefix
}

// expandDocument changes root in place. Its problems don't name anchors, which may be API keys by mistake.
func (e *expander) expandDocument(root *yaml.Node) *Problem {
	if _, problem := e.expand(root); problem != nil {
		return problem
	}
	if root.Kind != yaml.MappingNode {
		return nil
	}
	var kept []*yaml.Node
	for field := range slices.Chunk(root.Content, 2) {
		if strings.HasPrefix(field[0].Value, sharedPrefix) && hasAnchor(field[1]) {
			e.changed = true
		} else {
			kept = append(kept, field...)
		}
	}
	root.Content = kept
	return nil
}

func hasAnchor(n *yaml.Node) bool {
	return n.Anchor != "" || slices.ContainsFunc(n.Content, hasAnchor)
}

// expand resolves everything inside n, and returns how many values n then has at most.
func (e *expander) expand(n *yaml.Node) (size int, problem *Problem) {
	size = 1 + len(n.Value)/bytesPerValue
	for i, child := range n.Content {
		var more int
		if child.Kind == yaml.AliasNode {
			more, problem = e.countAlias(child)
			n.Content[i] = child.Alias
		} else {
			more, problem = e.expand(child)
		}
		if problem != nil {
			return 0, problem
		}
		size += more
	}
	if n.Anchor != "" {
		e.sizes[n] = size
	}
	if n.Kind == yaml.MappingNode {
		problem = e.merge(n)
	}
	return size, problem
}

// countAlias returns how many values an alias stands for.
func (e *expander) countAlias(alias *yaml.Node) (int, *Problem) {
	size, complete := e.sizes[alias.Alias]
	if !complete {
		return 0, &Problem{Line: alias.Line, Text: fmt.Sprintf(
			"this alias is inside the value that it refers to, which begins on line %d: move or remove it",
			alias.Alias.Line)}
	}
	e.changed = true
	if e.repeated += size; e.repeated > e.limit {
		return 0, &Problem{Line: alias.Line, Text: fmt.Sprintf(
			"the aliases up to here repeat more than %d values: use fewer aliases, or share smaller blocks", e.limit)}
	}
	return size, nil
}

func isMergeKey(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!merge" }

// merge replaces the merge key of a mapping, if it has one, with the fields that it stands for.
func (e *expander) merge(mapping *yaml.Node) *Problem {
	at := -1
	for i := 0; i < len(mapping.Content); i += 2 {
		if name := mapping.Content[i]; isMergeKey(name) && at >= 0 {
			return &Problem{Line: name.Line, Text: fmt.Sprintf(
				"<< is given twice, first on line %d: write one list, as in <<: [*first, *second]",
				mapping.Content[at].Line)}
		} else if isMergeKey(name) {
			at = i
		}
	}
	if at < 0 {
		return nil
	}
	sources := []*yaml.Node{mapping.Content[at+1]}
	if sources[0].Kind == yaml.SequenceNode {
		sources = sources[0].Content
	}
	if slices.ContainsFunc(sources, func(n *yaml.Node) bool { return n.Kind != yaml.MappingNode }) {
		return &Problem{Line: mapping.Content[at].Line,
			Text: "<< must be followed by a mapping or a list of mappings, as in <<: *base"}
	}
	e.changed = true
	mapping.Content = slices.Replace(mapping.Content, at, at+2, inheritedFields(mapping, sources)...)
	return nil
}

// inheritedFields returns the names and values that mapping gets from sources. Its own fields take
// precedence, and then those of the earlier source. A name that one source has twice stays twice, for the
// Decoder to report.
func inheritedFields(mapping *yaml.Node, sources []*yaml.Node) (inherited []*yaml.Node) {
	origins := make(map[string]int) // by name: the index in sources, or -1 for the mapping itself
	for field := range slices.Chunk(mapping.Content, 2) {
		origins[field[0].Value] = -1
	}
	for i, source := range sources {
		for field := range slices.Chunk(source.Content, 2) {
			if origin, taken := origins[field[0].Value]; !taken || origin == i {
				origins[field[0].Value] = i
				inherited = append(inherited, field...)
			}
		}
	}
	return inherited
}
