package sim

import (
	"fmt"
	"strings"
	"time"
)

// trace keeps the last lines of what happened, for people.
type trace struct {
	lines    []string // up to twice as many as are asked for
	maxLines int
}

// logf adds a line with the present moment to the trace, if there is one.
func (w *world) logf(format string, args ...any) {
	if w.trace == nil {
		return
	}
	t := w.trace
	t.lines = append(t.lines, fmt.Sprintf("%11v  ", time.Duration(w.now).Round(time.Microsecond))+fmt.Sprintf(format, args...))
	if len(t.lines) > 2*t.maxLines {
		t.lines = append(t.lines[:0], t.lines[len(t.lines)-t.maxLines:]...)
	}
}

// String returns the lines that are kept.
func (t *trace) String() string { return strings.Join(t.lines, "\n") }
