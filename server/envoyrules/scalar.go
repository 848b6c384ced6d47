package envoyrules

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// A kind is the type of a plain value by YAML 1.1, which the original goes by: yes is a boolean there, and 010 is 8.
type kind uint8

const (
	text kind = iota
	null
	boolean
	integer
	float // also an integer of more than 63 bits
)

var (
	nulls     = []string{"", "~", "null", "Null", "NULL"}
	trues     = []string{"true", "True", "TRUE", "yes", "Yes", "YES", "y", "Y", "on", "On", "ON"}
	falses    = []string{"false", "False", "FALSE", "no", "No", "NO", "n", "N", "off", "Off", "OFF"}
	floatForm = regexp.MustCompile(`^[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?$`)
	infinite  = regexp.MustCompile(`^([-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN))$`)
)

// kindOf returns the kind of a scalar by YAML 1.1. One with quotes or a tag is text. n must be a resolved scalar node.
func kindOf(n *yaml.Node) kind {
	const quoted = yaml.SingleQuotedStyle | yaml.DoubleQuotedStyle | yaml.LiteralStyle | yaml.FoldedStyle
	if n.Style&(quoted|yaml.TaggedStyle) != 0 { // a value with a tag is nearly always marked as text
		return text
	}
	switch v := n.Value; {
	case slices.Contains(nulls, v):
		return null
	case slices.Contains(trues, v), slices.Contains(falses, v):
		return boolean
	case strings.IndexByte("+-.0123456789", v[0]) < 0:
		return text
	case isInteger(v):
		return integer
	case floatForm.MatchString(strings.ReplaceAll(v, "_", "")), infinite.MatchString(v):
		return float
	}
	return text
}

func isInteger(v string) bool {
	_, err := parseInteger(v)
	return err == nil
}

// parseInteger reads an integer, which may be octal, hexadecimal or binary, and have underscores.
func parseInteger(v string) (int64, error) {
	return strconv.ParseInt(strings.ReplaceAll(v, "_", ""), 0, 64)
}

// anyOf returns n, a part of the field metadata, as encoding/json would: map[string]any, []any, float64, bool, string or nil. n
// may be an alias: anyOf resolves it.
func (r *reader) anyOf(n *yaml.Node) any {
	n = r.resolve(n)
	switch n.Kind {
	case yaml.MappingNode:
		all := make(map[string]any)
		for _, f := range r.fields(n) {
			all[f.name] = r.anyOf(f.value)
		}
		return all
	case yaml.SequenceNode:
		all := make([]any, 0, len(n.Content))
		for _, item := range n.Content {
			all = append(all, r.anyOf(item))
		}
		return all
	}
	switch kindOf(n) {
	case null:
		return nil
	case boolean:
		return slices.Contains(trues, n.Value)
	case integer:
		i, _ := parseInteger(n.Value)
		return float64(i)
	case float:
		if f, err := strconv.ParseFloat(strings.ReplaceAll(n.Value, "_", ""), 64); err == nil {
			return f
		}
	}
	return n.Value
}
