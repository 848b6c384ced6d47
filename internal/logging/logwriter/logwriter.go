// Package logwriter writes log lines without blocking or failing the process, even if nothing reads
// the output or the disk is full. It serves the program's own log and the gateway's access log.
package logwriter

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"sync"
	"time"
)

const (
	// writeTimeout is how long Write waits for its line to be written.
	writeTimeout = 10 * time.Millisecond
	// maxWrite is the most that Linux writes to a pipe in one piece. So a process that exits while
	// its reader is stuck leaves no half line.
	maxWrite = 4096
)

// The size of the queue in bytes, and how long Close waits for it to be written.
const (
	maxQueued, closeTimeout             = 1 << 20, 5 * time.Second
	maxAccessQueued, accessCloseTimeout = 8 << 20, 2 * time.Second // about 20,000 lines
)

var (
	errQueueFull = errors.New("the output is too slow, or nothing is reading it")
	errClosed    = errors.New("the gateway stopped before the lines were written")
)

// Hooks report an access log's trouble. They may be called from several goroutines at a time.
type Hooks struct {
	Dropped      func(lines int, cause error)
	ReopenFailed func(err error) // lines still go to the rotated file
}

// A Writer queues lines, and writes them in order from a goroutine of its own. It drops the lines
// that don't fit into the queue or can't be written. It is safe for concurrent use, and must be closed.
type Writer struct {
	out          output
	hooks        Hooks
	notice       func(w io.Writer, lost int)
	maxQueued    int
	closeTimeout time.Duration
	wake         chan struct{} // has an element if there is news for run
	done         chan struct{} // closed when run has returned

	mu       sync.Mutex // guards the rest; never held during a write
	queue    bytes.Buffer
	writing  int           // lines that have left the queue, and are being written
	flushed  chan struct{} // closed when the queue has been written; nil if no Write waits for that
	lagging  bool          // a Write has timed out, so none waits until the queue is empty
	closing  bool
	lost     int // dropped lines that no notice has reported
	ahead    int // bytes in the queue that come before the first of those lines
	lastLoss time.Time
}

// New returns a Writer for a program's log. When out accepts lines again after some were dropped,
// the Writer calls notice, which must write a line that says how many. notice may be nil.
func New(out io.Writer, notice func(w io.Writer, lost int)) *Writer {
	return start(&Writer{out: output{to: out}, notice: notice, maxQueued: maxQueued, closeTimeout: closeTimeout})
}

// NewAccessLog returns a Writer with a longer queue, which reports dropped lines only to hooks.
func NewAccessLog(out io.Writer, hooks Hooks) *Writer { return startAccessLog(output{to: out}, hooks) }

// OpenAccessLog is [NewAccessLog] for the file at path, which it creates or appends to. When the
// path no longer names that file, as after a rotation, the Writer opens it again.
func OpenAccessLog(path string, hooks Hooks) (*Writer, error) {
	out := output{path: path}
	if err := out.open(); err != nil {
		return nil, err
	}
	return startAccessLog(out, hooks), nil
}

func startAccessLog(out output, hooks Hooks) *Writer {
	return start(&Writer{out: out, hooks: hooks, maxQueued: maxAccessQueued, closeTimeout: accessCloseTimeout})
}

func start(w *Writer) *Writer {
	w.wake, w.done = make(chan struct{}, 1), make(chan struct{})
	go w.run()
	return w
}

// Add queues a copy of line, which should end with a line break. It never waits for the output.
func (w *Writer) Add(line []byte) { w.enqueue(line, false) }

// Write is like Add, but waits up to 10 ms until the line is written, so that it isn't lost if the
// process crashes. It doesn't wait while the output lags behind, and never returns an error.
func (w *Writer) Write(line []byte) (int, error) {
	if flushed := w.enqueue(line, true); flushed != nil {
		select {
		case <-flushed:
		case <-time.After(writeTimeout):
			w.mu.Lock()
			w.lagging = w.lagging || w.flushed == flushed
			w.mu.Unlock()
		}
	}
	return len(line), nil
}

// enqueue queues or drops a line. It returns the channel to wait for, or nil.
func (w *Writer) enqueue(line []byte, wait bool) (flushed chan struct{}) {
	var cause error
	w.mu.Lock()
	switch {
	case w.closing:
		cause = errClosed
	case w.queue.Len()+len(line) > w.maxQueued:
		cause = errQueueFull
		w.noteLossLocked(1, w.queue.Len())
	default:
		w.queue.Write(line)
		if wait && !w.lagging {
			if w.flushed == nil {
				w.flushed = make(chan struct{})
			}
			flushed = w.flushed
		}
	}
	w.mu.Unlock()
	if cause != nil {
		w.reportDropped(1, cause)
	}
	w.notify()
	return flushed
}

// LastLoss returns when a line was last dropped, or the zero time.
func (w *Writer) LastLoss() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastLoss
}

// Close waits a few seconds for the queued lines to be written, and drops the rest. It closes only a
// file that the Writer has opened. It may be called more than once.
func (w *Writer) Close() {
	w.mu.Lock()
	w.closing = true
	w.mu.Unlock()
	w.notify()
	select {
	case <-w.done:
	case <-time.After(w.closeTimeout):
		w.mu.Lock()
		left := w.writing + countLines(w.queue.Bytes())
		w.queue, w.writing = bytes.Buffer{}, 0
		w.mu.Unlock()
		w.reportDropped(left, errClosed)
	}
}

func (w *Writer) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *Writer) noteLossLocked(lines, ahead int) {
	if w.lost == 0 || ahead < w.ahead {
		w.ahead = ahead
	}
	w.lost, w.lastLoss = w.lost+lines, time.Now()
}

func (w *Writer) reportDropped(lines int, cause error) {
	if lines > 0 && w.hooks.Dropped != nil {
		w.hooks.Dropped(lines, cause)
	}
}

func (w *Writer) run() {
	defer close(w.done)
	defer w.out.close()
	var lines []byte
	for closing := false; !closing; {
		<-w.wake
		for {
			w.writeNotice()
			if lines, closing = w.next(lines); len(lines) == 0 {
				break
			}
			w.write(lines)
		}
	}
}

// next moves the oldest lines from the queue into buffer: maxWrite bytes at most, or one longer
// line. If there are none, it ends the wait of Write.
func (w *Writer) next(buffer []byte) (lines []byte, closing bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	queued := w.queue.Bytes()
	if w.ahead > 0 {
		queued = queued[:min(len(queued), w.ahead)] // the notice comes next
	}
	n := cmp.Or(bytes.LastIndexByte(queued[:min(len(queued), maxWrite)], '\n')+1, bytes.IndexByte(queued, '\n')+1, len(queued))
	if n == 0 && w.flushed != nil {
		close(w.flushed)
		w.flushed, w.lagging = nil, false
	}
	buffer = append(buffer[:0], w.queue.Next(n)...)
	w.writing, w.ahead = countLines(buffer), max(w.ahead-n, 0)
	return buffer, w.closing
}

func (w *Writer) write(lines []byte) {
	if err := w.out.followRotation(); err != nil {
		w.hooks.ReopenFailed(err)
	}
	lost, err := w.out.write(lines)
	w.mu.Lock()
	lost, w.writing = min(lost, w.writing), 0 // none if Close has given up, and has reported them
	if err != nil {
		w.noteLossLocked(lost, 0)
	}
	w.mu.Unlock()
	w.reportDropped(lost, err)
}

// writeNotice writes how many lines were dropped, once the lines before them are written.
func (w *Writer) writeNotice() {
	if w.notice == nil {
		return
	}
	w.mu.Lock()
	lost, ahead := w.lost, w.ahead
	w.mu.Unlock()
	if lost == 0 || ahead > 0 {
		return
	}
	var text bytes.Buffer
	w.notice(&text, lost)
	if _, err := w.out.write(text.Bytes()); err == nil {
		w.mu.Lock()
		w.lost -= lost
		w.mu.Unlock()
	}
}

func countLines(b []byte) int { return bytes.Count(b, []byte("\n")) }
