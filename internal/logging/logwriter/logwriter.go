// Package logwriter writes log lines without blocking or failing the process, even if the reader of its output has
// gone or does not read, or the disk is full.
package logwriter

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// writeTimeout is how long Write waits for its line to be written. Normally the line is written when Write returns,
	// so that it is not lost if the process crashes.
	writeTimeout = 10 * time.Millisecond
	// maxQueued is how many bytes may wait to be written.
	maxQueued = 1 << 20
	// closeTimeout is how long Close waits for the queue to be written.
	closeTimeout = 5 * time.Second
)

// A Writer passes lines to another writer, in their order. Write never fails, and never blocks for longer than 10 ms.
// If the other writer blocks, up to 1 MiB of lines is kept. Further lines are lost, and counted. A Writer is safe for
// concurrent use.
type Writer struct {
	out    io.Writer
	report func(w io.Writer, lost int)
	wake   chan struct{} // has an element if run should look at queue and closed
	done   chan struct{} // closed when all is written after Close

	mu       sync.Mutex // guards what follows
	queue    []line
	queued   int  // bytes in queue
	lost     int  // how many lines were lost since one was queued
	lagging  bool // a line took too long: no Write waits until the queue is empty
	closed   bool
	lastLoss time.Time
}

// A line is a log line that waits to be written.
type line struct {
	text    []byte
	lost    int           // lines that were lost just before this one
	written chan struct{} // closed when the line was written; nil: no Write waits for that
}

// New returns a Writer to out. When lines were lost and out accepts lines again, the Writer calls report, which must
// write a line that says how many. report may be nil. The caller must close the Writer.
func New(out io.Writer, report func(w io.Writer, lost int)) *Writer {
	w := &Writer{out: out, report: report, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go w.run()
	return w
}

// Write queues a copy of p, which should be a whole line, and waits up to 10 ms until it is written. It returns
// len(p) and nil even if the line is lost. It locks w.mu. While the other writer lags behind, it does not wait.
func (w *Writer) Write(p []byte) (int, error) {
	written := w.enqueue(p)
	if written == nil {
		return len(p), nil
	}
	timeout := time.NewTimer(writeTimeout)
	defer timeout.Stop()
	select {
	case <-written:
	case <-timeout.C:
		w.mu.Lock()
		w.lagging = w.lagging || len(w.queue) > 0 || !isClosed(written)
		w.mu.Unlock()
	}
	return len(p), nil
}

// enqueue queues a copy of p, or counts it as lost if the queue is full. It returns a channel that is closed when the line was
// written, or nil if Write should not wait: the line is lost, or out is too slow. It takes w.mu, and does not wait for out.
// After Close it drops p and returns nil.
func (w *Writer) enqueue(p []byte) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil
	}
	if w.queued+len(p) > maxQueued {
		w.lost, w.lastLoss = w.lost+1, time.Now()
		return nil
	}
	l := line{text: bytes.Clone(p), lost: w.lost}
	if !w.lagging {
		l.written = make(chan struct{})
	}
	w.queue = append(w.queue, l)
	w.queued += len(p)
	w.lost = 0
	w.notify()
	return l.written
}

// LastLoss returns when a line was last lost, or the zero time.
func (w *Writer) LastLoss() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastLoss
}

func (w *Writer) noteLoss() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastLoss = time.Now()
}

// notify wakes run. It does not block. It needs no lock.
func (w *Writer) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Close waits until all lines are written, for at most 5 seconds. It does not close the underlying writer. Lines that
// are written to a closed Writer are lost. Close locks w.mu, and may be called more than once.
func (w *Writer) Close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.notify()
	timeout := time.NewTimer(closeTimeout)
	defer timeout.Stop()
	select {
	case <-w.done:
	case <-timeout.C:
	}
}

// run writes the lines of the queue. It returns when the Writer is closed and the queue is empty. New starts it, once. It
// closes w.done when it returns.
func (w *Writer) run() {
	defer close(w.done)
	o := output{to: w.out, report: w.report}
	for {
		l, ok, closed := w.next()
		switch {
		case ok:
			if !o.write(l) {
				w.noteLoss()
			}
			if l.written != nil {
				close(l.written)
			}
		case closed:
			return
		default:
			<-w.wake
		}
	}
}

// next removes the oldest line from the queue and returns it. If the queue is empty but lines were lost since the last one, it
// returns a line without text, so that they are reported. Otherwise ok is false. closed says whether the Writer is closed. It
// takes w.mu, and does not wait for a line. An empty queue also ends w.lagging.
func (w *Writer) next() (l line, ok, closed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) > 0 {
		l, w.queue = w.queue[0], w.queue[1:]
		w.queued -= len(l.text)
		return l, true, w.closed
	}
	w.queue, w.lagging = nil, false
	l.lost, w.lost = w.lost, 0
	return l, l.lost > 0, w.closed
}

// output writes to the underlying writer, and remembers what it must report. Only the goroutine of run uses it.
type output struct {
	to     io.Writer
	report func(w io.Writer, lost int)
	lost   int  // how many lost lines were not reported yet
	torn   bool // only a part of the last line was written
}

// write reports the lines that were lost before l, and then writes l. If l cannot be written, it counts as lost. It blocks as
// long as o.to does. The caller closes l.written.
func (o *output) write(l line) (ok bool) {
	if o.lost += l.lost; o.lost > 0 && o.report != nil {
		var notice bytes.Buffer
		o.report(&notice, o.lost)
		if o.pass(notice.Bytes()) {
			o.lost = 0
		}
	}
	if ok = o.pass(l.text); !ok {
		o.lost++
	}
	return ok
}

// pass writes text, and reports whether all of it was written. If the last line was only written in part, it begins a
// new line first. For an empty text it writes nothing, and returns true. It blocks as long as o.to does, and counts no loss.
func (o *output) pass(text []byte) bool {
	if len(text) == 0 {
		return true
	}
	if o.torn {
		text = append([]byte("\n"), text...)
	}
	n, err := o.to.Write(text)
	if n > 0 {
		o.torn = n < len(text)
	}
	return err == nil
}

// isClosed reports whether c is closed. Nothing may be sent on c.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
