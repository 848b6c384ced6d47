package logwriter

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// rotationGrace is how long a missing file is left for logrotate to create, with the owner and mode
// that it was configured with. It takes a file that it finds there for an error.
const rotationGrace = 100 * time.Millisecond

// An output is where a Writer's lines go. Only the Writer's goroutine uses it.
type output struct {
	to   io.Writer
	torn bool // it ends with half a line that could not be removed

	path   string // "": to is not the Writer's own file, and the rest is unset
	file   *os.File
	opened fs.FileInfo // of file
	failed time.Time   // when opening path last failed
}

// open replaces the file with that at path, unless that fails.
func (o *output) open() error {
	// O_APPEND follows a truncation. Without O_NONBLOCK, a named pipe would wait for its reader here.
	f, err := os.OpenFile(o.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o640) //nolint:gosec // a log shipper's group may read it
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	o.close()
	o.to, o.file, o.opened, o.torn = f, f, info, false
	return nil
}

func (o *output) close() {
	if o.file != nil {
		_ = o.file.Close()
	}
}

// followRotation opens path again if it no longer names the open file. After a failure it leaves
// the path alone for a second.
func (o *output) followRotation() error {
	if o.path == "" || time.Since(o.failed) < time.Second {
		return nil
	}
	info, err := os.Stat(o.path)
	if err == nil && os.SameFile(info, o.opened) {
		return nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		time.Sleep(rotationGrace)
	}
	if err = o.open(); err != nil {
		o.failed = time.Now()
	}
	return err
}

// write writes whole lines, and returns how many of them are lost and why.
func (o *output) write(lines []byte) (lost int, err error) {
	if o.torn {
		if _, err := o.to.Write([]byte("\n")); err != nil {
			return countLines(lines), err
		}
		o.torn = false
	}
	n, err := o.to.Write(lines)
	if half := n - (bytes.LastIndexByte(lines[:n], '\n') + 1); half > 0 && n < len(lines) {
		o.torn = !o.removeLast(half)
	}
	return countLines(lines[n:]), err
}

// removeLast takes back the last n bytes that were written, as when the disk became full within a
// line. It returns false if that is not possible.
func (o *output) removeLast(n int) bool {
	if o.file == nil {
		return false
	}
	end, err := o.file.Seek(0, io.SeekCurrent)
	if err != nil {
		return false
	}
	info, err := o.file.Stat()
	return err == nil && info.Size() == end && o.file.Truncate(end-int64(n)) == nil
}
