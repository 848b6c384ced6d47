package yamlfile

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

var (
	beforeComma = regexp.MustCompile(`^[0-9]{1,3}$`)
	afterComma  = regexp.MustCompile(`^[0-9]{1,3} ?[A-Za-z]{0,9}$`)
)

// isCutOffNumber reports whether the name at index i of a mapping's content is the rest of a number. YAML
// reads {limit: 1,000} as a limit of 1, and a field 000 without a value.
func isCutOffNumber(mapping *yaml.Node, i int) bool {
	all := mapping.Content
	if i >= len(all) || mapping.Style&yaml.FlowStyle == 0 || !isNull(all[i+1]) {
		return false
	}
	before := all[i-1]
	if isNull(before) {
		before = all[i-2]
	}
	return afterComma.MatchString(all[i].Value) && beforeComma.MatchString(before.Value)
}

// reportCutOffNumber reports f, the field of mapping whose number continues with the name at index i. It
// returns the index of the last part of the number.
func (d *Decoder) reportCutOffNumber(f Field, mapping *yaml.Node, i int) (last int) {
	parts := []string{f.Value.Value}
	for ; isCutOffNumber(mapping, i); i += 2 {
		parts = append(parts, mapping.Content[i].Value)
	}
	const cause = "is cut off, because a comma ends a value inside braces"
	if number := strings.Join(parts, ","); PlainNumber(number) != "" {
		d.Report(f, "%s: write %s or %q", cause, PlainNumber(number), number)
	} else {
		d.Report(f, "%s: put it in quotes", cause)
	}
	return i - 2
}
