package journal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// stagingDir is where a restore copies the backup to, before it touches the current files.
	stagingDir = "restoring"
	// restoredSuffix ends the name of an empty file that a restore adds. The name has the number of the
	// backup's newest segment, so the file means nothing once a node has written another one.
	restoredSuffix = ".restored"
)

// Restore replaces the counts in the data directory dir with those of b, even if b has a flaw. It returns
// the subdirectory that now has the former files, or "" if there were none. It fails if a node is using
// dir. After an error, dir has its former files.
func (b *Backup) Restore(ctx context.Context, dir string, now time.Time) (former string, err error) {
	if err := makeDir(dir); err != nil {
		return "", err
	}
	info, err := os.Stat(dir)
	if err != nil {
		return "", err
	}
	if source, err := os.Stat(b.Dir); err == nil && os.SameFile(source, info) {
		return "", fmt.Errorf("%s is the data directory itself, and not a backup of it", b.Dir)
	}
	lock, err := lockDir(dir)
	if errors.Is(err, errInUse) {
		return "", fmt.Errorf("a running node is using %s. Stop all nodes first", dir)
	} else if err != nil {
		return "", errors.New(explain(dir, err))
	}
	defer lock.Close()
	if err := copyOwner(lock.Name(), info); err != nil {
		return "", err
	}
	r := &restoration{dir: dir, owner: info, staging: filepath.Join(dir, stagingDir)}
	if isWithin(b.Dir, r.staging) {
		return "", fmt.Errorf("a restore deletes %s, which it uses for its own copy. Keep the backup elsewhere", r.staging)
	}
	defer func() { _ = os.RemoveAll(r.staging) }() // the next restore removes what is left
	if err := r.stage(ctx, b); err != nil {
		return "", err
	}
	return r.swap(now)
}

// isWithin reports whether path is the directory dir or lies below it, however the two are spelled.
func isWithin(path, dir string) bool {
	want, err := os.Stat(dir)
	if err != nil {
		return false
	}
	for info, _ := os.Stat(path); info != nil; {
		if os.SameFile(info, want) {
			return true
		}
		path += string(filepath.Separator) + ".." // filepath.Join would ignore symbolic links
		parent, _ := os.Stat(path)
		if parent != nil && os.SameFile(parent, info) {
			return false // the root
		}
		info = parent
	}
	return false
}

// A restoration is one run of Backup.Restore.
type restoration struct {
	dir, staging string
	owner        os.FileInfo // of dir. All new files get its user and group
	moved        [][2]string // the renames so far, from and to
}

// stage copies b to r.staging, and reads the copy back.
func (r *restoration) stage(ctx context.Context, b *Backup) error {
	if err := errors.Join(os.RemoveAll(r.staging), os.Mkdir(r.staging, 0o700)); err != nil {
		return err
	}
	names, err := ownFiles(b.Dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, restoredSuffix) {
			continue
		}
		from, to := filepath.Join(b.Dir, name), filepath.Join(r.staging, name)
		if err := errors.Join(ctx.Err(), r.copyFile(from, to)); err != nil {
			return err
		}
	}
	mark := filepath.Join(r.staging, fileName(last(b.segments), restoredSuffix))
	if err := errors.Join(os.WriteFile(mark, nil, 0o600), copyOwner(mark, r.owner)); err != nil {
		return err
	}
	staged, err := ReadBackup(ctx, r.staging)
	if err != nil {
		return err
	}
	if !staged.AsOf.Equal(b.AsOf) || !slices.Equal(staged.Has, b.Has) || staged.Flaw != "" && b.Flaw == "" {
		return fmt.Errorf("the copy of %s differs from what was checked. "+
			"Make sure that nothing writes to the backup, and check the disk", b.Dir)
	}
	return nil
}

// copyFile keeps the modification time, which tells how much a truncated file lacks.
func (r *restoration) copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Sync(), target.Close(), os.Chtimes(to, time.Time{}, info.ModTime()), copyOwner(to, r.owner))
}

// swap moves the current files aside and the staged ones into their place. The newest segment leaves
// first and arrives last, so a node that starts after a crash in between reports that it is missing.
func (r *restoration) swap(now time.Time) (former string, err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, r.undo())
		}
	}()
	current, err := ownFiles(r.dir)
	if err != nil {
		return "", err
	}
	if len(current) > 0 {
		former = unusedName(filepath.Join(r.dir, asideDir, "before-restore-"+now.UTC().Format("20060102T150405Z")))
		if err := errors.Join(makeDir(former), copyOwner(filepath.Dir(former), r.owner), copyOwner(former, r.owner)); err != nil {
			return "", err
		}
		slices.Reverse(current)
		if err := r.move(current, r.dir, former); err != nil {
			return "", err
		}
	}
	staged, err := ownFiles(r.staging)
	if err != nil {
		return "", err
	}
	return former, r.move(staged, r.staging, r.dir)
}

func (r *restoration) move(names []string, from, to string) error {
	for _, name := range names {
		rename := [2]string{filepath.Join(from, name), filepath.Join(to, name)}
		if err := os.Rename(rename[0], rename[1]); err != nil {
			return err
		}
		r.moved = append(r.moved, rename)
	}
	return errors.Join(syncDir(to), syncDir(from))
}

func (r *restoration) undo() error {
	for _, rename := range slices.Backward(r.moved) {
		if err := os.Rename(rename[1], rename[0]); err != nil {
			return fmt.Errorf("cannot put the former files back: %w", err)
		}
	}
	return nil
}

// ownFiles returns the names of the journal's files in dir, without the lock. The segments come last, in
// ascending order.
func ownFiles(dir string) (names []string, err error) {
	for _, name := range []string{newestName, behindName} {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			names = append(names, name)
		}
	}
	for _, ending := range []string{restoredSuffix, markSuffix, suffix} {
		numbers, err := listSuffix(dir, ending)
		if err != nil {
			return nil, err
		}
		for _, number := range numbers {
			names = append(names, fileName(number, ending))
		}
	}
	return names, nil
}

// noteRestoreMark notes whether this is the first start after a restore, and deletes the marks of
// earlier restores. numbers are the segments in the directory.
func (j *Journal) noteRestoreMark(numbers []uint64) {
	marks, _ := listSuffix(j.Dir, restoredSuffix)
	for _, number := range marks {
		if number == last(numbers) {
			j.loaded.Overwritten = true
		} else {
			_ = os.Remove(filepath.Join(j.Dir, fileName(number, restoredSuffix)))
		}
	}
}
