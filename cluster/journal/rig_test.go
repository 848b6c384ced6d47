package journal

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A rig is a node whose partitions hold a text each. A change appends a letter.
type rig struct {
	*Journal
	t       *testing.T
	clock   clock
	shifts  []time.Duration // of the states that Read has passed on
	during  func()          // is called while a state is encoded; may be nil
	texts   map[limiter.PartitionID]string
	last    map[limiter.PartitionID]uint64 // the sequence of the last change
	untaken map[limiter.PartitionID]int    // how many changes were not reported yet
}

const partitions = 7

// newRig opens the journal of a node.
func newRig(t *testing.T, dir string, change ...func(*Config)) *rig {
	t.Helper()
	r := &rig{
		t: t, clock: clock{limiter.Instant(100 * time.Hour), time.Unix(1e9, 0)},
		texts: map[limiter.PartitionID]string{}, last: map[limiter.PartitionID]uint64{}, untaken: map[limiter.PartitionID]int{},
	}
	config := Config{
		Dir: dir, Node: "a", Keys: 42, Partitions: partitions, Log: slog.New(slog.DiscardHandler), Source: r, Progress: func() {},
		Clock: func() (limiter.Instant, time.Time) { return r.clock.instant, r.clock.wall },
	}
	for _, f := range change {
		f(&config)
	}
	var err error
	if r.Journal, err = Open(config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.lock.Close() })
	return r
}

// read is Read with the rig as the Loader, and begins to write without other goroutines.
func (r *rig) read() {
	r.t.Helper()
	if err := r.Read(context.Background(), r); err != nil {
		r.t.Fatal(err)
	}
	r.reports.on = true
}

// restart ends the process without a word, and returns the next one, which has read what is there.
func (r *rig) restart(change ...func(*Config)) *rig {
	r.t.Helper()
	r.kill()
	next := newRig(r.t, r.Dir, change...)
	next.read()
	return next
}

// kill leaves the files as they are.
func (r *rig) kill() {
	r.lock.Close()
	if r.file != nil {
		r.file.Close()
	}
}

type text string

func (t text) AppendTo(b []byte) []byte { return append(b, t...) }

func (r *rig) Capture(p limiter.PartitionID, captured func(last uint64)) Encoder {
	captured(r.last[p])
	return slowText{text(r.texts[p]), r.during}
}

// A slowText takes its time to be encoded.
type slowText struct {
	text
	during func()
}

func (t slowText) AppendTo(b []byte) []byte {
	if t.during != nil {
		t.during()
	}
	return t.text.AppendTo(b)
}

func (r *rig) LoadState(p limiter.PartitionID, state []byte, shift time.Duration) error {
	r.shifts = append(r.shifts, shift)
	r.texts[p] = string(state)
	return nil
}

var errNoState = errors.New("there is no state")

func (r *rig) LoadChanges(p limiter.PartitionID, changes []byte, from, first uint64, _ time.Duration) (last uint64, err error) {
	if _, ok := r.texts[p]; !ok {
		return 0, errNoState
	}
	r.texts[p] += string(changes[min(first-from, uint64(len(changes))):])
	return from + uint64(len(changes)) - 1, nil
}

// hold makes the node the holder of p, in the given generation.
func (r *rig) hold(p limiter.PartitionID, number uint64) {
	r.last[p], r.untaken[p] = 0, 0
	if _, ok := r.texts[p]; !ok {
		r.texts[p] = ""
		r.Replaced(p)
	}
	r.SetPosition(p, ownership.Position{Gen: ownership.Generation{Number: number, Name: "a"}})
}

// decide makes a change of p, which is not reported yet.
func (r *rig) decide(p limiter.PartitionID, letter byte) {
	r.texts[p] += string(letter)
	r.last[p]++
	r.untaken[p]++
}

// take reports the changes of p.
func (r *rig) take(p limiter.PartitionID) {
	if n := r.untaken[p]; n > 0 {
		text := r.texts[p]
		r.Recorded(p, &limiter.Changes{First: r.last[p] - uint64(n) + 1, Last: r.last[p], Bytes: []byte(text[len(text)-n:])})
		r.untaken[p] = 0
	}
}

// leave gives p to another node.
func (r *rig) leave(p limiter.PartitionID) {
	delete(r.texts, p)
	r.last[p], r.untaken[p] = 0, 0
	r.Left(p)
}

// apply makes a change of the copy of p.
func (r *rig) apply(p limiter.PartitionID, letter byte) {
	at := r.reports.parts[p].position
	at.Seq++
	r.texts[p] += string(letter)
	r.Applied(p, []byte{letter}, at.Seq, at.Seq, 0)
	r.SetPosition(p, at)
}

// stored returns the texts that the next process would find.
func (r *rig) stored() map[limiter.PartitionID]string {
	found := maps.Clone(r.texts)
	maps.DeleteFunc(found, func(p limiter.PartitionID, _ string) bool { _, ok := r.Stored(p); return !ok })
	return found
}

// copyDir copies the files of a directory to a new one.
func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

// lastSegment returns the name of the last segment in dir.
func lastSegment(t *testing.T, dir string) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*"+suffix))
	if err != nil || len(names) == 0 {
		t.Fatal("there is no segment", err)
	}
	return slices.Max(names)
}
