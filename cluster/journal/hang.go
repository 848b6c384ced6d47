package journal

import (
	"log/slog"
	"time"
)

// hangsAfter is how long counts may wait for the disk before the disk counts as hanging.
const hangsAfter = 5 * time.Second

// Hangs reports whether the disk has stopped responding. Such a disk returns no error.
func (s Status) Hangs() bool { return s.Fault == "" && s.Behind > hangsAfter }

// A hangWatch logs when a disk hangs, and when it recovers. The goroutines that use the disk can't do
// that, because they are blocked.
type hangWatch struct {
	log    *slog.Logger
	dir    string
	behind time.Duration // at the last observation, if the disk was hanging then; otherwise 0
}

func (w *hangWatch) observe(s Status) {
	switch {
	case s.Hangs() && w.behind == 0:
		w.log.Error("the disk has stopped responding. This node keeps serving, and will write the counts when the disk recovers. "+
			"If all nodes stop before then, counts that are not on another node's disk are lost", "dir", w.dir)
	case !s.Hangs() && w.behind > 0 && s.Fault == "": // giveUp has logged a fault
		w.log.Info("the disk is responding again", "dir", w.dir, "after", w.behind.Round(time.Second))
	}
	w.behind = 0
	if s.Hangs() {
		w.behind = s.Behind
	}
}
