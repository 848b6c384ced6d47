package policy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/textfile"
)

// A decoder reads values out of YAML nodes and collects the problems. It goes on after a problem, so that one
// reading finds all of them. It never follows an alias: so the time for a file grows with its size only.
type decoder struct {
	problems
}

// A field is a value in a mapping, with the line of its name.
type field struct {
	line  int
	value *yaml.Node
}

// fields returns the fields of the mapping f by their name. Only the given names are allowed: any other field is
// reported and left out. If a name occurs twice, the first field counts, and the second is reported. ok is false if f
// is not a mapping, which fields has reported then. at is the mapping's path.
func (d *decoder) fields(f field, at string, names ...string) (found map[string]field, ok bool) {
	n := f.value
	if n.Kind != yaml.MappingNode {
		d.reportType(f, at, "a mapping")
		return nil, false
	}
	found = make(map[string]field, len(names))
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, value := n.Content[i], n.Content[i+1]
		if name.Kind != yaml.ScalarNode || !slices.Contains(names, name.Value) {
			if i > 0 && n.Content[i-2].Value == "name" && n.Style&yaml.FlowStyle != 0 && value.Tag == "!!null" {
				d.report(name.Line, join(at, "name"), "a comma ends the name: put it in quotes")
			} else {
				d.reportUnknown(name, at, names)
			}
			continue
		}
		if first, twice := found[name.Value]; twice {
			d.report(name.Line, join(at, name.Value), "is given twice, first on line %d", first.line)
			continue
		}
		found[name.Value] = field{line: name.Line, value: value}
	}
	return found, true
}

// reportUnknown reports a field that is not one of names. Within the directory it does not repeat what the
// field is called, as that may be a raw key in the wrong place.
func (d *decoder) reportUnknown(name *yaml.Node, at string, names []string) {
	if !strings.HasPrefix(at, "keys[") && name.Kind == yaml.ScalarNode && showable(name.Value) {
		at = join(at, name.Value)
	}
	d.report(name.Line, at, "unknown field%s", textfile.FieldHint(name.Value, names))
}

// items returns the items of a list; false after it has reported that f is none.
func (d *decoder) items(f field, at string) ([]*yaml.Node, bool) {
	if f.value.Kind != yaml.SequenceNode {
		d.reportType(f, at, "a list")
		return nil, false
	}
	return f.value.Content, true
}

// maxDigits is the length of the longest number that an error repeats: a longer one may be a key.
const maxDigits = 12

// integer reads a whole number from lo to hi; it returns 0 after it has reported a problem. at is the path of
// f in the file, for problems.
func (d *decoder) integer(f field, at string, lo, hi int64) int64 {
	v := f.value
	if digits := textfile.PlainNumber(v.Value); digits != "" {
		d.report(f.line, at, "must be a whole number in decimal digits: write %s", digits)
		return 0
	}
	if v.Kind != yaml.ScalarNode || v.Tag != "!!int" && v.Tag != "!!float" {
		d.reportType(f, at, "a whole number")
		return 0
	}
	digits, negative := strings.CutPrefix(v.Value, "-")
	n, ok := parseDigits(digits)
	if negative {
		n = -n
	}
	switch {
	case len(digits) > maxDigits && strings.Trim(digits, "0123456789") == "":
		d.report(f.line, at, "must be from %d to %d, is far beyond", lo, hi)
	case !ok:
		d.report(f.line, at, "must be a whole number in decimal digits")
	case n < lo || n > hi:
		d.report(f.line, at, "must be from %d to %d, is %d", lo, hi, n)
	default:
		return n
	}
	return 0
}

// text reads a text, which may be empty; false after it has reported that f is none.
func (d *decoder) text(f field, at string) (string, bool) {
	if f.value.Kind != yaml.ScalarNode || f.value.Tag != "!!str" {
		d.reportType(f, at, "text")
		return "", false
	}
	return f.value.Value, true
}

// boolean reads true or false; it returns false after it has reported that f is neither. at is the path of f
// in the file, for problems.
func (d *decoder) boolean(f field, at string) bool {
	if f.value.Kind == yaml.ScalarNode && f.value.Tag == "!!bool" {
		if b, err := strconv.ParseBool(f.value.Value); err == nil {
			return b
		}
	}
	d.reportType(f, at, "true or false")
	return false
}

// reportType reports that f is of another type than wanted. It does not repeat the value.
func (d *decoder) reportType(f field, at, want string) {
	hint := ""
	if f.value.Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle) != 0 && (want == "a whole number" || want == "true or false") {
		hint = ": remove the quotes"
	}
	d.report(f.line, at, "must be %s, is %s%s", want, kindOf(f.value), hint)
}

// join returns the path of the field name in the mapping at path at.
func join(at, name string) string {
	if at == "" {
		return name
	}
	return at + "." + name
}

// index returns the path of item i in the list at path at.
func index(at string, i int) string { return fmt.Sprintf("%s[%d]", at, i) }
