package diagnosis

import (
	"slices"
	"sync/atomic"
	"time"
)

// RecentFor is how long a Recent shows a condition after it was last seen.
const RecentFor = 2 * time.Minute

// recentKinds are the kinds that a Recent keeps, in the order of its notes.
var recentKinds = [...]Kind{
	CallsFailing, CallerMistake, InternalError, NodeRejected, NodePaused, TracesDropped,
}

// A Recent has the status notes about conditions that show only in events, such as calls that name a
// missing tier. The node can't tell when such a condition has been fixed, so a note ends when its events
// have stopped for RecentFor. Callers can cause most of these events, which is why they are never problems.
//
// The zero value is ready, and a nil Recent discards everything. It is safe for concurrent use.
type Recent struct {
	byKind [len(recentKinds)]atomic.Pointer[sighting]
}

type sighting struct {
	text string
	at   time.Time
}

// Report notes an event. Each kind keeps one text, which is replaced at most once a second. Report takes
// no lock, so it may be called for each request. It ignores a kind that is not in recentKinds.
func (r *Recent) Report(kind Kind, text string) {
	i := slices.Index(recentKinds[:], kind)
	if r == nil || i < 0 {
		return
	}
	if last := r.byKind[i].Load(); last == nil || time.Since(last.at) >= time.Second {
		r.byKind[i].Store(&sighting{text, time.Now()})
	}
}

// Notes returns a note for each kind that was reported within RecentFor.
func (r *Recent) Notes() (all []Message) {
	for i := 0; r != nil && i < len(r.byKind); i++ {
		if last := r.byKind[i].Load(); last != nil && time.Since(last.at) < RecentFor {
			all = append(all, recentKinds[i].Message("in the last 2 minutes, "+last.text))
		}
	}
	return all
}
