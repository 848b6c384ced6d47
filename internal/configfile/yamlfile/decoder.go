package yamlfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// A Field is a value with its place in the file.
type Field struct {
	Value *yaml.Node // nil: the file does not have the field
	Line  int        // of its name; if it is absent, that of the mapping which lacks it
	Path  string     // as routes[0].pattern; "" for the top value
}

// Root returns the top value of a document as a Field. n must not be nil.
func Root(n *yaml.Node) Field { return Field{Value: n, Line: n.Line} }

// Given reports whether the file has the field.
func (f Field) Given() bool { return f.Value != nil }

// Join returns the path of the field name in the mapping at path.
func Join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// Index returns the path of item i in the list at path.
func Index(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }

// A Mapping is a Field whose fields were read.
type Mapping struct {
	Field
	byName map[string]Field
}

// Get returns the field of that name, which may be absent.
func (m Mapping) Get(name string) Field {
	if f, ok := m.byName[name]; ok {
		return f
	}
	return Field{Line: m.Line, Path: Join(m.Path, name)}
}

// Len returns how many known fields the mapping has.
func (m Mapping) Len() int { return len(m.byName) }

// A Decoder reads values strictly, and collects the problems. It continues after a problem, so that one
// reading finds all of them. Its own problems repeat no value but short numbers.
//
// A method that reads a field returns false if the field is absent, which is no problem, or if it has reported one.
type Decoder struct {
	Format Format
	// ShowUnknown reports whether a problem may repeat the name of an unknown field in the mapping at path. nil: always.
	ShowUnknown func(path, name string) bool
	// Elsewhere says, by the name of a field, where it belongs. That replaces the usual hint if it is in another place.
	Elsewhere map[string]string
	// MaxProblems is how many problems are kept. Further ones are only counted. 0: all are kept.
	MaxProblems int
	// Lines gets the line of each field and item by its path, unless it is nil.
	Lines map[string]int

	Problems []Problem // in the order in which they were found
	Omitted  int       // how many more there are

	// reported has the problems so far if the file has aliases, and is nil otherwise.
	reported map[problemKey]bool
	repeats  int // how many problems were dropped because they were in reported
}

// A problemKey is the same for a problem in a shared block, wherever the block is used.
type problemKey struct {
	value *yaml.Node
	line  int    // only of an absent field,
	name  string // like this
	text  string
}

func keyOf(f Field, text string) problemKey {
	if f.Given() {
		return problemKey{value: f.Value, text: text}
	}
	return problemKey{line: f.Line, name: f.Path[strings.LastIndex(f.Path, ".")+1:], text: text}
}

// Load parses a file in d.Format. It returns the zero Document after it has reported a problem.
func (d *Decoder) Load(data []byte) Document {
	doc, problem := d.Format.Load(data)
	if problem != nil {
		d.Problems = append(d.Problems, *problem)
	}
	if doc.Expanded {
		d.reported = make(map[problemKey]bool)
	}
	return doc
}

// Report adds a problem with f. It formats as fmt.Sprintf does. A problem in a block that aliases share is
// listed only for the first use.
func (d *Decoder) Report(f Field, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if d.reported != nil {
		key := keyOf(f, text)
		if d.reported[key] {
			d.repeats++
			return
		}
		d.reported[key] = true
	}
	if d.MaxProblems > 0 && len(d.Problems) == d.MaxProblems {
		d.Omitted++
		return
	}
	d.Problems = append(d.Problems, Problem{Line: f.Line, Field: f.Path, Text: text})
}

// Count returns how many problems were reported, including repeated ones.
func (d *Decoder) Count() int { return len(d.Problems) + d.Omitted + d.repeats }

// Require reports whether f is given. If not, it adds that problem.
func (d *Decoder) Require(f Field) bool {
	if !f.Given() {
		d.Report(f, "is required")
	}
	return f.Given()
}

// Mapping reads a mapping whose fields may have the given names. It reports any other field, and one that is given again, and
// leaves these out. If the result is false, all fields of the Mapping are absent. That is so if f is absent, which is no
// problem, or is no mapping, which is reported. Unknown fields do not make it false.
func (d *Decoder) Mapping(f Field, names ...string) (Mapping, bool) {
	m := Mapping{Field: f}
	if !d.Is(f, yaml.MappingNode, "a mapping") {
		return m, false
	}
	m.byName = make(map[string]Field, len(names))
	for i := 0; i+1 < len(f.Value.Content); i += 2 {
		name, value := f.Value.Content[i], f.Value.Content[i+1]
		if name.Kind != yaml.ScalarNode || !slices.Contains(names, name.Value) {
			d.reportUnknown(f, i, names)
			continue
		}
		field := Field{value, name.Line, Join(f.Path, name.Value)}
		if first, twice := m.byName[name.Value]; twice {
			d.Report(field, "is given twice, first on line %d", first.Line)
			continue
		}
		m.byName[name.Value] = d.noteLine(field)
		if isCutOffNumber(f.Value, i+2) {
			i = d.reportCutOffNumber(field, f.Value, i+2)
		}
	}
	return m, true
}

// reportUnknown adds the problem that a mapping has a field whose name is none of names, the allowed ones. i is the index of
// that name in mapping.Value.Content, where names and values alternate, so it is even.
func (d *Decoder) reportUnknown(mapping Field, i int, names []string) {
	n := mapping.Value
	name, value := n.Content[i], n.Content[i+1]
	at := Field{Value: name, Line: name.Line, Path: mapping.Path}
	// YAML takes "Inc." in {name: Acme, Inc.} for a field without a value.
	if i > 0 && n.Content[i-2].Value == "name" && slices.Contains(names, "name") && n.Style&yaml.FlowStyle != 0 && isNull(value) {
		at.Path = Join(at.Path, "name")
		d.Report(at, "the name is cut off at a comma: put it in quotes")
		return
	}
	if name.Kind == yaml.ScalarNode && (d.ShowUnknown == nil || d.ShowUnknown(at.Path, name.Value)) {
		at.Path = Join(at.Path, name.Value)
	}
	if place, ok := d.Elsewhere[name.Value]; ok {
		d.Report(at, "unknown field: %s", place)
		return
	}
	if mapping.Path == "" && hasAnchor(value) {
		d.Report(at, "unknown field: if it only defines anchors, begin its name with %s", sharedPrefix)
		return
	}
	d.Report(at, "unknown field%s", FieldHint(name.Value, names))
}

// Items returns the items of the list f. It returns nil and false if f is absent, which is no problem, or is no list, which it
// reports.
func (d *Decoder) Items(f Field) ([]Field, bool) {
	if !d.Is(f, yaml.SequenceNode, "a list") {
		return nil, false
	}
	items := make([]Field, len(f.Value.Content))
	for i, n := range f.Value.Content {
		items[i] = d.noteLine(Field{n, n.Line, Index(f.Path, i)})
	}
	return items, true
}

// noteLine adds f to d.Lines, and returns it.
func (d *Decoder) noteLine(f Field) Field {
	if d.Lines != nil {
		d.Lines[f.Path] = f.Line
	}
	return f
}

// Text returns the text in f, which may be empty. It returns false if f is absent, which is no problem, or has another type,
// such as a number without quotes, which it reports.
func (d *Decoder) Text(f Field) (string, bool) {
	if !d.Is(f, yaml.ScalarNode, "text") {
		return "", false
	}
	if f.Value.Tag != "!!str" {
		d.ReportType(f, "text")
		return "", false
	}
	return f.Value.Value, true
}

// Bool returns the value of f. It also returns false if f is absent, which is no problem, or is neither true nor false, which
// it reports.
func (d *Decoder) Bool(f Field) bool {
	if !f.Given() {
		return false
	}
	b, err := strconv.ParseBool(f.Value.Value)
	if f.Value.Kind != yaml.ScalarNode || f.Value.Tag != "!!bool" || err != nil {
		d.ReportType(f, "true or false")
		return false
	}
	return b
}

// Is reports whether f is given and of that kind. If it is of another, Is adds the problem that it must be want.
func (d *Decoder) Is(f Field, kind yaml.Kind, want string) bool {
	if f.Given() && f.Value.Kind != kind {
		d.ReportType(f, want)
		return false
	}
	return f.Given()
}

// ReportType adds the problem that f, which must be given, is of another type than want.
func (d *Decoder) ReportType(f Field, want string) {
	hint := ""
	if f.Value.Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle) != 0 && want == "true or false" {
		hint = ": remove the quotes"
	}
	d.Report(f, "must be %s, is %s%s", want, TypeOf(f.Value), hint)
}

// TypeOf returns the type of a value, to follow "is" in a problem.
func TypeOf(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	}
	switch n.Tag {
	case "!!str":
		return "text"
	case "!!int", "!!float":
		return "a number"
	case "!!bool":
		return "true or false"
	case "!!null":
		return "empty"
	case "!!timestamp":
		return "a date"
	}
	return "of another type"
}
