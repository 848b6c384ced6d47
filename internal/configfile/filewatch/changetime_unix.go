//go:build unix

package filewatch

import (
	"io/fs"
	"time"

	"golang.org/x/sys/unix"
)

// changeTime returns the ctime of the file at path. It follows symbolic links.
func changeTime(path string) (time.Time, error) {
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil {
		return time.Time{}, &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	return time.Unix(stat.Ctim.Unix()), nil
}
