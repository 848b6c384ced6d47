package filewatch

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A Kind says what [List] found at a path.
type Kind int

// The kinds of entries. A reader must read File and Broken, for which it gets an error.
const (
	File    Kind = iota // a regular file, or a link to one
	Broken              // a link whose target can't be reached
	Ignored             // a file or link whose name the caller ignores
	Special             // a pipe, socket or device
	Loop                // a link to a folder that contains the link or the listed folder
)

// An Entry is a result of [List].
type Entry struct {
	Path string // begins with the listed folder, and has no links resolved
	Kind Kind
}

// List returns the entries in and below a folder, sorted by path. A reader and its [Watcher] both
// use it, so they agree on which files matter. ignore, which may be nil, gets the names of files and
// links.
//
// List follows links, also those that leave the folder. It lists a file once even if several paths
// lead to it, and prefers a path without linked folders. It leaves out names that begin with a dot:
// Kubernetes keeps the contents of a ConfigMap in such folders, and links to them.
func List(folder string, ignore func(name string) bool) ([]Entry, error) {
	root, err := resolve(folder)
	if err != nil {
		return nil, err
	}
	l := lister{root: root, ignore: ignore, seen: make(map[string]bool), pending: []location{{folder, root}}}
	for i := 0; i < len(l.pending); i++ {
		if err := l.addFolder(l.pending[i]); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(l.entries, func(a, b Entry) int {
		return slices.Compare(strings.Split(a.Path, separator), strings.Split(b.Path, separator))
	})
	return l.entries, nil
}

const separator = string(filepath.Separator)

// A location is a path as it was found, and the same path with all links resolved.
type location struct{ path, target string }

type lister struct {
	root    string // resolved
	ignore  func(name string) bool
	seen    map[string]bool // resolved paths of the listed files and folders
	pending []location      // the root, and then the linked folders
	entries []Entry
}

func (l *lister) addFolder(folder location) error {
	if l.seen[folder.target] {
		return nil
	}
	l.seen[folder.target] = true
	children, err := os.ReadDir(folder.path)
	if err != nil {
		return err
	}
	for _, child := range children {
		name := child.Name()
		at := location{filepath.Join(folder.path, name), filepath.Join(folder.target, name)}
		switch {
		case strings.HasPrefix(name, "."):
		case child.IsDir():
			if err := l.addFolder(at); err != nil {
				return err
			}
		case l.ignore != nil && l.ignore(name):
			l.add(at, Ignored)
		case child.Type()&fs.ModeSymlink != 0:
			l.addLink(at)
		default:
			l.addFile(at, child.Type())
		}
	}
	return nil
}

func (l *lister) addLink(link location) {
	info, err := os.Stat(link.path)
	if err != nil {
		l.add(link, Broken)
		return
	}
	target, err := resolve(link.path)
	switch {
	case err != nil:
		l.add(link, Broken)
	case !info.IsDir():
		l.addFile(location{link.path, target}, info.Mode())
	case l.seen[target]:
	case contains(target, link.target) || contains(target, l.root):
		l.add(link, Loop)
	default:
		l.pending = append(l.pending, location{link.path, target})
	}
}

func (l *lister) addFile(file location, mode fs.FileMode) {
	switch {
	case !mode.IsRegular():
		l.add(file, Special)
	case !l.seen[file.target]:
		l.seen[file.target] = true
		l.add(file, File)
	}
}

func (l *lister) add(at location, kind Kind) {
	l.entries = append(l.entries, Entry{at.path, kind})
}

// resolve returns the absolute path without links.
func resolve(path string) (string, error) {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(absolute)
}

// contains reports whether path is below folder. Both are resolved.
func contains(folder, path string) bool {
	return strings.HasPrefix(path, strings.TrimSuffix(folder, separator)+separator)
}
