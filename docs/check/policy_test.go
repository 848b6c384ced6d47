package check_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
)

// The page policy.md must list exactly the fields that the parser accepts.
func TestPolicyPageListsEveryField(t *testing.T) {
	accepted, listed := acceptedFields("", "%s"), listedFields(read(t, "docs/policy.md"))
	for _, field := range accepted {
		if !slices.Contains(listed, field) && !isInAnotherWindow(field) {
			t.Errorf("docs/policy.md lacks %s", field)
		}
	}
	for _, field := range listed {
		if !slices.Contains(accepted, field) {
			t.Errorf("docs/policy.md lists %s, which the parser rejects", field)
		}
	}
}

// isInAnotherWindow reports whether the field belongs to a window of a key or a meter. The page
// describes a window only once, for a tier.
var isInAnotherWindow = regexp.MustCompile(`^(keys\.windows|(keys|tiers)\.meters)\.(limit|per|burst|fixed)$`).MatchString

// listedFields returns the paths of the fields in the page's tables, such as tiers.windows.limit.
// A heading in code font names the parent of the fields below it.
func listedFields(page string) (fields []string) {
	parent := ""
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "## `") {
			parent = strings.Trim(line, "# `\n") + "."
		}
		if strings.HasPrefix(line, "| `") {
			for _, name := range submatches("`([^`]+)`", cells(line)[0]) {
				fields = append(fields, parent+strings.NewReplacer("[]", "", ".NAME", "").Replace(name))
			}
		}
	}
	return fields
}

// acceptedFields returns the paths of all fields that the parser accepts in and below one place of
// a policy. document is a policy with %s at that place.
func acceptedFields(parent, document string) (fields []string) {
	// The place holds a mapping or a list of mappings, either directly or under a name that users choose.
	for _, shape := range []string{"%s", "[%s]", "{one: %s}", "{one: [%s]}"} {
		place := fmt.Sprintf(document, shape)
		names := fieldsOfMapping(place)
		for _, name := range names {
			fields = append(fields, parent+name)
			fields = append(fields, acceptedFields(parent+name+".", fmt.Sprintf(place, "{"+neighbors(parent, name)+name+": %s}"))...)
		}
		if names != nil {
			break
		}
	}
	return fields
}

// neighbors returns the other fields that a mapping needs before the parser reads the named one.
func neighbors(parent, name string) string {
	switch {
	case parent == "" && name != "tiers":
		return "tiers: {one: {windows: [{limit: 1}]}}, "
	case parent == "keys." && name != "sha256":
		return "sha256: " + strings.Repeat("a", 64) + ", "
	}
	return ""
}

// fieldsOfMapping puts an unknown field at the %s of the document, and returns the fields that the
// parser suggests instead. It returns nil if the parser expects no mapping of fields there.
func fieldsOfMapping(document string) []string {
	const marker = "unknown field; the fields here are "
	suggestions := func(mapping string) (all []string) {
		var invalid *policy.Error
		if _, err := policy.Parse(fmt.Appendf(nil, document, mapping)); errors.As(err, &invalid) {
			for _, problem := range invalid.Problems {
				if names, ok := strings.CutPrefix(problem.Text, marker); ok {
					all = append(all, names)
				}
			}
		}
		return all
	}
	with, without := suggestions("{unheard: 1}"), suggestions("{}")
	if len(with) != 1 || len(without) != 0 {
		return nil
	}
	return strings.Split(with[0], ", ")
}
