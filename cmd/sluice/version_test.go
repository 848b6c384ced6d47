package main

import (
	"encoding/json"
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

// The program shows the version of the file VERSION, and all that has a version of its own has the same.
func TestVersion(t *testing.T) {
	t.Parallel()
	code, out, _ := command(t, "", "version", "-o", "json")
	var v versionJSON
	if err := json.Unmarshal([]byte(out), &v); err != nil || code != 0 || !strings.HasPrefix(v.Go, "go") {
		t.Fatalf("%d %s", code, out)
	}
	if !regexp.MustCompile(`^\d+\.\d+\.\d+$`).MatchString(v.Version) {
		t.Errorf("the version is %q: only three numbers mean the same to Debian, Helm, pip and npm", v.Version)
	}
	for file, line := range map[string]string{
		"cmd/sluice/VERSION":              v.Version,
		"cluster/peer/older.go":           "\tthisRelease = \"" + v.Version + `"`,
		"deploy/chart/Chart.yaml":         "version: " + v.Version,
		"clients/python/pyproject.toml":   `version = "` + v.Version + `"`,
		"clients/typescript/package.json": `  "version": "` + v.Version + `",`,
	} {
		text, err := os.ReadFile("../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains("\n"+string(text), "\n"+line+"\n") {
			t.Errorf("%s lacks the version of cmd/sluice/VERSION, in the line: %s", file, line)
		}
	}
}

// Operators can tell builds of one version apart, however they were made.
func TestNodesReportTheirCommit(t *testing.T) {
	t.Parallel()
	const hash = "0123456789abcdef0123456789abcdef01234567"
	checkout := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: hash}, {Key: "vcs.modified", Value: modified}}
	}
	for _, c := range []struct {
		module   string
		settings []debug.BuildSetting
		want     string
	}{
		{"v1.2.3", checkout("false"), "1.2.3+0123456789ab"},
		{"v1.2.3+dirty", checkout("true"), "1.2.3+0123456789ab-dirty"},
		{"v1.2.4-0.20260102030405-ba9876543210", nil, "1.2.3+ba9876543210"},
		{"v1.2.3", nil, "1.2.3"},
		{"(devel)", nil, "1.2.3"},
	} {
		v := versionJSON{Version: "1.2.3"}
		v.Commit, _ = commitOf(&debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings})
		if got := v.withCommit(); got != c.want {
			t.Errorf("%s, %v: %s, want %s", c.module, c.settings, got, c.want)
		}
	}
}
