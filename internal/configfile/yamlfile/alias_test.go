package yamlfile_test

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/configfile/yamlfile"
)

var withAliases = yamlfile.Format{MaxDepth: 8, MaxRepeated: 10_000}

// flatten returns the values of n in their order, with brackets around those of each list and mapping.
func flatten(n *yaml.Node) string {
	if n.Kind == yaml.ScalarNode {
		return n.Value
	}
	var parts []string
	for _, child := range n.Content {
		parts = append(parts, flatten(child))
	}
	return fmt.Sprint(parts)
}

func TestAliasesAndMergeKeys(t *testing.T) {
	const shared = "x-a: &a {p: 1, q: 1}\nx-more: {b: &b {q: 2, r: 2}}\n"
	for text, want := range map[string]string{
		shared + "v: *a":                         "v: {p: 1, q: 1}",
		shared + "v: {<<: *a, q: 3}":             "v: {p: 1, q: 3}",
		shared + "v: {q: 3, <<: *a}":             "v: {q: 3, p: 1}",
		shared + "v: {<<: [*a, *b]}":             "v: {p: 1, q: 1, r: 2}",
		shared + "v: {<<: [*b, *a]}":             "v: {q: 2, r: 2, p: 1}",
		shared + "v: &v {<<: *a}\nw: {<<: *v}":   "{v: {p: 1, q: 1}, w: {p: 1, q: 1}}",
		shared + "<<: *a\nv: [*b, {<<: {s: 4}}]": "{p: 1, q: 1, v: [{q: 2, r: 2}, {s: 4}]}",
		"a: &a {m: {p: 1}}\nv: {<<: *a, m: {}}":  "{a: {m: {p: 1}}, v: {m: {}}}",
		"a: &n 1\nb: &n 2\n*n : *n":              "{a: 1, b: 2, 2: 2}",
		"x-a: &a {p: 1, p: 2}\nv: {<<: *a}":      "v: {p: 1, p: 2}",
		"x-unused: &a 1\nx-typo: 1\n'<<': 2":     "{x-typo: 1, '<<': 2}",
	} {
		got, problem := withAliases.Load([]byte(text))
		plain, _ := withAliases.Load([]byte(want))
		if problem != nil {
			t.Errorf("%q: %v", text, problem)
		} else if flatten(got.Root) != flatten(plain.Root) || !got.Expanded || plain.Expanded {
			t.Errorf("%q: got %s, expanded: %t; want %s", text, flatten(got.Root), got.Expanded, want)
		}
	}
}

// nested returns 60 anchors, of which each has the previous one twice.
func nested(format string) string {
	text := "a0: &a0 {k: v}\n"
	for i := range 60 {
		text += fmt.Sprintf("a%d: &a%[1]d "+format+"\n", i+1, i)
	}
	return text
}

func TestInvalidAliases(t *testing.T) {
	const tooMany = ": the aliases up to here repeat more than 10000 values"
	longText := "a: &a " + strings.Repeat("x", 64_000) + "\nb: [" + strings.Repeat("*a, ", 10) + "]"
	for text, want := range map[string]string{
		"a: &sk_live_a\n  - *sk_live_a":    "line 2: this alias is inside the value that it refers to, which begins on line 1",
		"&a {b: &b {<<: *a}}":              "line 1: this alias is inside the value",
		"a: *sk_live_a\nb: &sk_live_a 1":   "line 1: not YAML: an alias (*name) needs an anchor (&name) earlier in the file",
		"a: &a [1]\nb: {<<: *a}":           "line 2: << must be followed by a mapping or a list of mappings",
		"a: {<<: base}":                    "line 1: << must be followed by",
		"a: &a {}\nb:\n  <<: *a\n  <<: *a": "line 4: << is given twice, first on line 3: write one list",
		nested("[*a%[2]d, *a%[2]d]"):       "line 12" + tooMany,
		nested("{<<: [*a%[2]d, *a%[2]d]}"): "line 11" + tooMany,
		longText:                           "line 2" + tooMany,
	} {
		_, problem := withAliases.Load([]byte(text))
		if problem == nil || !strings.HasPrefix(problem.String(), want) || strings.Contains(problem.Text, "sk_live") {
			t.Errorf("%.60q: got %v, want %s", text, problem, want)
		}
	}
}
