package check_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
)

const (
	installPage     = "../../docs/install.md"
	operationsPage  = "../../docs/operations.md"
	persistencePage = "../../docs/persistence.md"
	chartReadme     = chart + "/README.md"
	manifestsReadme = "../manifests/README.md"
)

// pagesOfOperators have commands for a cluster of the chart.
var pagesOfOperators = []string{
	installPage, operationsPage, persistencePage, "../../docs/troubleshooting.md", "../../docs/security.md",
	chartReadme, manifestsReadme,
}

// codeBlocks returns the blocks of a Markdown file that are in a language.
func codeBlocks(t *testing.T, file, language string) (blocks []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllSubmatch(text, -1) {
		blocks = append(blocks, string(m[1]))
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no block in %s", file, language)
	}
	return blocks
}

// commandsUnder returns the shell blocks between a heading of a page and the next heading.
func commandsUnder(t *testing.T, page, heading string) (blocks []string) {
	t.Helper()
	_, section, _ := strings.Cut(string(must(os.ReadFile(page))(t)), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, m := range regexp.MustCompile("(?ms)^ *```sh\n(.*?)^ *```$").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands under %q", page, heading)
	}
	return blocks
}

func TestChartAcceptsTheValuesOfTheSizingGuide(t *testing.T) {
	v, err := common.ReadValues([]byte(codeBlocks(t, "../../docs/sizing.md", "yaml")[0]))
	if err != nil {
		t.Fatal(err)
	}
	_, container := nodes(t, objectsWith(t, v))
	if cpu := container.Resources.Requests.Cpu().String(); cpu != "250m" || flag(container, "max-keys") != "13000" {
		t.Errorf("a node requests %s of CPU, and has the arguments %q", cpu, container.Args)
	}
}
