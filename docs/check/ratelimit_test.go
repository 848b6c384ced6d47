package check_test

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The table of environment variables in envoy-gateway.md has the variables that the program reads by the name ratelimit, and no others. … stands for any text.
func TestVariablesOfRatelimitAreThoseOfTheProgram(t *testing.T) {
	_, section, _ := strings.Cut(read(t, "docs/envoy-gateway.md"), "\n### Environment variables\n")
	_, list, _ := strings.Cut(section, "\n| ")
	list, _, _ = strings.Cut(list, "\n\n")
	listed := submatches("`([A-Z][A-Z_…]+)`", list)
	known := submatches(`"([A-Z]+_[A-Z_]*[A-Z]|HOST|PORT)"`, read(t, "cmd/sluice/internal/servecmd/ratelimitenv.go"))
	known = slices.DeleteFunc(known, func(name string) bool { return name == "GRPC_XDS_SOTW" }) // a value
	if len(known) < 20 {
		t.Fatalf("the program reads only %v", known)
	}
	covers := func(pattern, name string) bool {
		ok, err := path.Match(strings.ReplaceAll(pattern, "…", "*"), name)
		return ok && err == nil
	}
	for _, name := range known {
		if !slices.ContainsFunc(listed, func(pattern string) bool { return covers(pattern, name) }) {
			t.Errorf("the list lacks %s", name)
		}
	}
	for _, pattern := range listed {
		if !slices.ContainsFunc(known, func(name string) bool { return covers(pattern, name) }) {
			t.Errorf("the program does not read %s", pattern)
		}
	}
}

// The queries for Envoy Gateway's dashboard name metrics that nodes have.
func TestQueriesForEnvoyGatewayHaveMetrics(t *testing.T) {
	names := submatches(`\((sluice_\w+)`, read(t, "docs/envoy-gateway.md"))
	if len(names) < 3 {
		t.Fatalf("found only %v", names)
	}
	for _, name := range names {
		if !regexp.MustCompile("`"+name+`\{domain,(\w+,)*rule\}`).MatchString(read(t, "docs/reference/metrics.md")) || !strings.HasSuffix(name, "_total") {
			t.Errorf("docs/reference/metrics.md has no counter %s by domain and rule", name)
		}
	}
}

// submatches returns the first group of each match of the expression in text.
func submatches(expression, text string) (all []string) {
	for _, m := range regexp.MustCompile(expression).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}
