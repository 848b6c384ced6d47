//go:build gateways

package gateways_test

import (
	"os"
	"path/filepath"
	"testing"
)

// Users keep the gateway files that they have edited, through any number of upgrades. These are the
// commits of the releases that such files come from.
const (
	beforeAllowance       = "00633dd"
	beforeIdempotencyKeys = "df4ad5c7"
)

var releases = []string{beforeAllowance, "a6f9c3d4", beforeIdempotencyKeys, "02dab17f", "fe7ecd10", "5c8858a6"}

// inBothVersions runs a test for the old and the current version of each program. All other tests
// use only the current version.
func inBothVersions(t *testing.T, list []*program, test func(*testing.T, *program)) {
	for _, p := range list {
		name := p.name
		if p.sluice != "" {
			name += "-simple"
		}
		for _, version := range []string{"old", "current"} {
			t.Run(name+"/"+version, func(t *testing.T) {
				t.Parallel()
				inVersion := *p
				inVersion.path = installed(t, version, p.name)
				test(t, &inVersion)
			})
		}
	}
}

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
