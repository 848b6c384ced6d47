package envoyrules

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/configfile/yamlfile"
)

// A descriptor has the values of the fields of one mapping. A field that is absent, or has no value, is zero.
type descriptor struct {
	line               int // of domain
	domain, key, value string
	descriptors        *yaml.Node // a list
	limit              *yaml.Node // a mapping
	options
	valueToMetric, shared bool
	unit, name            string
	unitLine              int
	limitOf, multiplier   uint32
	limited, unlimited    bool
	replaces              *yaml.Node // a list
}

// descriptor reads the fields named in meant from the mapping n, and reports wrong values to r. The result is never nil. It warns
// of fields that belong elsewhere, and skips unknown ones: check reports those. n must be resolved, not an alias. Fields without
// a value stay zero, and nested descriptors and rate_limit are not read.
func (r *reader) descriptor(n *yaml.Node, meant ...string) *descriptor {
	d := new(descriptor)
	for _, f := range r.fields(n) {
		if !slices.Contains(meant, f.name) {
			if slices.Contains(names, f.name) {
				r.warn(f.line, f.name+": has no effect here; the fields are "+strings.Join(meant, ", "))
			}
			continue
		}
		v := r.resolve(f.value)
		if v.Kind == yaml.ScalarNode && kindOf(v) == null {
			continue
		}
		r.set(d, f, v)
	}
	return d
}

// set stores v, the resolved value of the field f, in d. For a wrong value it reports a mistake and stores zero. v must not be
// null: the caller skips such fields. An unknown name does nothing.
func (r *reader) set(d *descriptor, f field, v *yaml.Node) {
	switch f.name {
	case "domain":
		d.domain, d.line = r.text(f, v), f.line
	case "key":
		d.key = r.text(f, v)
	case "value":
		d.value = r.text(f, v)
	case "name":
		d.name = r.text(f, v)
	case "unit":
		d.unit, d.unitLine = r.text(f, v), f.line
	case "requests_per_unit":
		d.limitOf, d.limited = r.number(f, v, 0), true
	case "unit_multiplier":
		d.multiplier = r.number(f, v, 1)
	case "unlimited":
		d.unlimited = r.boolean(f, v)
	case "shadow_mode":
		d.shadow = r.boolean(f, v)
	case "quota_mode":
		d.quota = r.boolean(f, v)
	case "detailed_metric":
		d.detailed = r.boolean(f, v)
	case "value_to_metric":
		d.valueToMetric = r.boolean(f, v)
	case "share_threshold":
		d.shared = r.boolean(f, v)
	case "descriptors":
		d.descriptors = r.of(yaml.SequenceNode, f, v, "a list")
	case "replaces":
		d.replaces = r.of(yaml.SequenceNode, f, v, "a list")
	case "rate_limit":
		d.limit = r.of(yaml.MappingNode, f, v, "a mapping")
	case "metadata":
		if r.of(yaml.MappingNode, f, v, "a mapping") != nil {
			d.metadata, _ = r.anyOf(v).(map[string]any)
		}
	}
}

// of returns v if it is of that kind, or nil after it has reported that it is not. what names the kind in the report, as "a
// list".
func (r *reader) of(k yaml.Kind, f field, v *yaml.Node, what string) *yaml.Node {
	if v.Kind != k {
		r.report(f.line, f.name+": must be "+what)
		return nil
	}
	return v
}

// text reads text, which may look like a number or a boolean.
func (r *reader) text(f field, v *yaml.Node) string {
	if r.of(yaml.ScalarNode, f, v, "text") == nil {
		return ""
	}
	return v.Value
}

// boolean returns v, the resolved value of f, as a boolean of YAML 1.1. For anything else it reports a mistake and returns false.
func (r *reader) boolean(f field, v *yaml.Node) bool {
	if v.Kind != yaml.ScalarNode || kindOf(v) != boolean {
		r.report(f.line, f.name+": must be true or false, without quotes")
		return false
	}
	return slices.Contains(trues, v.Value)
}

// number returns v, the resolved value of f, as a whole number from minValue to math.MaxUint32. For anything else it reports a
// mistake and returns 0.
func (r *reader) number(f field, v *yaml.Node, minValue int64) uint32 {
	if v.Kind == yaml.ScalarNode && (kindOf(v) == integer || kindOf(v) == float) { // 08 is a float
		number := v.Value
		digits, ambiguous := yamlfile.Unpadded(number)
		if !ambiguous {
			number = digits
		}
		switch n, err := parseInteger(number); {
		case err == nil && n >= minValue && n <= math.MaxUint32:
			if ambiguous { // it stays octal, as in envoyproxy/ratelimit
				r.warn(f.line, fmt.Sprintf("%s: has a leading zero, so it is read as octal and means %d: write %[2]d or %s", f.name, n, digits))
			}
			return uint32(n)
		case ambiguous:
			r.report(f.line, f.name+": "+yamlfile.LeadingZero(digits))
			return 0
		}
	}
	if digits := yamlfile.PlainNumber(v.Value); digits != "" {
		r.report(f.line, f.name+": must be a whole number: write "+digits)
		return 0
	}
	r.report(f.line, fmt.Sprintf("%s: must be a whole number from %d to %d, without quotes", f.name, minValue, uint32(math.MaxUint32)))
	return 0
}
