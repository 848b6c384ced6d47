package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
)

// A Backup describes a copy of a node's data directory.
type Backup struct {
	Dir     string
	Node    string    // the name of the node that wrote it
	Keys    uint64    // the fingerprint of the cluster's secret
	AsOf    time.Time // when its last readable block was written
	Members []string  // of the cluster at that time
	Has     []bool    // by partition: whether the backup has its counts
	// Flaw says why a restore would lack counts, in sentences without a final period. It is "" if the
	// backup is complete.
	Flaw string

	segments []uint64
}

// copyLoss is the most that a copy of a running node's file may lack. The copy can end within the block
// that the node is writing, and cp -a takes the file's time from before it reads the file.
const copyLoss = writeEvery

// ReadBackup reads all count files in dir and verifies their checksums. It changes nothing. It fails if
// dir has no counts that this version can read.
func ReadBackup(ctx context.Context, dir string) (*Backup, error) {
	numbers, err := list(dir)
	if err != nil {
		return nil, err
	}
	missing := missingEnd(dir, numbers)
	numbers = numbers[:backupEnd(dir, numbers)]
	h, err := newestHeader(dir, numbers)
	if err != nil {
		return nil, err
	}
	// Scan with a Journal that is never started, so that the check finds the same damage as a node would.
	j := &Journal{
		Dir: dir, Node: h.node, Keys: h.keys, Partitions: h.partitions, Log: slog.New(slog.DiscardHandler), Progress: func() {},
	}
	c, err := j.scanAll(ctx, numbers, missing)
	if err != nil {
		return nil, err
	}
	for _, file := range c.useless {
		j.noteDamage(path(dir, file.segment) + ": " + file.cause)
	}
	c.forgiveCut(copyLoss)
	c.end(isBehind(dir))
	j.reportHoles(c)
	j.reportGaps(c.gaps)

	b := &Backup{Dir: dir, Node: h.node, Keys: h.keys, AsOf: c.clocks[c.life].wall, Members: c.members, segments: numbers}
	for _, p := range c.chains {
		b.Has = append(b.Has, p.position != ownership.Position{} && p.gap == 0)
	}
	b.Flaw = cmp.Or(strings.TrimSuffix(j.damage, moreInLog), b.lackedPartitions(), b.unfinishedCopy())
	return b, nil
}

// newestHeader returns the header of the last of these segments that has a readable one.
func newestHeader(dir string, numbers []uint64) (header, error) {
	if len(numbers) == 0 {
		return header{}, noCountFiles(dir)
	}
	var cause error
	for _, number := range slices.Backward(numbers) {
		r, err := openSegment(path(dir, number))
		if err == nil {
			r.close()
			if r.header.life != 0 {
				return r.header, nil
			}
			err = r.err
		}
		if cause = err; !errors.As(err, new(*fs.PathError)) {
			cause = fmt.Errorf("%s: %w", path(dir, number), err)
		}
	}
	return header{}, cause
}

func noCountFiles(dir string) error {
	if nested := nestedDir(dir); nested != "" {
		return fmt.Errorf("%s has no *%s files, but its subdirectory %s does. Name that one", dir, suffix, nested)
	}
	return fmt.Errorf("%s has no *%s files. Check the path, and that its disk is mounted", dir, suffix)
}

// nestedDir returns a subdirectory of dir that has segments, or "".
func nestedDir(dir string) string {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if !e.IsDir() || e.Name() == asideDir {
			continue
		}
		nested := filepath.Join(dir, e.Name())
		if numbers, _ := list(nested); len(numbers) > 0 {
			return nested
		}
	}
	return ""
}

// lackedPartitions returns a flaw if b lacks partitions that its node was leading. The files don't list
// those, but they follow from the members' names.
func (b *Backup) lackedPartitions() string {
	var members []ring.Member
	for _, name := range b.Members {
		members = append(members, ring.Member{Name: name})
	}
	view, err := ring.Build(members, len(b.Has))
	if err != nil || len(members) == 0 {
		return b.Dir + " ends before the node had stored all its partitions"
	}
	lacked := 0
	for p, has := range b.Has {
		if !has && view.Owner(p) == b.Node {
			lacked++
		}
	}
	if lacked == 0 {
		return ""
	}
	return fmt.Sprintf("%s lacks %d of the partitions that %s should lead. A file is missing or truncated, "+
		"or the node was joining or set aside during the backup", b.Dir, lacked, b.Node)
}

// unfinishedCopy returns a flaw if b has nothing but count files. Tools such as rsync copy in the order of
// the names, so the other files are the only sign that the copy didn't stop between two count files.
func (b *Backup) unfinishedCopy() string {
	dir, err := filepath.Abs(b.Dir)
	if err != nil || filepath.Base(dir) == asideDir || filepath.Base(filepath.Dir(dir)) == asideDir {
		return "" // a node moves only count files there
	}
	newest := last(b.segments)
	for _, name := range []string{fileName(newest, markSuffix), fileName(newest, restoredSuffix), lockName, newestName} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return ""
		}
	}
	return fmt.Sprintf("%s has neither the file %s nor %s, so the copy may have stopped before the newest counts",
		b.Dir, lockName, newestName)
}
