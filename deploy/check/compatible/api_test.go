package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// sourceTree returns a folder with the given files, in a root module and the nested module bench.
func sourceTree(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	files["go.mod"] = "module github.com/overten/sluice\ngo 1.22\n"
	files["bench/go.mod"] = "module github.com/overten/sluice/bench\ngo 1.22\n"
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func wantLines(t *testing.T, got []string, err error, want ...string) {
	t.Helper()
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("error %v, got:\n%s\nwant:\n%s", err, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestEveryImportablePackageIsCompared(t *testing.T) {
	released := sourceTree(t, map[string]string{
		"any/depth/a.go":  "package depth; func F() {}",
		"bench/load/a.go": "package load; func F() {}",
		"gone/a.go":       "package gone",
		"grown/a.go":      "package grown; type T struct{}",
		"internals/a.go":  "package internals; type I interface{}",

		// Nobody can import these.
		"any/internal/x/a.go": "package x; func F() {}",
		"any/testdata/a.go":   "package x; func F() {}",
		"cmd/a.go":            "package main; func F() {}; func main() {}",
		"docs/a_test.go":      "package docs; func F() {}",
		"tools/go.mod":        "a module without packages must not be loaded",
	})
	today := sourceTree(t, map[string]string{
		"added/a.go":      "package added; func F() {}; func f() {}",
		"grown/a.go":      "package grown; type T struct{ N, n int }; func (T) M() {}",
		"internal/x/a.go": "package x; func F() {}",
		"any/depth/a.go":  "package depth; func G() {}",
		"bench/load/a.go": "package load; func F(int) {}",
		"internals/a.go":  "package internals; type I interface{ M() }",
	})
	got, err := goChanges(treeOf(t, released), treeOf(t, today))
	wantLines(t, got.breaks, err,
		"package any/depth: F: removed",
		"package bench/load: F: changed from func() to func(int)",
		"package gone: removed",
		"package internals: I.M: added")
	wantLines(t, got.added, err,
		"package added: the package itself",
		"package added: F",
		"package any/depth: G",
		"package grown: T.M",
		"package grown: T.N")
}

func TestTheBreaksBetweenTheFirstTwoReleasesAreFound(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	for commit, dir := range map[string]string{"00633dd": first, "a6f9c3d4": second} {
		if err := extract(t.Context(), "../../..", commit, dir); err != nil {
			t.Fatal(err)
		}
	}
	const removed = "package cluster/ownership: (*Machine).BypassedPartitions: removed"
	got, err := goChanges(treeOf(t, first), treeOf(t, second))
	wantLines(t, got.breaks, err, removed,
		"package cluster/ownership: Files.State: added",
		"package cluster/ownership: Store.BeginSection: added",
		"package cluster/ownership: Store.Sections: added",
		"package cluster/ownership: Store.StopAwaiting: added",
		"package server/metrics: Decisions.Count: changed from [8]uint64 to [16]uint64")

	// A removed name can be restored, so it stays a break although a release has shipped without it.
	permanent, err := permanentBreaks(treeOf(t, first), treeOf(t, second))
	wantLines(t, without(got.breaks, permanent), err, removed)
}
