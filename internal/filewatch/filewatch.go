// Package filewatch notices when a file has changed since it was read.
//
// It polls the state of the file and follows symbolic links. So it also notices when a link in a folder above
// the file changes, which is how Kubernetes updates a ConfigMap. Notifications of the file system would need a
// watch for each of those folders, and not every file system sends them.
package filewatch

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Interval is how often [Watcher.Changed] should be called.
const Interval = time.Second

// A Watcher watches a file, or all files in a folder and below it. In a folder, names that begin with a dot do not count.
// Its methods must not be called at the same time.
type Watcher struct {
	path string
	read map[string]*state // by path, when the files were last read; nil: they were not, or that failed
	last map[string]*state // at the last call of Changed that found the path

	missing int // calls of Changed in a row that did not find the path
}

// missingCalls is after how many calls of [Watcher.Changed] in a row without a file the file counts as removed.
// Until then another program may be replacing it.
const missingCalls = 5

// New returns a Watcher for path. It reads no file, and all count as changed until the caller does.
func New(path string) *Watcher { return &Watcher{path: path} }

// BeginRead notes the state of the files, for Changed to compare with. The caller must call it just before it reads
// them.
func (w *Watcher) BeginRead() {
	if all, err := statesOf(w.path); err == nil { // else reading them says what is wrong
		w.read = all
	}
}

// ReadFailed makes the files count as changed until the next BeginRead. The caller must call it if it could not read
// one, because what makes the file readable, such as other permissions, need not change its state.
func (w *Watcher) ReadFailed() { w.read = nil }

// Changed reports whether the caller should read the files. That is so if one differs from what was read last, is new or gone,
// and nothing has changed since the last call: a file that is still being written is left alone. If the path is missing for a few
// calls, that counts as a change until it is back, so that the caller reads it and gets the error to report. A pipe never counts
// as changed, because it can be read only once. Changed reads no content, and stays true until the caller calls BeginRead.
func (w *Watcher) Changed() bool {
	all, err := statesOf(w.path)
	if all[w.path].isPipe() || err != nil && w.read[w.path].isPipe() {
		return false
	}
	if err != nil {
		w.missing++
		return w.missing >= missingCalls
	}
	w.missing = 0
	settled := sameStates(all, w.last)
	w.last = all
	return settled && !sameStates(all, w.read)
}

// IsPipe reports whether the path leads to a named pipe, or to one from a shell's <(command).
func (w *Watcher) IsPipe() bool {
	s, err := stateOf(w.path)
	return err == nil && s.isPipe()
}

// statesOf returns the state of the file at path, or of all files in and below that folder, by their paths, which begin with
// path. In a folder it skips names that begin with a dot, and folders get no entry. After an error the map is nil or
// incomplete.
func statesOf(path string) (map[string]*state, error) {
	top, err := stateOf(path)
	if err != nil {
		return nil, err
	}
	all := make(map[string]*state)
	if !top.info.IsDir() {
		all[path] = top
		return all, nil
	}
	root := path + string(os.PathSeparator) // so a link to a folder is followed
	err = filepath.WalkDir(root, func(at string, entry fs.DirEntry, err error) error {
		switch hidden := strings.HasPrefix(entry.Name(), ".") && at != root; {
		case err != nil:
			return err
		case hidden && entry.IsDir():
			return filepath.SkipDir
		case hidden || entry.IsDir():
			return nil
		}
		all[at], err = stateOf(at)
		return err
	})
	return all, err
}

// sameStates reports whether a and b have the same files, unchanged. It returns false if one of them is nil.
func sameStates(a, b map[string]*state) bool {
	if a == nil || b == nil || len(a) != len(b) {
		return false
	}
	for path, s := range a {
		if !s.same(b[path]) {
			return false
		}
	}
	return true
}
