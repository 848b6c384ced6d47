// Package filewatch notices when a file has changed since it was read.
//
// It polls the state of the file and follows symbolic links. So it also notices when a link in a folder above
// the file changes, which is how Kubernetes updates a ConfigMap. Notifications of the file system would need a
// watch for each of those folders, and not every file system sends them.
package filewatch

import (
	"maps"
	"time"
)

// Interval is how often [Watcher.Changed] should be called.
const Interval = time.Second

// A Watcher watches a file, or the files that [List] finds in a folder. Its methods must not be called
// at the same time.
type Watcher struct {
	path   string
	ignore func(name string) bool

	read      map[string]*state // by path, when the files were last read; nil: they were not, or that failed
	readError string            // why BeginRead found no files; "" if it did, or if they are back
	last      map[string]*state // at the last call of Changed that found the path
	missing   int               // calls of Changed in a row that did not find the path
}

// missingCalls is after how many calls of [Watcher.Changed] in a row without a file the file counts as removed.
// Until then another program may be replacing it.
const missingCalls = 5

// New returns a Watcher for path. It reads no file, and all count as changed until the caller does.
func New(path string) *Watcher { return &Watcher{path: path} }

// NewIgnoring is New for a path that may be a folder, whose reader passes ignore to [List].
func NewIgnoring(path string, ignore func(name string) bool) *Watcher {
	return &Watcher{path: path, ignore: ignore}
}

// BeginRead notes the state of the files, for Changed to compare with. The caller must call it just before it reads
// them.
func (w *Watcher) BeginRead() {
	all, err := w.states()
	if err != nil { // reading them says what is wrong
		w.readError = err.Error()
		return
	}
	w.read, w.readError = all, ""
}

// ReadFailed makes the files count as changed until the next BeginRead. The caller must call it if it could not read
// one, because what makes the file readable, such as other permissions, need not change its state. If the
// path is missing or the folder has a broken link, another attempt can't succeed, so Changed waits for a change.
func (w *Watcher) ReadFailed() {
	if w.readError != "" || !hasBrokenLink(w.read) {
		w.read = nil
	}
}

// Changed reports whether the caller should read the files. That is so if one differs from what was read last, is new or gone,
// and nothing has changed since the last call: a file that is still being written is left alone. If the path is missing for a few
// calls, that counts as a change, so that the caller reads it and gets the error to report. A pipe never counts
// as changed, because it can be read only once. Changed reads no content, and stays true until the caller calls BeginRead.
func (w *Watcher) Changed() bool {
	all, err := w.states()
	if all[w.path].isPipe() || err != nil && w.read[w.path].isPipe() {
		return false
	}
	if err != nil {
		w.missing++
		return w.missing >= missingCalls && err.Error() != w.readError
	}
	w.missing, w.readError = 0, ""
	settled := sameStates(all, w.last)
	w.last = all
	return settled && !sameStates(all, w.read)
}

// IsPipe reports whether the path leads to a named pipe, or to one from a shell's <(command).
func (w *Watcher) IsPipe() bool {
	s, err := stateOf(w.path)
	return err == nil && s.isPipe()
}

// states returns the state of the watched file, or of the files in the watched folder, by their paths.
// The state of a broken link in the folder is nil.
func (w *Watcher) states() (map[string]*state, error) {
	top, err := stateOf(w.path)
	if err != nil {
		return nil, err
	}
	if !top.info.IsDir() {
		return map[string]*state{w.path: top}, nil
	}
	entries, err := List(w.path, w.ignore)
	if err != nil {
		return nil, err
	}
	all := make(map[string]*state, len(entries))
	for _, e := range entries {
		switch e.Kind {
		case File:
			if all[e.Path], err = stateOf(e.Path); err != nil {
				return nil, err
			}
		case Broken:
			all[e.Path] = nil
		case Ignored, Special, Loop:
		}
	}
	return all, nil
}

func hasBrokenLink(states map[string]*state) bool {
	for _, s := range states {
		if s == nil {
			return true
		}
	}
	return false
}

// sameStates reports whether a and b have the same files, unchanged. It returns false if one of them is nil.
func sameStates(a, b map[string]*state) bool {
	return a != nil && b != nil && maps.EqualFunc(a, b, (*state).same)
}
