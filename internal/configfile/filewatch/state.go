package filewatch

import (
	"io/fs"
	"os"
	"time"
)

// A state is what the file system says of a file at one time.
type state struct {
	info    fs.FileInfo
	changed time.Time // the ctime, which programs cannot set, unlike the modification time; zero if the system has none
}

// stateOf returns the state of the file at path, and follows symbolic links.
func stateOf(path string) (*state, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	changed, err := changeTime(path)
	return &state{info, changed}, err
}

// isPipe reports whether s is the state of a pipe. s may be nil, for no file.
func (s *state) isPipe() bool { return s != nil && s.info.Mode()&fs.ModeNamedPipe != 0 }

// same reports whether s and other are of the same file, unchanged, or both are nil.
func (s *state) same(other *state) bool {
	if s == nil || other == nil {
		return s == other
	}
	return os.SameFile(s.info, other.info) && s.info.Size() == other.info.Size() &&
		s.info.ModTime().Equal(other.info.ModTime()) && s.changed.Equal(other.changed)
}
