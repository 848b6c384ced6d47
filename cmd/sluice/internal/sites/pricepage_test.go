package sites

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/gateway/config"
)

const pricePage = "../../../../docs/price-page.md"

var (
	snippet     = regexp.MustCompile("(?ms)^```yaml\n(.*?)^```$")
	exampleLink = regexp.MustCompile(`\]\(\.\./deploy/plans/([a-z-]+)\)`)
	// ruleField matches the fields that a rule's example must have too. It leaves out names that
	// users choose, such as those of tiers and meters.
	ruleField = regexp.MustCompile(`\b(burst|fixed|renews_on|time_zone|concurrent|max_body|any_key|organization|meters|` +
		`key_from|anonymous|public|unlimited|run|cost|also|models|usage|charge|on_denial|responses|respond|count|response_header):`)
)

// Each rule of the page is added to the page's first two files, and must then enforce its heading.
func TestPricePage(t *testing.T) {
	sections := strings.Split(readFile(t, pricePage), "\n### ")
	start, rules := sections[0], sections[1:]
	if len(rules) != len(ruleTests) {
		t.Errorf("the page has %d rules, and %d have a test", len(rules), len(ruleTests))
	}
	t.Run("the first two files", func(t *testing.T) { runSnippets(t, start, twoPlans) })
	for _, rule := range rules {
		heading, _, _ := strings.Cut(rule, "\n")
		sentence := strings.Trim(heading, `"`)
		t.Run(sentence, func(t *testing.T) {
			test, ok := ruleTests[sentence]
			if !ok {
				t.Fatal("add a test for this rule to ruleTests")
			}
			runSnippets(t, start+rule, test)
			checkExamples(t, rule)
		})
	}
}

// runSnippets runs test on a site whose two files consist of the snippets in text.
func runSnippets(t *testing.T, text string, test func(*site)) {
	files := mergeSnippets(t, text)
	onSite(t, files["policy.yaml"], files["gateway.yaml"], func(s *site) {
		cfg, err := config.Open(filepath.Join(s.Dir, "gateway.yaml")).Load()
		s.Must(err)
		for _, mistake := range append(cfg.Unusable(), cfg.Mistakes()...) {
			s.T.Errorf("sluice gateway check would warn: %+v", mistake)
		}
		test(s)
	})
}

// mergeSnippets returns the files that the snippets name in their first lines. A later snippet
// replaces the top-level fields that it has, except that it replaces tiers one by one.
func mergeSnippets(t *testing.T, text string) map[string]string {
	documents := map[string]map[string]any{"policy.yaml": {}, "gateway.yaml": {}}
	for _, match := range snippet.FindAllStringSubmatch(text, -1) {
		comment, _, _ := strings.Cut(match[1], "\n")
		document, ok := documents[strings.TrimPrefix(comment, "# ")]
		if !ok {
			t.Fatalf("a snippet must begin with # policy.yaml or # gateway.yaml:\n%s", match[1])
		}
		var fields map[string]any
		if err := yaml.Unmarshal([]byte(match[1]), &fields); err != nil {
			t.Fatalf("%v:\n%s", err, match[1])
		}
		if tiers, ok := document["tiers"].(map[string]any); ok {
			added, _ := fields["tiers"].(map[string]any)
			maps.Copy(tiers, added)
			delete(fields, "tiers")
		}
		maps.Copy(document, fields)
	}
	files := map[string]string{}
	for name, document := range documents {
		data, err := yaml.Marshal(document)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(data)
	}
	return files
}

// checkExamples requires that a rule links to tested examples, and that these use the rule's fields.
func checkExamples(t *testing.T, rule string) {
	var examples strings.Builder
	for _, link := range exampleLink.FindAllStringSubmatch(rule, -1) {
		examples.WriteString(readPlan(t, link[1], "policy.yaml"))
		examples.WriteString(readPlan(t, link[1], "gateway.yaml"))
	}
	if examples.Len() == 0 {
		t.Fatal("the rule links to no example in deploy/plans")
	}
	lines := strings.Join(snippet.FindAllString(rule, -1), "\n")
	for _, field := range ruleField.FindAllString(lines, -1) {
		if !strings.Contains(examples.String(), field) {
			t.Errorf("the rule has %q, but its examples don't", field)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
