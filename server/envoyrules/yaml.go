package envoyrules

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/configfile/yamlfile"
)

const (
	maxDepth = 200       // how deep a file may nest: three for each level of descriptors
	maxLines = 1_000_000 // line ends and commas of a file
	// maxValues bounds the values of all files, each counted as often as aliases repeat it.
	maxValues = 4_000_000
)

// A reader reads files, and collects what is wrong in them.
type reader struct {
	file     string        // the one that is read
	where    func() string // returns what stands for file in problems; nil: file
	wrong    Error
	warnings []Problem
	values   int // read so far
	mistakes int // reported so far; some count more than once

	old     *Config         // what the files said before; nil: nothing
	unclear map[string]bool // the files in which a mistake may hide rules
}

// report adds a problem of the present file. line is 0 if it concerns the whole file. What text quotes must have passed hideKeys.
func (r *reader) report(line int, text string) {
	r.mistakes++
	if r.values <= maxValues+1 { // what follows from too many values is no further problem
		r.wrong.add(r.problem(line, text))
	}
}

func (r *reader) warn(line int, text string) {
	if len(r.warnings) < maxProblems {
		r.warnings = append(r.warnings, r.problem(line, text))
	}
}

func (r *reader) problem(line int, text string) Problem {
	if r.where != nil {
		return Problem{r.where(), line, text}
	}
	return Problem{r.file, line, text}
}

// document parses data, the text of r.file, and returns its top value, or nil after it has reported why there is none. It warns
// of repeated names and of a second document, which it ignores. No alias in the result contains itself.
func (r *reader) document(data []byte) *yaml.Node {
	if bytes.Count(data, []byte("\n"))+bytes.Count(data, []byte(",")) > maxLines { // the YAML library would need hundreds of bytes for each
		r.report(0, "the file has too many values")
		return nil
	}
	doc, problem := yamlfile.Format{MaxDepth: maxDepth, Lenient: true}.Load(data)
	if problem != nil {
		r.report(problem.Line, hideKeys(problem.Text))
		return nil
	}
	if doc.Ignored > 0 {
		r.warn(doc.Ignored, "a second YAML document starts here and is ignored: move it to its own file")
	}
	if doc.Root == nil {
		r.report(1, "the file is empty: it must have a domain")
		return nil
	}
	if alias := endless(doc.Root, nil); alias != nil {
		r.report(alias.Line, "the alias *"+hideKeys(alias.Value)+" refers to a value that contains the alias itself")
		return nil
	}
	r.warnOfRepeated(doc.Root)
	return doc.Root
}

// warnOfRepeated warns of names that a mapping in n has twice, as after a block was pasted: limits may be lost so. It walks all
// of n, but follows no alias.
func (r *reader) warnOfRepeated(n *yaml.Node) {
	if n.Kind == yaml.MappingNode {
		lines := make(map[string]int, len(n.Content)/2)
		for i := 0; i+1 < len(n.Content); i += 2 {
			name := n.Content[i]
			if line, given := lines[name.Value]; given && name.Value != "<<" {
				r.warn(name.Line, fmt.Sprintf("%s: overrides the same field on line %d: remove one of the two", hideKeys(name.Value), line))
			}
			lines[name.Value] = name.Line
		}
	}
	for _, part := range n.Content {
		r.warnOfRepeated(part)
	}
}

// endless returns an alias in n that stands for a node that contains it, so that expanding it would never end; nil if there is
// none. around are the nodes that contain n: pass nil for the root.
func endless(n *yaml.Node, around []*yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode && slices.Contains(around, n.Alias) {
		return n
	}
	around = append(around, n)
	for _, part := range n.Content {
		if alias := endless(part, around); alias != nil {
			return alias
		}
	}
	return nil
}

// resolve returns n, or what the alias n stands for. Each call counts in r.values. Beyond maxValues it reports a mistake, once,
// and returns a null scalar. The result is never nil.
func (r *reader) resolve(n *yaml.Node) *yaml.Node {
	if r.values++; r.values > maxValues {
		if r.values == maxValues+1 {
			r.report(n.Line, "the file has too many values once aliases are expanded")
		}
		return &yaml.Node{Kind: yaml.ScalarNode, Line: n.Line}
	}
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// A field is a value in a mapping. line is that of its name.
type field struct {
	name  string
	line  int
	value *yaml.Node
}

// fields returns the fields of a mapping, those included that merge keys (<<) bring, in the order in which they are first given.
// Of a field that is given again the last value counts; if both are mappings, their fields are joined. The caller must resolve
// the values, which may be aliases. n itself must be a resolved mapping.
func (r *reader) fields(n *yaml.Node) (all []field) {
	places := make(map[string]int, len(n.Content)/2) // in all
	joined := make(map[*yaml.Node]bool)
	set := func(f field) {
		i, given := places[f.name]
		if !given {
			places[f.name] = len(all)
			all = append(all, f)
			return
		}
		if old, more := r.resolve(all[i].value), r.resolve(f.value); old.Kind == yaml.MappingNode && more.Kind == yaml.MappingNode {
			if !joined[old] { // else it is a copy already, and can grow in place
				old = &yaml.Node{Kind: yaml.MappingNode, Content: slices.Clone(old.Content)}
				joined[old] = true
			}
			old.Line, old.Content = more.Line, append(old.Content, more.Content...)
			f.value = old
		}
		all[i] = f
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, value := r.resolve(n.Content[i]), n.Content[i+1]
		if name.Value != "<<" || name.Style != 0 {
			set(field{name.Value, name.Line, value})
			continue
		}
		for _, from := range slices.Backward(r.merged(value)) {
			for _, f := range r.fields(from) {
				set(f)
			}
		}
	}
	return all
}

// merged returns the resolved mappings that n, the value of a merge key (<<), names, in their order. It reports and skips
// anything else.
func (r *reader) merged(n *yaml.Node) (all []*yaml.Node) {
	n = r.resolve(n)
	from := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		from = n.Content
	}
	for _, m := range from {
		if m = r.resolve(m); m.Kind != yaml.MappingNode {
			r.report(m.Line, "a merge key (<<) needs a mapping or a list of mappings")
			continue
		}
		all = append(all, m)
	}
	return all
}

// names are the names that a field may have, wherever it is.
var names = strings.Fields(`domain key value descriptors rate_limit unit unit_multiplier requests_per_unit unlimited shadow_mode quota_mode name
	replaces detailed_metric value_to_metric share_threshold metadata`)

// check reports names that no field has, and values of a kind that nothing has, anywhere in the mapping n. It leaves out the
// values of the fields of n that are in skip. n must be resolved. Those names are still checked, and metadata may hold anything.
// Mistakes go to r.
func (r *reader) check(n *yaml.Node, skip ...string) {
	for _, f := range r.fields(n) {
		if !slices.Contains(names, f.name) {
			r.report(f.line, hideKeys(f.name)+": unknown field"+yamlfile.FieldHint(f.name, names))
			continue
		}
		if f.name == "metadata" || slices.Contains(skip, f.name) {
			continue
		}
		switch v := r.resolve(f.value); {
		case v.Kind == yaml.MappingNode:
			r.check(v)
		case v.Kind == yaml.SequenceNode:
			for _, item := range v.Content {
				if item = r.resolve(item); item.Kind != yaml.MappingNode {
					r.report(item.Line, f.name+`: each item must be a mapping, such as "- key: user"`)
					continue
				}
				r.check(item)
			}
		case kindOf(v) == float && f.name != "requests_per_unit" && f.name != "unit_multiplier":
			r.report(v.Line, f.name+": numbers with a decimal point, an exponent or too many digits are not supported: if the value is text, put it in quotes")
		}
	}
}
