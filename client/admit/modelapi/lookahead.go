package modelapi

import (
	"io"
	"time"
)

// lookaheadWait is how long an event may be delayed to see what follows it. Servers write the last
// events of a stream and its end together, so the wait is rarely noticeable.
const lookaheadWait = 100 * time.Millisecond

// A lookahead is a body whose next bytes can be awaited for a limited time.
type lookahead struct {
	io.ReadCloser
	reading chan struct{} // closed when the read in the background has set data and err; nil: there is none
	data    []byte
	err     error
}

// wait reports whether more bytes or the end of the body arrive within lookaheadWait.
func (l *lookahead) wait() bool {
	if l.reading == nil {
		done := make(chan struct{})
		l.reading = done
		go func() {
			defer close(done)
			buffer := make([]byte, 1024)
			n, err := l.ReadCloser.Read(buffer)
			l.data, l.err = buffer[:n], err
		}()
	}
	select {
	case <-l.reading:
		return true
	case <-time.After(lookaheadWait):
		return false
	}
}

// ended reports, after wait has returned true, whether the body has no further bytes.
func (l *lookahead) ended() bool { return len(l.data) == 0 && l.err != nil }

func (l *lookahead) Read(b []byte) (int, error) {
	if l.reading == nil {
		return l.ReadCloser.Read(b)
	}
	<-l.reading
	n := copy(b, l.data)
	if l.data = l.data[n:]; len(l.data) > 0 {
		return n, nil
	}
	l.reading = nil
	return n, l.err
}
