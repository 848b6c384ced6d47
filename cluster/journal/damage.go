package journal

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
)

// useless is a segment that is not this node's, or that this version cannot read.
type useless struct {
	segment uint64
	cause   string
}

// moveAside moves the files of these segments to the subdirectory asideDir, from which an operator can bring them back. For each
// cause it logs a line and calls noteDamage, also if the move fails. Only Read may call it.
func (j *Journal) moveAside(files []useless) {
	aside := filepath.Join(j.Dir, asideDir)
	for len(files) > 0 {
		first, others, count := files[0], []useless(nil), 0
		err := os.MkdirAll(aside, 0o700)
		for _, f := range files {
			if f.cause != first.cause {
				others = append(others, f)
				continue
			}
			err = errors.Join(err, os.Rename(path(j.Dir, f.segment), unusedName(path(aside, f.segment))))
			count++
		}
		name, where, result := path(j.Dir, first.segment), "Moved to "+aside, slog.String("moved_to", aside)
		if err != nil {
			where, result = "Moving it aside failed: "+err.Error(), slog.Any("not_moved", err)
		}
		j.Log.Error("cannot use the count files in --data-dir, so this node is starting without them. If no other node has these counts, "+
			"you can restore them: stop all nodes, fix the cause, delete this node's new *.counts files, and move the old files back",
			"files", count, "first", name, "cause", first.cause, result)
		j.noteDamage(fmt.Sprintf("cannot use %s: %s. %s", andMore(name, count), first.cause, where))
		files = others
	}
}

// unusedName returns name, with a number appended if that file exists. Backups of different nodes
// have files with the same names, and a second attempt must not overwrite those of the first.
func unusedName(name string) string {
	for n, candidate := 2, name; ; n++ {
		if _, err := os.Lstat(candidate); err != nil {
			return candidate
		}
		candidate = fmt.Sprintf("%s.%d", name, n)
	}
}

func andMore(name string, count int) string {
	if count == 1 {
		return name
	}
	return fmt.Sprintf("%s (and %d more files)", name, count-1)
}

// reportGaps logs the gaps, which contents.end must have completed, and calls noteDamage for those by
// which counts are lost. It skips gaps that were reported before, because an operator may have accepted
// the counts since. If a partition still begins with what is left of it, Lacks makes its answers degraded.
func (j *Journal) reportGaps(gaps []gap) {
	onlyBehind := j.damage == ""
	for i := range gaps {
		g := &gaps[i]
		name, since := path(j.Dir, g.segment), "the start"
		switch {
		case g.known:
			continue
		case g.partitions > 0 || g.last:
		default:
			j.Log.Warn("a count file is damaged, but the counts were recovered from later files", "cause", g.cause, "file", name, "offset", g.offset)
			continue
		}
		if !g.since.IsZero() {
			since = g.since.UTC().Format(time.RFC3339)
		}
		j.Log.Error("stored counts are incomplete: the most recent counts are lost, unless another node has them",
			"cause", g.cause, "file", name, "offset", g.offset, "since", since, "partitions", g.partitions)
		what := fmt.Sprintf("%s is unreadable from byte %d: %v. Check the disk", name, g.offset, g.cause)
		if errors.Is(g.cause, errMissing) || errors.Is(g.cause, errBehind) || errors.Is(g.cause, errCut) {
			what = fmt.Sprintf("%s: %v", name, g.cause)
		}
		j.noteDamage(fmt.Sprintf("%s. Counts since %s are lost, unless another node has them", what, since))
		onlyBehind = onlyBehind && errors.Is(g.cause, errBehind)
		j.loaded.OnlyBehind = onlyBehind
	}
}

const moreInLog = ". See the log for more"

// noteDamage keeps the sentence what, which has no final period, for Status.Damage. Only the first one is kept: later calls add a
// hint at the log. It takes no lock, so it may be called only during Read.
func (j *Journal) noteDamage(what string) {
	j.loaded.OnlyBehind = false
	switch {
	case j.damage == "":
		j.damage = what
	case !strings.HasSuffix(j.damage, moreInLog):
		j.damage += moreInLog
	}
}

// Lacks reports whether what Read has found of p is older than what was there: changes after it are lost.
func (j *Journal) Lacks(p limiter.PartitionID) bool { return j.found[p].gap > 0 }
