// Package testlog is a log buffer that tests can read while the program writes to it. Only tests
// import it.
package testlog

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// A Log collects what is logged. The zero value is empty. It is safe for concurrent use.
type Log struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write implements io.Writer, and never fails.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// String returns the whole log.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Take returns the whole log, and empties it.
func (l *Log) Take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := l.text.String()
	l.text.Reset()
	return text
}

// Logger returns a logger that writes to l, as text, what has at least this level.
func (l *Log) Logger(level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: level}))
}

// Lines returns the lines that have all parts in them.
func (l *Log) Lines(parts ...string) []string {
	var found []string
	for line := range strings.Lines(l.String()) {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
			found = append(found, line)
		}
	}
	return found
}

// Await waits until a line contains all parts. The test fails if none does by testwait.Deadline.
func (l *Log) Await(t testing.TB, parts ...string) {
	t.Helper()
	testwait.NoError(t, fmt.Sprintf("a line of the log contains %q", parts), func() error {
		if len(l.Lines(parts...)) == 0 {
			return fmt.Errorf("the log is:\n%s", l)
		}
		return nil
	})
}
