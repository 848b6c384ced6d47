package cli

import (
	"bytes"
	"io"
	"os"
	"strconv"
)

// A Screen collects output for people, so that it can be written at once. It knows the width of the
// terminal that the output is for.
type Screen struct {
	bytes.Buffer
	columns int
}

// NewScreen returns an empty Screen for output that will go to w.
func NewScreen(w io.Writer) *Screen { return &Screen{columns: columnsOf(w)} }

// columnsOf returns the width of the terminal behind w, or 0 if there is none. Output for files and
// pipes never depends on a terminal, because scripts read it.
func columnsOf(w io.Writer) int {
	switch w := w.(type) {
	case *Screen:
		return w.columns
	case *os.File:
		columns, isTerminal := terminalColumns(w)
		if wanted, err := strconv.Atoi(os.Getenv("COLUMNS")); isTerminal && err == nil && wanted > 0 {
			return wanted
		}
		return columns
	}
	return 0
}

// lineWidth returns the width at which text for w is wrapped.
func lineWidth(w io.Writer) int {
	if columns := columnsOf(w); columns > 0 {
		return min(columns, LineWidth)
	}
	return LineWidth
}
