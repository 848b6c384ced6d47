//go:build gateways

package gateways_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// inBothVersions runs a test for the old and the current version of each program. All other tests
// use only the current version.
func inBothVersions(t *testing.T, list []*program, test func(*testing.T, *program)) {
	for _, p := range list {
		name, old := p.name, p.name
		if p.sluice != "" {
			name += "-simple"
		}
		if name == "traefik-simple" {
			old = "traefik2" // too old for the sample, and still in wide use
		}
		for version, file := range map[string]string{"old": old, "current": p.name} {
			t.Run(name+"/"+version, func(t *testing.T) {
				t.Parallel()
				inVersion := *p
				inVersion.path = installed(t, version, file)
				test(t, &inVersion)
			})
		}
	}
}

func (p *program) isTraefik2() bool { return filepath.Base(p.path) == "traefik2" }

// installed returns the path of a gateway that the script "install" has installed.
func installed(t *testing.T, version, name string) string {
	t.Helper()
	return builtFile(t, filepath.Join("bin/gateways", version, name), "install-gateways")
}

// builtFile returns the absolute path of a file that a target of the Makefile creates.
func builtFile(t *testing.T, file, target string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("../..", file))
	if err == nil {
		_, err = os.Stat(path)
	}
	if err != nil {
		t.Fatalf("%v: run make %s", err, target)
	}
	return path
}

// releases returns the commits of all releases of Sluice, oldest first.
func releases(t *testing.T) []string {
	t.Helper()
	makefile, err := os.ReadFile("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	commits := func(variable string) []string {
		return strings.Fields(string(regexp.MustCompile(`(?m)^` + variable + ` \?= (.+)`).FindSubmatch(makefile)[1]))
	}
	return append(commits("EARLIER"), commits("BASE")...)
}
