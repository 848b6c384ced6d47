package journal

import (
	"os"
	"testing"
)

func TestOwner(t *testing.T) {
	write := func(dir, name string) {
		r := newRig(t, dir, func(c *Config) { c.Node = name })
		r.read()
		r.hold(0, 1)
		if err := r.Finish(t.Context(), true); err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	want := func(when, name string) {
		t.Helper()
		if got := Owner(dir); got != name {
			t.Errorf("%s: the owner is %q, want %q", when, got, name)
		}
	}
	want("without files", "")
	write(dir, "first")
	want("after one node", "first")
	backup := copyDir(t, dir)
	write(dir, "second")
	want("after another node", "second")

	if err := os.WriteFile(path(dir, 99), []byte("no count file"), 0o600); err != nil {
		t.Fatal(err)
	}
	want("with a damaged file", "second")

	entries, _ := os.ReadDir(backup)
	for _, e := range entries {
		data, _ := os.ReadFile(backup + "/" + e.Name())
		if err := os.WriteFile(dir+"/"+e.Name(), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want("after a backup was copied over the files", "first")
}
