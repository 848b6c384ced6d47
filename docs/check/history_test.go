package check_test

import (
	"regexp"
	"strings"
	"testing"
)

// releaseMention matches a release of Sluice, such as 0.4.0, but not an address such as 10.0.1.0.
var releaseMention = regexp.MustCompile(`(^|[^\w.])0\.[1-9]\d*\.\d+\b`)

// The manual describes today's product. Commands may contain the current version.
func TestOnlyTheChangelogNamesEarlierReleases(t *testing.T) {
	current := strings.TrimSpace(read(t, "cmd/sluice/VERSION"))
	for _, page := range glob(t, "README.md", "docs/*.md", "docs/*/*.md", "bench/*.md", "deploy/*/*.md", "client/*.md", "clients/*/*.md") {
		for i, line := range strings.Split(read(t, page), "\n") {
			if releaseMention.MatchString(strings.ReplaceAll(line, current, "")) {
				t.Errorf("%s:%d names an earlier release, which belongs in CHANGELOG.md: %s", page, i+1, line)
			}
		}
	}
}
