// Package accesslog writes lines to a file or a pipe without ever making the caller wait. A line is
// written whole or reported as dropped.
package accesslog

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"time"
)

const (
	// maxQueued is how many bytes may wait to be written, which is about 20,000 lines.
	maxQueued = 8 << 20
	// maxWrite is the most that Linux writes to a pipe in one piece. So a process that exits while
	// its reader is stuck leaves no half line.
	maxWrite = 4096
	// closeTimeout is how long Close waits for the queue to be written.
	closeTimeout = 2 * time.Second
)

var (
	errQueueFull = errors.New("the output is too slow, or nothing is reading it")
	errClosed    = errors.New("the gateway stopped before the lines were written")
)

// Hooks report a Log's trouble. They may be called from several goroutines at a time.
type Hooks struct {
	Dropped      func(lines int, cause error)
	ReopenFailed func(err error) // lines still go to the rotated file
}

// A Log queues lines, and writes them in order from a goroutine of its own. It is safe for concurrent use.
type Log struct {
	hooks Hooks
	out   output
	wake  chan struct{} // has an element if there is news for run
	done  chan struct{} // closed when run has returned

	mu        sync.Mutex // guards the rest; never held during a write
	queue     bytes.Buffer
	writing   int // lines that have left the queue, and are being written
	closing   bool
	abandoned bool // Close has reported the remaining lines as dropped
}

// New returns a Log that writes to w. The caller must close it, which leaves w open.
func New(w io.Writer, hooks Hooks) *Log { return start(output{to: w}, hooks) }

// Open returns a Log that appends to the file at path, and creates it if needed. When the path no
// longer names that file, as after a rotation, the Log opens it again. The caller must close it.
func Open(path string, hooks Hooks) (*Log, error) {
	out := output{path: path}
	if err := out.open(); err != nil {
		return nil, err
	}
	return start(out, hooks), nil
}

func start(out output, hooks Hooks) *Log {
	l := &Log{hooks: hooks, out: out, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go l.run()
	return l
}

// Add queues a copy of line, whose only line break must be its last byte.
func (l *Log) Add(line []byte) {
	var cause error
	l.mu.Lock()
	switch {
	case l.closing:
		cause = errClosed
	case l.queue.Len()+len(line) > maxQueued:
		cause = errQueueFull
	default:
		l.queue.Write(line)
	}
	l.mu.Unlock()
	if cause != nil {
		l.hooks.Dropped(1, cause)
	}
	l.notify()
}

// Close writes the queued lines. Those that are left after closeTimeout are reported as dropped.
func (l *Log) Close() {
	l.mu.Lock()
	l.closing = true
	l.mu.Unlock()
	l.notify()
	select {
	case <-l.done:
		return
	case <-time.After(closeTimeout):
	}
	l.mu.Lock()
	left := l.writing + countLines(l.queue.Bytes())
	l.queue, l.writing, l.abandoned = bytes.Buffer{}, 0, true
	l.mu.Unlock()
	if left > 0 {
		l.hooks.Dropped(left, errClosed)
	}
}

func (l *Log) notify() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *Log) run() {
	defer close(l.done)
	defer l.out.close()
	var lines []byte
	for closing := false; !closing; {
		<-l.wake
		for lines, closing = l.next(lines); len(lines) > 0; lines, closing = l.next(lines) {
			l.write(lines)
		}
	}
}

// next moves whole lines from the queue into buffer: maxWrite bytes at most, or one longer line.
func (l *Log) next(buffer []byte) (lines []byte, closing bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	queued := l.queue.Bytes()
	n := bytes.LastIndexByte(queued[:min(len(queued), maxWrite)], '\n') + 1
	if n == 0 {
		n = bytes.IndexByte(queued, '\n') + 1
	}
	buffer = append(buffer[:0], l.queue.Next(n)...)
	l.writing = countLines(buffer)
	return buffer, l.closing
}

func (l *Log) write(lines []byte) {
	if err := l.out.followRotation(); err != nil {
		l.hooks.ReopenFailed(err)
	}
	lost, err := l.out.write(lines)
	l.mu.Lock()
	reported := l.abandoned
	l.writing = 0
	l.mu.Unlock()
	if lost > 0 && !reported {
		l.hooks.Dropped(lost, err)
	}
}

func countLines(b []byte) int { return bytes.Count(b, []byte("\n")) }
