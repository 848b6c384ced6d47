package journal

import (
	"context"
	"errors"
	"slices"
	"time"
)

var errOtherSecret = errors.New("the file was written with a different cluster secret (--key-file)")

// secretChangeTime is how long a node may be stopped for a change of the cluster secret. Older files
// are more likely a backup that was restored with the wrong secret.
const secretChangeTime = time.Hour

// noteOtherSecret reads what is still of use if all files were written with another cluster secret.
// Their counts are not, because the identities of keys depend on the secret. Only Read may call it,
// before it moves the files aside.
func (j *Journal) noteOtherSecret(ctx context.Context, c *contents) {
	hasOtherCause := func(f useless) bool { return f.cause != errOtherSecret.Error() }
	if len(c.segments) > 0 || slices.ContainsFunc(c.useless, hasOtherCause) {
		return
	}
	var stopped time.Time // zero unless the log ends with a clean stop
	for _, f := range c.useless {
		r, err := openSegment(path(j.Dir, f.segment))
		if err != nil {
			return
		}
		stopped = time.Time{}
		r.each(ctx, j.Partitions, func(rec *record) {
			j.Progress()
			switch stopped = (time.Time{}); rec.kind {
			case recordMembers:
				j.loaded.EarlierMembers = rec.members
			case recordEnd:
				stopped = r.at.wall
			}
		})
		r.close()
	}
	j.loaded.SecretChanged = !stopped.IsZero() && j.now().wall.Sub(stopped) < secretChangeTime
}
