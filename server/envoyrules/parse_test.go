package envoyrules

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// In these, L stands for a good limit.
const goodLimit = "rate_limit: {unit: minute, requests_per_unit: 5}"

func parse(mergeDomains bool, texts ...string) (*Config, error) {
	var files []File
	for i, text := range texts {
		files = append(files, File{string(rune('a'+i)) + ".yaml", []byte(strings.ReplaceAll(text, "L", goodLimit))})
	}
	return parseAfter(nil, files, mergeDomains)
}

// The original refuses all of these too.
func TestMistakesAreNamedWithTheirLine(t *testing.T) {
	const head = "domain: d\ndescriptors:\n"
	for _, c := range []struct{ text, want string }{
		{"", "line 1: the file is empty"},
		{"# nothing\n", "line 1: the file is empty"},
		{"domain:\ndescriptors: []", "line 1: domain: is required"},
		{"- domain: d", "line 1: the file must be a mapping"},
		{"domain: d\nlimits: []", "line 2: limits: unknown field"},
		{"domain: d\ndescriptors: {key: a}", "line 2: descriptors: must be a list"},
		{"domain: d\ndescriptors:\n\t- key: a", "line 3: not YAML: found character that cannot start any token; the line is indented with a tab"},
		{"domain: d\ntiers: {free: {}}", "line 2: this seems to be a policy (for --policy)"},
		{head + "  - key: a\n    value: *\n    L", "line 4: not YAML: did not find expected alphabetic or numeric character; a value that begins with * needs quotes"},
		{head + "  - {key: a, value: */cart, L}", "line 3: not YAML: unknown anchor '/cart' referenced; a value that begins with * needs quotes"},
		{head + "  - value: a\n    L", "line 3: key: is required"},
		{head + "  - key: a\n    L\n  - key: a\n    L", `line 5: key: "a" already has a descriptor in a.yaml, line 3`},
		{head + "  - {key: a, value: b}\n  - key: a_b", `line 4: key: "a_b" already has a descriptor`},
		{head + "  - a", "line 3: descriptors: each item must be a mapping"},
		{head + "  - key: a\n    Value: b", "line 4: Value: unknown field"},
		{head + "  - key: a\n    value: 1.5", "line 4: value: numbers with a decimal point"},
		{head + "  - key: a\n    value: 99999999999999999999", "line 4: value: numbers with a decimal point, an exponent or too many digits"},
		{head + "  - key: a\n    value: [b]", "line 4: value: each item must be a mapping"},
		{head + "  - key: a\n    shadow_mode: 1\n    L", "line 4: shadow_mode: must be true or false"},
		{head + "  - key: a\n    shadow_mode: \"true\"\n    L", "line 4: shadow_mode: must be true or false"},
		{head + "  - key: a\n    share_threshold: true\n    L", "line 3: share_threshold: applies only to a value that contains the wildcard *"},
		{head + "  - key: a\n    metadata: [1]\n    L", "line 4: metadata: must be a mapping"},
		{head + "  - key: a\n    rate_limit: 5", "line 4: rate_limit: must be a mapping"},
		{head + "  - key: a\n    rate_limit:\n      requests_per_unit: 5", "line 5: unit: is required"},
		{head + "  - key: a\n    rate_limit:\n      requests_per_unit: 5\n      unit: minutes", `line 6: unit: is "minutes", must be second, minute`},
		{head + "  - key: a\n    rate_limit:\n      requests_per_unit: 5\n      unit: day\n      unit_multiplier: 0", "line 7: unit_multiplier: must be a whole number from 1 to"},
		{head + "  - key: a\n    rate_limit: {unit: day, unit_multiplier: 4294967296}", "line 4: unit_multiplier: must be a whole number from 1 to"},
		{head + "  - key: a\n    rate_limit:\n      unit: day\n      requests_per_unit: -5", "line 6: requests_per_unit: must be a whole number"},
		{head + "  - key: a\n    rate_limit:\n      unit: day\n      requests_per_unit: 1e3", "line 6: requests_per_unit: must be a whole number"},
		{head + "  - key: a\n    rate_limit:\n      unit: day\n      requests_per_unit: \"5\"", "line 6: requests_per_unit: must be a whole number"},
		{head + "  - key: a\n    rate_limit:\n      unlimited: true\n      unit: day", "line 6: unit: cannot be combined with unlimited"},
		{head + "  - key: a\n    rate_limit:\n      {unit: day, name: x, replaces: [{name: x}]}", "line 5: replaces: a rule cannot replace itself"},
		{head + "  - key: a\n    rate_limit:\n      {unit: day, replaces: [{}]}", "line 5: replaces: each item needs the name"},
		{"domain: d\ndescriptors: &a\n  - key: a\n    descriptors: *a", "line 4: the alias *a refers to a value that contains the alias itself"},
		{"domain: \x00", "line 1: the character U+0000"},
	} {
		_, err := parse(false, c.text)
		var wrong *Error
		if !errors.As(err, &wrong) || !strings.HasPrefix(err.Error(), "a.yaml: "+c.want) {
			t.Errorf("%q:\ngot  %v\nwant %s", c.text, err, c.want)
		}
	}
}

// The original takes all of these.
func TestWhatIsTaken(t *testing.T) {
	const head = "domain: d\ndescriptors:\n"
	for _, c := range []struct{ text, asked, want string }{
		{"\ufeff" + head + "  - key: a\r\n    L\r\n", "a=1", "5 minute"},
		{head + "  - key: 5\n    value: yes\n    L", "5=yes", "5 minute"},
		{head + "  - key: a\n    value: 010\n    L", "a=010", "5 minute"},
		{head + "  - key: a\n    value: ~\n    L", "a=x", "5 minute"},
		{head + "  - key: a\n    rate_limit: {unit: MINUTE, requests_per_unit: 1_000}", "a=1", "1000 minute"},
		{head + "  - key: a\n    rate_limit: {unit: Day, requests_per_unit: 010}", "a=1", "8 day"},
		{head + "  - key: a\n    rate_limit: {unit: YEAR, requests_per_unit: 3}", "a=1", "3 year"},
		{head + "  - key: a\n    rate_limit: {unit: second, unit_multiplier: 30, requests_per_unit: 2}", "a=1", "2 30 seconds"},
		{head + "  - key: a\n    rate_limit: {unlimited: yes, unit: none}", "a=1", "unlimited"},
		{head + "  - key: a\n    rate_limit: &l {unit: hour, requests_per_unit: 5}\n  - key: b\n    rate_limit: *l", "b=1", "5 hour"},
		{head + "  - &a\n    key: a\n    L\n  - <<: *a\n    key: b\n    rate_limit: {requests_per_unit: 9}", "b=1", "9 minute"},
		{head + "  - &a\n    key: a\n    L\n  - &b\n    key: b\n  - <<: [*a, *b]\n    value: x", "a=x", "5 minute"},
		{head + "  - key: a\n    L\n    rate_limit: {requests_per_unit: 7}", "a=1", "7 minute"},
		{head + "  - key: a\n    rate_limit:\n", "a=1", "none"},
	} {
		config, err := parse(false, c.text)
		if err != nil {
			t.Errorf("%q: %v", c.text, err)
			continue
		}
		got := "none"
		if r := config.Find("d", entriesOf(c.asked)); r != nil {
			got = "unlimited"
			if !r.Unlimited {
				got = strings.TrimPrefix(tierName(r.Limit, r.Unit), "=")
				got = strings.Split(got, "/")[0] + " " + r.Unit.String()
			}
		}
		if got != c.want {
			t.Errorf("%q: %s, want %s", c.text, got, c.want)
		}
	}
}

func TestWarnings(t *testing.T) {
	c, err := parse(false, `domain: d
descriptors:
  - key: a
    requests_per_unit: 5
    rate_limit: {unit: minute, replaces: [{name: nobody}]}
  - {key: b, value: c, descriptors: []}
  - {key: d, rate_limit: {unlimited: true}}
---
domain: e
`, "domain: f")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"a.yaml: line 8: a second YAML document", "a.yaml: line 4: requests_per_unit: has no effect here", "a.yaml: line 5: requests_per_unit: is missing",
		"a.yaml: line 6: b_c: has no rate_limit", `b.yaml: line 1: domain: "f" has no descriptors`, "a.yaml: line 3: replaces: no rule",
	}
	for i, w := range c.Warnings() {
		if i >= len(want) || !strings.HasPrefix(w.String(), want[i]) {
			t.Errorf("warning %d: %v", i, w)
		}
	}
	if len(c.Warnings()) != len(want) {
		t.Errorf("%d warnings, want %d", len(c.Warnings()), len(want))
	}
}

// A name that stands twice in a mapping takes what stood there before. That is no mistake, as it is none in envoyproxy/ratelimit.
func TestRepeatedNamesAreWarnedOf(t *testing.T) {
	c, err := parse(false, `domain: d
descriptors:
  - key: a
    rate_limit: &five {unit: minute, requests_per_unit: 5}
  - key: b
    rate_limit:
      <<: *five
      requests_per_unit: 6
descriptors:
  - key: c
    rate_limit: {unit: hour, requests_per_unit: 7}
`)
	if err != nil {
		t.Fatal(err)
	}
	if c.Find("d", entriesOf("a=1")) != nil || c.Find("d", entriesOf("c=1")) == nil {
		t.Error("not only the last descriptors count")
	}
	want := "a.yaml: line 9: descriptors: overrides the same field on line 2: remove one of the two"
	if w := c.Warnings(); len(w) != 1 || w[0].String() != want {
		t.Errorf("%v, want %s", w, want)
	}
}

func TestADomainInTwoFiles(t *testing.T) {
	a, b := "domain: d\ndescriptors:\n  - key: a\n    L\n", "domain: d\ndescriptors:\n  - key: b\n    L\n"
	if _, err := parse(false, a, b); err == nil || !strings.HasPrefix(err.Error(), `b.yaml: line 1: domain: "d" is also defined in a.yaml, line 1`) {
		t.Error(err)
	}
	c, err := parse(true, a, b)
	if err != nil || c.Find("d", entriesOf("a=1")) == nil || c.Find("d", entriesOf("b=1")) == nil {
		t.Error("merged:", err)
	}
	if _, err := parse(true, a, a); err == nil || !strings.HasPrefix(err.Error(), `b.yaml: line 3: key: "a" already has a descriptor in a.yaml, line 3`) {
		t.Error(err)
	}
}

// Aliases of aliases would be ten billion values.
func TestAliasesAreBounded(t *testing.T) {
	shorttest.Skip(t)
	text := "domain: d\nmetadata:\n  a0: &a0 x\n"
	for i := 1; i <= 10; i++ {
		text += fmt.Sprintf("  a%d: &a%d [%s]\n", i, i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 10))
	}
	text += "descriptors:\n  - key: a\n    metadata: {a: *a10}\n"
	if _, err := parse(false, text); err == nil || !strings.Contains(err.Error(), "too many values") {
		t.Error(err)
	}
}

func TestLoadReadsAFolder(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("README.md", "These are our *limits*.\n")
	write("shop.yaml~", "domain: shop\n")
	if _, err := Load(dir, false); err == nil || !strings.Contains(err.Error(), "the directory has no configuration") {
		t.Error("a folder without configurations:", err)
	}
	// As Kubernetes mounts a ConfigMap.
	write("..2026/shop.yaml", "domain: shop\n")
	write("team/api.yaml", "domain: api\n")
	write(".hidden", "not one of them")
	for link, to := range map[string]string{"..data": "..2026", "shop.yaml": "..data/shop.yaml"} {
		if err := os.Symlink(to, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	c, err := Load(dir, false)
	if err != nil || len(c.Domains()) != 2 || !c.Has("shop") || !c.Has("api") {
		t.Fatal(c, err)
	}
	for _, other := range []string{"README.md", "shop.yaml~"} {
		if !slices.ContainsFunc(c.Warnings(), func(p Problem) bool {
			return p.File == filepath.Join(dir, other) && strings.HasPrefix(p.Text, "was skipped")
		}) {
			t.Errorf("no warning says that %s is not read: %v", other, c.Warnings())
		}
	}
	one, err := Load(filepath.Join(dir, "shop.yaml"), false)
	if err != nil || len(one.Domains()) != 1 || one.Fingerprint() == "" {
		t.Error(one, err)
	}
	if _, err := Load(filepath.Join(dir, "none"), false); err == nil || !strings.Contains(err.Error(), "none: no such file") {
		t.Error(err)
	}
}

func TestFingerprintFollowsTheMeaning(t *testing.T) {
	of := func(text string) string {
		t.Helper()
		c, err := parse(false, "domain: d\ndescriptors:\n"+text)
		if err != nil {
			t.Fatal(err)
		}
		return c.Fingerprint()
	}
	first := of("  - key: a\n    L")
	if of("  # a remark\n  - L\n    key: \"a\"") != first {
		t.Error("another spelling has another fingerprint")
	}
	for _, other := range []string{"  - key: b\n    L", "  - key: a\n    shadow_mode: true\n    L", "  - key: a\n    rate_limit: {unit: minute, requests_per_unit: 6}"} {
		if of(other) == first {
			t.Errorf("%q has the same fingerprint", other)
		}
	}
}

// A field that is given very often is not copied each time: that would take minutes for a large file.
func TestAFieldThatIsGivenOften(t *testing.T) {
	const times = 5000
	var r reader
	root := r.document([]byte("domain: d\n" + strings.Repeat("rate_limit: {a: 1}\n", times)))
	allocated := testing.AllocsPerRun(1, func() {
		if all := r.fields(root); len(all) != 2 || len(all[1].value.Content) != 2*times {
			t.Errorf("%d fields", len(all))
		}
	})
	if allocated > times/10 {
		t.Errorf("%v allocations for %d values", allocated, times)
	}
}
