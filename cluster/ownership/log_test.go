package ownership

import (
	"testing"

	"github.com/overten/sluice/limiter"
)

// The requests that a dropped copy lacks are as old as the first change that it lacks. If some came by a
// merge they may have any age.
func TestOldestRequestAfter(t *testing.T) {
	own := func(first, last uint64, since limiter.Instant) LogSegment {
		return LogSegment{First: first, Last: last, Since: since}
	}
	merged := own(6, 6, 120)
	merged.Merged = Position{Gen: Generation{Number: 3, Name: "x", Boot: 1}, Seq: 9}
	for name, c := range map[string]struct {
		segments []LogSegment
		want     limiter.Instant
	}{
		"no changes":              {[]LogSegment{own(1, 3, 100)}, 200},
		"changes of the holder":   {[]LogSegment{own(1, 3, 100), own(4, 5, 110), own(6, 6, 120)}, 110},
		"with merged ones behind": {[]LogSegment{own(1, 3, 100), own(4, 5, 110), merged}, 0},
	} {
		var l changeLog
		for _, s := range c.segments {
			l.append(s)
		}
		if got := l.oldestRequestAfter(3, 200); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
