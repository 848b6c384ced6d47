package journal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A backup that is copied over a used directory leaves the newer segments in place, whose counts
// would win. If the node was stopped for the backup, the copy doesn't change a single byte of the log. Two
// small files therefore name the newest segment, and the copy makes them disagree:
//
//	newest               contains the number, and is overwritten by the backup's
//	000000000007.newest  is empty and has the number in its name, so it survives
//
// A directory is complete without them, as in the files of release 0.2.0.
//
// The two files also reveal that the newest segment is missing.
//
// A node can't detect every bad restore. If the copy skips existing files, as cp -u does, or the backup
// lacks these two files, the newer counts win. If the backup's newest segment is cut exactly between two
// blocks, the counts are older than the backup. The only sign is the time of the stored counts in sluice status.
const (
	newestName = "newest"
	markSuffix = ".newest"
)

func markPath(dir string, number uint64) string {
	return filepath.Join(dir, fileName(number, markSuffix))
}

// markNewest records that segment number is the newest. The mark moves last, so that neither a
// crash nor an error can leave it ahead of the file newestName.
func (j *Journal) markNewest(number uint64) {
	f, err := os.OpenFile(filepath.Join(j.Dir, newestName), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	_, err = fmt.Fprintf(f, "%012d\n", number)
	if errors.Join(err, f.Sync(), f.Close()) != nil {
		return
	}
	if os.Rename(markPath(j.Dir, j.writer.mark), markPath(j.Dir, number)) != nil {
		j.createMark(number)
	}
	j.writer.mark = number
}

func (j *Journal) createMark(number uint64) { _ = os.WriteFile(markPath(j.Dir, number), nil, 0o600) }

// markHoles marks the segments that come before a hole, so that each hole is reported only once. It
// deletes the marks of segments that are gone, except of those that an operator may move back from
// asideDir.
func (j *Journal) markHoles(before []uint64) {
	marks, _ := listSuffix(j.Dir, markSuffix)
	present, _ := list(j.Dir)
	aside, _ := list(filepath.Join(j.Dir, asideDir))
	for _, number := range marks {
		switch {
		case slices.Contains(present, number):
			j.writer.mark = number
		case !slices.Contains(aside, number):
			_ = os.Remove(markPath(j.Dir, number))
		}
	}
	newest := readNewest(j.Dir)
	for _, number := range before {
		if newest == 0 || number <= newest { // a later mark would look like a restore
			j.createMark(number)
		}
	}
}

// missingEnd returns the number of the newest segment if its file is missing, and otherwise 0. numbers
// are the segments in dir. If the last of them is marked, nothing is missing, even if the file newestName
// has a higher number. A backup may copy that file after the node has begun another segment.
func missingEnd(dir string, numbers []uint64) uint64 {
	marks, _ := listSuffix(dir, markSuffix)
	newest := max(last(marks), readNewest(dir))
	if newest <= last(numbers) || slices.Contains(marks, last(numbers)) {
		return 0
	}
	return newest
}

// readNewest returns the number in the file newestName, or 0.
func readNewest(dir string) uint64 {
	text, _ := os.ReadFile(filepath.Join(dir, newestName))
	newest, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	return newest
}

// backupEnd returns how many of the segments numbers belong to a backup that was copied over the rest.
// Without such a backup, it returns len(numbers).
func backupEnd(dir string, numbers []uint64) int {
	marks, _ := listSuffix(dir, markSuffix)
	end := slices.Index(numbers, readNewest(dir)) + 1
	if end == 0 || !slices.Contains(numbers[end:], last(marks)) {
		return len(numbers)
	}
	return end
}

// setLeftoversAside completes a restore into a used directory: it moves the segments that are newer
// than the backup to j.kept.dir. It returns the segments that remain. The marked segment is among the
// last to move, so the next process continues if this one is killed.
func (j *Journal) setLeftoversAside(numbers []uint64) []uint64 {
	end := backupEnd(j.Dir, numbers)
	leftovers := numbers[end:]
	if len(leftovers) == 0 {
		return numbers
	}
	j.loaded.Overwritten = true
	err := os.MkdirAll(j.kept.dir, 0o700)
	for i := 0; err == nil && i < len(leftovers); i++ {
		err = os.Rename(path(j.Dir, leftovers[i]), unusedName(path(j.kept.dir, leftovers[i])))
	}
	if err != nil {
		j.noteMixture(fmt.Sprintf("a backup was copied into %s without emptying it, and the newer files can't be moved aside: %v", j.Dir, err))
		numbers, _ = list(j.Dir)
		return numbers
	}
	_ = syncDir(j.Dir) // a disk that fails is reported at the first write
	j.Log.Warn("a backup was copied over newer count files: loading the backup, and moving the newer files aside",
		"dir", j.Dir, "files", len(leftovers), "moved_to", j.kept.dir)
	return numbers[:end]
}

// reportHoles reports segments that don't continue the one before. That is often the only trace of a
// backup without marks, as 0.2.0 makes them. A hole after a marked segment was reported before, or
// comes from backing up into the same directory repeatedly. It runs before reportGaps, because it
// names the possible causes. It returns the segments that come before the holes.
func (j *Journal) reportHoles(c *contents) (before []uint64) {
	marks, _ := listSuffix(j.Dir, markSuffix)
	for _, g := range c.gaps {
		if g.after == 0 || slices.Contains(marks, g.after) {
			continue
		}
		before = append(before, g.after)
		j.noteMixture(path(j.Dir, g.segment) + " is missing, or is not the file that the later files continue. " +
			"It was deleted or truncated, or a backup was copied over newer files")
	}
	return before
}

func (j *Journal) noteMixture(what string) {
	j.Log.Error("the count files in --data-dir don't belong together", "cause", what)
	j.noteDamage(what)
}

// reportNested reports a backup that was copied into a subdirectory, as by "cp -a backup data". Call
// it if the directory itself has no segments.
func (j *Journal) reportNested() {
	if nested := nestedDir(j.Dir); nested != "" {
		j.Log.Error("--data-dir has no count files, but a subdirectory does: starting without them",
			"dir", j.Dir, "subdirectory", nested)
		j.noteDamage(fmt.Sprintf("the count files are in %s, but must be directly in %s", nested, j.Dir))
	}
}
