package filewatch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// create makes files below dir. "a -> b" is a link.
func create(t *testing.T, dir string, files ...string) {
	t.Helper()
	for _, file := range files {
		name, target, isLink := strings.Cut(file, " -> ")
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if err == nil && isLink {
			_ = os.Remove(path)
			err = os.Symlink(target, path)
		} else if err == nil {
			err = os.WriteFile(path, []byte(file), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func isText(name string) bool { return filepath.Ext(name) == ".md" }

func TestList(t *testing.T) {
	for name, c := range map[string]struct {
		files []string
		want  []Entry
	}{
		"ConfigMap": {
			[]string{"..1/a", "..1/teams/x/b", "..0/old", "..data -> ..1", "a -> ..data/a", "teams -> ..data/teams"},
			[]Entry{{"a", File}, {"teams/x/b", File}},
		},
		"several paths to a file": {
			[]string{"v2/sub/a", "current -> v2", "part -> v2/sub", "z -> v2/sub/a"},
			[]Entry{{"v2/sub/a", File}},
		},
		"outside": {
			[]string{"../out/sub/a", "../out/back -> ../rules", "inner -> ../out/sub", "outer -> ../out", "z"},
			[]Entry{{"inner/a", File}, {"z", File}},
		},
		"loops": {
			[]string{"sub/a", "../other", "self -> .", "sub/up -> ..", "parent -> ..", "x -> y", "y -> x"},
			[]Entry{{"parent", Loop}, {"sub/a", File}, {"x", Broken}, {"y", Broken}},
		},
		"loop outside": {
			[]string{"../out/other", "../out/sub/a", "../out/sub/up -> ..", "sub -> ../out/sub"},
			[]Entry{{"sub/a", File}, {"sub/up", Loop}},
		},
		"not read": {
			[]string{"a.md", "b -> a.md", "gone.md -> none", "gone -> none", ".#lock -> none", "null -> " + os.DevNull},
			[]Entry{{"a.md", Ignored}, {"b", File}, {"gone", Broken}, {"gone.md", Ignored}, {"null", Special}},
		},
	} {
		dir := filepath.Join(t.TempDir(), "rules")
		create(t, dir, c.files...)
		got, err := List(dir, isText)
		for i := range got {
			got[i].Path = strings.TrimPrefix(got[i].Path, dir+separator)
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, c.want)
		}
	}
}

// reads returns how often a caller that polls for a while reads the files.
func reads(w *Watcher, fails bool) (n int) {
	for range 3 * missingCalls {
		if w.Changed() {
			n++
			w.BeginRead()
			if fails {
				w.ReadFailed()
			}
		}
	}
	return n
}

func TestEachChangeOfLinksIsReadOnce(t *testing.T) {
	dir := t.TempDir()
	w := NewIgnoring(dir, isText)
	for _, step := range []struct {
		files []string
		fails bool
		want  int
	}{
		{[]string{"..1/teams/a", "..data -> ..1", "teams -> ..data/teams"}, false, 1},
		{[]string{"..1/teams/b"}, false, 1},
		{[]string{"..2/teams/a", "..2/teams/b", "..data -> ..2"}, false, 1},
		{[]string{"README.md -> none", "notes.md", ".#a -> none", "up -> .."}, false, 0},
		{[]string{"..2/teams/c"}, false, 1},
		{[]string{"d -> ..data/d"}, true, 1},
		{[]string{"..2/d"}, false, 1},
	} {
		create(t, dir, step.files...)
		if got := reads(w, step.fails); got != step.want {
			t.Errorf("after %q the files are read %d times, want %d", step.files, got, step.want)
		}
	}
}

func TestAWatchedLinkThatBreaksIsReadOnce(t *testing.T) {
	dir := t.TempDir()
	create(t, dir, "a", "policy -> a")
	w := New(filepath.Join(dir, "policy"))
	w.BeginRead()
	for range 2 {
		create(t, dir, "policy -> none")
		if got := reads(w, true); got != 1 {
			t.Errorf("the broken link is read %d times", got)
		}
		create(t, dir, "policy -> a")
		if got := reads(w, false); got != 1 {
			t.Errorf("the restored link is read %d times", got)
		}
	}
}
