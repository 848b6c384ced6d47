// Package diagnosis has the messages about a cluster that appear in the log and in `sluice status`,
// and limits how often they are logged. Without it, operators would read "connection refused" many
// times a second, and no fix.
//
// incidents.go has all that is worth a line, with its words. Packages cluster, gossip and peer only report what they see. There is
// one rule: an incident with the same subject has one line a minute.
//
// testdata/logged.txt says for each warning and error of a node where sluice status shows it, or why it needn't.
package diagnosis

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
)

// every is the least time between two lines about one incident and subject.
const every = time.Minute

// A Log writes incidents to a logger, and counts refused nodes. It is safe for concurrent use. Its methods block while the logger does.
type Log struct {
	logger *slog.Logger
	lines  throttle.Set
	recent Recent

	mu       sync.Mutex        // guards refusals
	refusals map[string]uint64 // by cause
}

// NewLog returns a Log whose Refusals has the given causes from the start, so that an alert sees their counts grow.
func NewLog(logger *slog.Logger, causes ...string) *Log {
	l := &Log{logger: logger, refusals: make(map[string]uint64)}
	for _, cause := range causes {
		l.refusals[cause] = 0
	}
	return l
}

// Report logs an incident with attrs, as slog takes them, unless it had a line with this subject within the last minute. subject
// tells cases apart, such as nodes, and is not logged. Beyond throttle.MaxNames subjects, the new ones of an incident share a line.
func (l *Log) Report(i Incident, subject string, attrs ...any) (logged bool) {
	if logged = l.lines.Count(i.line+" "+subject, i.line, time.Now(), every) > 0; logged {
		l.Note(i, attrs...)
	}
	return logged
}

// Note logs an incident in any case. It is for news that no later line repeats.
func (l *Log) Note(i Incident, attrs ...any) {
	l.logger.Log(context.Background(), i.level, i.line, attrs...)
}

// Refuse counts a node that was refused, and reports it with its cause, which is one of a few constants.
func (l *Log) Refuse(i Incident, cause, subject string, attrs ...any) {
	l.mu.Lock()
	l.refusals[cause]++
	l.mu.Unlock()
	l.Report(i, subject, append(attrs, "cause", cause)...)
	l.recent.Report(NodeRejected, "this node rejected a connection from another node (cause: "+cause+"). If that node belongs to the cluster, see the log for the reason")
}

// Notes returns a note for the status if Refuse was called recently.
func (l *Log) Notes() []Message { return l.recent.Notes() }

// Refusals returns how often Refuse was called, by cause. The map belongs to the caller.
func (l *Log) Refusals() map[string]uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.refusals)
}
