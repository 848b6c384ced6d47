package journal

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/limiter"
)

const everything = 1 << 30 // a limit for write

func texts(text string) map[limiter.PartitionID]string {
	return map[limiter.PartitionID]string{1: text}
}

func TestARestartFindsWhatWasWritten(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.read()
	r.SetMembers([]string{"a", "b"})
	r.hold(1, 5)
	r.decide(1, 'x')
	r.take(1)
	r.write(everything)
	r.decide(1, 'y')
	r.decide(1, 'z')
	r.take(1)
	r.write(everything)
	r.decide(1, '?') // too late

	next := r.restart()
	if got := next.stored(); !maps.Equal(got, texts("xyz")) {
		t.Errorf("found %v", got)
	}
	want := ownership.Stored{Written: 1_000_000_000 / 60, Position: ownership.Position{Gen: ownership.Generation{Number: 5, Name: "a"}, Seq: 3}}
	if got, _ := next.Stored(1); got != want {
		t.Errorf("stored is %v, want %v", got, want)
	}
	if got := next.LastRun(); !reflect.DeepEqual(got, ownership.LastRun{Members: []string{"a", "b"}}) {
		t.Errorf("the last run: %+v", got)
	}
}

// A process that ends writes all that it has, and marks the files as complete. The next one removes the mark as soon as it runs, as it may
// decide something and be killed before it writes that.
func TestACleanEnd(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, dir)
		if err := r.Read(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		r.Start()
		r.SetMembers([]string{"a"})
		r.hold(1, 5)
		time.Sleep(time.Second)
		if s := r.Status(); s.Written == 0 || s.Behind != 0 || s.Size != int64(s.Written)+int64(len(magic)) && s.Size < 100 {
			t.Errorf("after a second: %+v", s)
		}
		r.decide(1, 'x')
		r.take(1)
		if err := r.Finish(t.Context(), true); err != nil {
			t.Fatal(err)
		}
	})
	r := newRig(t, dir)
	r.read()
	if got := r.stored(); !maps.Equal(got, texts("x")) || !r.LastRun().Clean {
		t.Errorf("found %v, %+v", got, r.LastRun())
	}
	if r = r.restart(); r.LastRun().Clean || !slices.Equal(r.LastRun().Members, []string{"a"}) || !maps.Equal(r.stored(), texts("x")) {
		t.Errorf("after a process that was killed before it wrote anything: %v, %+v", r.stored(), r.LastRun())
	}
}

// Instants are moved by the time that the wall clock says has passed, but not into the future.
func TestHitsGrowOld(t *testing.T) {
	for _, away := range []time.Duration{time.Hour, 0, -time.Hour} {
		r := newRig(t, t.TempDir())
		r.read()
		r.hold(1, 5)
		r.write(everything)
		r.kill()
		next := newRig(t, r.Dir)
		next.clock = clock{r.clock.instant.Add(time.Second), r.clock.wall.Add(away)}
		next.read()
		if want := time.Second - max(away, 0); len(next.shifts) != 1 || next.shifts[0] != want {
			t.Errorf("after %v: shifted by %v, want %v", away, next.shifts, want)
		}
		if idle := next.Restored(1); idle != max(away, 0) {
			t.Errorf("after %v: idle for %v", away, idle)
		}
	}
}

// A process that ends before it has a partition has renewed none of its leases: then the time before it counts too.
func TestIdleTimesAddUp(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.read()
	r.hold(1, 5)
	r.write(everything)
	restart := func() {
		r.kill()
		next := newRig(t, r.Dir)
		next.clock.wall = r.clock.wall.Add(time.Minute)
		r = next
		r.read()
		r.SetMembers([]string{"a"})
		r.write(everything)
	}
	restart()
	restart()
	if idle := r.Restored(1); idle != 2*time.Minute {
		t.Errorf("a partition that one process in between did not have: idle for %v, want 2m", idle)
	}
	r.decide(1, 'x')
	r.take(1)
	r.write(everything)
	restart()
	if idle := r.Restored(1); idle != time.Minute {
		t.Errorf("a partition that the last process had: idle for %v, want 1m", idle)
	}
}

func TestADirectoryBelongsToOneProcess(t *testing.T) {
	r := newRig(t, t.TempDir())
	if _, err := Open(r.Config); err == nil || !strings.Contains(err.Error(), r.Dir+": another process is using this directory") {
		t.Errorf("a second process: %v", err)
	}
}

// Files that are of no use to the node are moved aside, and can be brought back.
func TestFilesOfOthersAreMovedAside(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"another node":             func(c *Config) { c.Node = "b" },
		"another key file":         func(c *Config) { c.Keys++ },
		"other partitions":         func(c *Config) { c.Partitions++ },
		"a newer version":          func(c *Config) { overwrite(t, c.Dir, len(magic), version+1) },
		"a file of something else": func(c *Config) { overwrite(t, c.Dir, 0, 'S') },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, t.TempDir())
			r.read()
			r.hold(1, 5)
			r.decide(1, 'x')
			r.write(everything)
			other := r.restart(change)
			if got := other.stored(); len(got) > 0 {
				t.Errorf("found %v", got)
			}
			other.hold(1, 7)
			other.write(everything)
			other = other.restart(change)
			if got := other.stored(); len(got) != 1 {
				t.Errorf("its own files: %v", got)
			}
			other.kill()
			aside, _ := filepath.Glob(filepath.Join(r.Dir, asideDir, "*"))
			if len(aside) != 1 {
				t.Fatalf("moved aside: %v", aside)
			}
			if _, err := os.Stat(filepath.Join(r.Dir, filepath.Base(aside[0]))); err == nil {
				t.Errorf("%s is used again", aside[0])
			}
		})
	}
}

// The remedy of the log and the manual brings the counts back, and leaves no damage to report.
func TestFilesComeBackFromAside(t *testing.T) {
	r := holding(t).restart()
	want := r.stored()
	wrong := r.restart(func(c *Config) { c.Keys++ })
	wrong.hold(1, 7)
	wrong.write(everything)
	wrong.kill()
	written, _ := filepath.Glob(filepath.Join(r.Dir, "*.counts"))
	for _, name := range written {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.CopyFS(r.Dir, os.DirFS(filepath.Join(r.Dir, asideDir))); err != nil {
		t.Fatal(err)
	}
	right := newRig(t, r.Dir)
	right.read()
	if got := right.stored(); len(want) == 0 || !maps.Equal(got, want) || right.Lacks(1) || right.Status().Damage != "" {
		t.Errorf("found %v, want %v; %+v", got, want, right.Status())
	}
}

// overwrite changes a byte of the only segment, unless it is changed already.
func overwrite(t *testing.T, dir string, at int, to byte) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(dir, asideDir)); err == nil {
		return
	}
	name := lastSegment(t, dir)
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	b[at] = to
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// The log does not grow beyond a few times the size of the states.
func TestTheLogStaysSmall(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.segment = 1000
	r.read()
	now := time.Unix(1e9, 0)
	for p := range limiter.PartitionID(partitions) {
		r.hold(p, 5)
	}
	for i := range 3000 {
		p := limiter.PartitionID(i % partitions)
		r.texts[p] = "" // as hits expire
		r.decide(p, 'x')
		r.take(p)
		r.write(everything)
		now = now.Add(time.Second)
		for _, number := range r.reclaim(now) {
			os.Remove(path(r.Dir, number))
		}
		if size := r.Status().Size; i > 100 && size > 10*r.segment {
			t.Fatalf("after %d changes the log has %d bytes", i, size)
		}
	}
	if got := r.restart().stored(); len(got) != partitions {
		t.Errorf("found %v", got)
	}
}

// While the disk fails nothing is kept. When it works again the whole states are written.
func TestADiskThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, t.TempDir())
		r.segment = 1 // so that each write needs a new file
		r.read()
		r.hold(1, 5)
		r.decide(1, 'x')
		r.take(1)
		if !r.write(everything) {
			t.Fatal("the disk fails already")
		}
		away := r.Dir + ".away"
		if err := os.Rename(r.Dir, away); err != nil {
			t.Fatal(err)
		}
		r.decide(1, 'y')
		r.take(1)
		if r.write(everything) || r.Status().Failures != 1 {
			t.Errorf("%+v", r.Status())
		}
		r.clock.instant += limiter.Instant(time.Minute)
		if s := r.Status(); s.Behind != time.Minute {
			t.Errorf("a minute later: %+v", s)
		}
		time.Sleep(retryAfter)
		r.decide(1, 'v')
		r.take(1)
		if r.write(everything) || r.Status().Behind != time.Minute {
			t.Errorf("after another try: %+v", r.Status())
		}
		if err := os.Rename(away, r.Dir); err != nil {
			t.Fatal(err)
		}
		r.decide(1, 'z')
		r.take(1)
		time.Sleep(retryAfter - 1)
		if r.write(everything) {
			t.Error("it tries again too early")
		}
		time.Sleep(time.Nanosecond)
		if !r.write(everything) || r.Status().Behind != 0 {
			t.Errorf("when the disk works again: %+v", r.Status())
		}
		if got := r.restart().stored(); !maps.Equal(got, texts("xyvz")) {
			t.Errorf("found %v", got)
		}
	})
}

// A disk that hangs costs no more memory than maxPending.
func TestADiskThatHangs(t *testing.T) {
	shorttest.Skip(t)
	r := newRig(t, t.TempDir())
	r.read()
	r.hold(1, 5)
	r.write(everything)
	const step, steps = maxChanges / 2, maxPending/(maxChanges/2) + 10
	text := r.texts[1] + strings.Repeat("x", steps*step)
	for range steps {
		r.texts[1] = text[:len(r.texts[1])+step]
		r.last[1] += step
		r.untaken[1] = step
		r.take(1)
		if n := len(r.reports.pending); n > maxPending {
			t.Fatalf("%d bytes wait", n)
		}
	}
	r.write(everything)
	if got := r.restart().stored(); !maps.Equal(got, r.texts) {
		t.Errorf("%d bytes are found, want %d", len(got[1]), len(r.texts[1]))
	}
}

// Finish gives up when its context ends.
func TestFinishDoesNotWaitForADiskThatHangs(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.read()
	release := make(chan struct{})
	defer r.ending.Wait() // or it would write to a directory that is being removed
	defer close(release)
	r.workers.Go(func() { <-release })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := r.Finish(ctx, true); err == nil {
		t.Error("Finish says that all was written")
	}
}

// The last segment is never deleted, and with it an outdated state would stay.
func TestAForgottenStateIsGoneAfterARestart(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.read()
	for p := range limiter.PartitionID(2) {
		r.hold(p, 99)
		r.decide(p, 'x')
		r.take(p)
	}
	r.write(statesBytes)
	r = r.restart()
	delete(r.texts, 0)
	r.Forget(0)
	r.write(statesBytes)
	if got := r.restart().stored(); len(got) != 1 || got[1] != "x" {
		t.Errorf("the next process finds %v, want only partition 1", got)
	}
}
