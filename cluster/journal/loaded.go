package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/overten/sluice/limiter"
)

// Loaded describes the files that Read has found.
type Loaded struct {
	AsOf time.Time // when the last readable block was written; zero: there is none
	// Stopped is when the last process stopped writing, by this process's clock. It is later than
	// AsOf if the end of the log is unreadable.
	Stopped     limiter.Instant
	Overwritten bool // the operator has just restored a backup, with Backup.Restore or by copying it over newer files
	Cut         bool // the log lacks its last seconds, as after a power failure. That doesn't count as damage
	// OnlyBehind says that the only cause of Status.Damage is that the last process couldn't write to the disk.
	OnlyBehind bool
	// Active says, for each node, when it last changed a partition that these files have. That node's
	// own files must reach at least as far.
	Active map[string]time.Time

	// DemandedProof is the last value that the previous process has passed to SetDemandsProof.
	DemandedProof bool

	// EarlierMembers are the members that the files name, if all were written with another cluster secret.
	EarlierMembers []string
	// SecretChanged says that the node was only just shut down with that secret, as the procedure for changing it asks.
	SecretChanged bool
}

// Loaded returns what Read has found. The caller must not change it.
func (j *Journal) Loaded() Loaded { return j.loaded }

// noteFiles records what the segments say before any is read or moved.
func (j *Journal) noteFiles(numbers []uint64) {
	now := j.now()
	j.kept.dir = filepath.Join(j.Dir, asideDir, now.wall.UTC().Format("2006-01-02T150405Z"))
	j.loaded.Stopped = now.instant
	if info, err := os.Stat(path(j.Dir, last(numbers))); err == nil {
		j.loaded.Stopped -= limiter.Instant(max(now.wall.Sub(info.ModTime()), 0))
	}
}

func (j *Journal) noteLoaded(c *contents) {
	j.loaded.AsOf = c.clocks[c.life].wall
	j.loaded.DemandedProof = hasProofMark(j.Dir, c.life)
	j.loaded.Active = make(map[string]time.Time, len(c.active))
	for name, at := range c.active {
		if !at.IsZero() {
			j.loaded.Active[name] = *at
		}
	}
}

// keptFiles are the segments that Read has found. After a failed restore they may be the operator's
// only copy of the backup, and compaction would delete them within minutes.
type keptFiles struct {
	dir      string
	segments []uint64 // nil once they are linked
	wanted   bool
}

// KeepFiles has the segments that Read has found linked into a subdirectory, where they stay until
// the operator deletes them. It doesn't wait for the disk.
func (j *Journal) KeepFiles() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.kept.wanted = true
}

// linkKept does what KeepFiles has asked for. Only maintain calls it, before it deletes segments.
func (j *Journal) linkKept() {
	j.mu.Lock()
	kept := j.kept
	if kept.wanted {
		j.kept.segments = nil
	}
	j.mu.Unlock()
	if !kept.wanted || len(kept.segments) == 0 {
		return
	}
	err := os.MkdirAll(kept.dir, 0o700)
	for _, number := range kept.segments {
		if e := os.Link(path(j.Dir, number), path(kept.dir, number)); !errors.Is(e, fs.ErrNotExist) && !errors.Is(e, fs.ErrExist) {
			err = errors.Join(err, e)
		}
	}
	switch {
	case err != nil:
		j.Log.Warn("could not keep the count files that this node started with: copy them now if you need them", "error", err)
	case os.Remove(kept.dir) != nil: // it is empty if Read has moved all files aside
		j.Log.Info("kept the count files that this node started with: delete them when you no longer need them", "dir", kept.dir)
	}
}

// checkAccess returns an error if the node isn't allowed to read a segment, as after a restore by
// root. Starting anyway would write empty counts, which win once the permissions are fixed.
func checkAccess(dir string, open func(name string) (*os.File, error)) error {
	numbers, _ := list(dir)
	for _, number := range numbers {
		f, err := open(path(dir, number))
		if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%s: permission denied. Make the user that runs Sluice the owner of all files in the directory", path(dir, number))
		}
		if err == nil {
			_ = f.Close()
		}
	}
	return nil
}
