// Package textfile reads files that people write: policies, settings, tokens and secrets. It handles the
// different ways in which editors and shells save text, but not what the text means.
package textfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// SmallFile is a limit for [Read], in bytes, that is enough for any file with secrets or certificates.
const SmallFile = 4 << 20

// A program must write and close a named pipe within pipeTimeout. Until one has opened the pipe, Read tries
// again every pipePoll.
const (
	pipeTimeout = 5 * time.Second
	pipePoll    = 10 * time.Millisecond
)

// Read returns the bytes of the file at path, unchanged. It returns an error if there are more than limit, which also
// stops it at files without an end such as /dev/zero. Its errors are of the type [*fs.PathError].
//
// On a named pipe Read blocks for at most 5 seconds. On a pipe that the shell passes as /dev/stdin or /dev/fd/N it
// blocks until the end, because a person may still have to type a passphrase.
func Read(path string, limit int64) ([]byte, error) { return readWithin(path, limit, pipeTimeout) }

// readWithin is Read with the timeout for named pipes as a parameter.
func readWithin(path string, limit int64, timeout time.Duration) ([]byte, error) {
	// Without O_NONBLOCK, opening a named pipe blocks until a program opens it for writing.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, explainOpen(path, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	var data []byte
	if info.Mode()&fs.ModeNamedPipe != 0 && !strings.HasPrefix(path, "/dev/") {
		data, err = readNamedPipe(f, limit, timeout)
	} else {
		data, err = io.ReadAll(io.LimitReader(f, limit+1))
	}
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("the file is too large: it must have at most %d bytes", limit)}
	}
	return data, nil
}

// explainOpen returns err, the error of opening the file at path, with what people need to correct it: who may not read the file,
// or from where a relative path counts. The result is a new *fs.PathError that wraps the cause. err must not be nil.
func explainOpen(path string, err error) error {
	cause := err
	if of, ok := errors.AsType[*fs.PathError](err); ok {
		cause = of.Err
	}
	folder, unknown := os.Getwd()
	switch {
	case errors.Is(err, fs.ErrPermission) && os.Geteuid() >= 0:
		cause = fmt.Errorf("%w: Sluice runs as user %d, which needs read access to the file", cause, os.Geteuid())
	case errors.Is(err, fs.ErrNotExist) && !filepath.IsAbs(path) && unknown == nil:
		cause = fmt.Errorf("%w in %s", cause, folder)
	}
	return &fs.PathError{Op: "open", Path: path, Err: cause}
}

// readNamedPipe returns at most limit+1 bytes from the named pipe f, which was opened with O_NONBLOCK. It blocks until the writer
// closes the pipe or that many bytes have come, and returns an error after timeout. The caller checks the length and closes
// f. As long as no program has opened the pipe for writing, reading it returns no bytes, so readNamedPipe tries again.
func readNamedPipe(f *os.File, limit int64, timeout time.Duration) ([]byte, error) {
	deadline := time.Now().Add(timeout)
	if err := f.SetReadDeadline(deadline); err != nil {
		return nil, err
	}
	for {
		data, err := io.ReadAll(io.LimitReader(f, limit+1))
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded) || len(data) == 0 && time.Now().After(deadline):
			err = fmt.Errorf("is a pipe that was not written and closed within %v: use a regular file", timeout)
			return nil, &fs.PathError{Op: "read", Path: f.Name(), Err: err}
		case err != nil || len(data) > 0:
			return data, err
		}
		time.Sleep(pipePoll)
	}
}
