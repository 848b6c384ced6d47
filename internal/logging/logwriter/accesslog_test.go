package logwriter

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type trouble struct{ dropped, reopens atomic.Int64 }

func (c *trouble) hooks() Hooks {
	return Hooks{func(n int, _ error) { c.dropped.Add(int64(n)) }, func(error) { c.reopens.Add(1) }}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantFile(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s has %q, %v; want %q", filepath.Base(path), got, err, want)
	}
}

// add adds a line, and waits until it is written.
func add(l *Writer, line string) {
	l.Add([]byte(line + "\n"))
	synctest.Sleep(time.Second)
}

func TestAStuckOutputDropsLinesAndBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c trouble
		var got, want bytes.Buffer
		resume := make(chan struct{})
		l := NewAccessLog(writerFunc(func(b []byte) (int, error) {
			<-resume
			if b[len(b)-1] != '\n' || len(b) > maxWrite && countLines(b) > 1 {
				t.Errorf("a write of %d bytes is not atomic, or ends within a line", len(b))
			}
			return got.Write(b)
		}), c.hooks())
		long := strings.Repeat("x", 2*maxWrite)
		add(l, long)
		want.WriteString(long + "\n")
		const size = 1000
		for i := range maxAccessQueued/size + 7 {
			line := fmt.Appendf(nil, "%*d\n", size-1, i)
			if l.Add(line); i < maxAccessQueued/size {
				want.Write(line)
			}
		}
		close(resume)
		l.Close()
		if c.dropped.Load() != 7 || !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Errorf("%d lines are dropped and %d bytes written, want 7 and %d", c.dropped.Load(), got.Len(), want.Len())
		}
	})
}

func TestCloseGivesUpOnAStuckOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c trouble
		r, w := io.Pipe()
		l := NewAccessLog(w, c.hooks())
		add(l, "being written")
		add(l, "queued")
		start := time.Now()
		l.Close()
		if took := time.Since(start); took != accessCloseTimeout {
			t.Errorf("Close took %v", took)
		}
		r.Close()
		add(l, "late")
		if n := c.dropped.Load(); n != 3 {
			t.Errorf("%d lines are dropped, want each of 3 once", n)
		}
	})
}

func TestRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c trouble
		path := filepath.Join(t.TempDir(), "access.log")
		must(t, os.WriteFile(path, []byte("earlier\n"), 0o600))
		l, err := OpenAccessLog(path, c.hooks())
		must(t, err)
		add(l, "a")
		wantFile(t, path, "earlier\na\n")

		must(t, os.Truncate(path, 0)) // copytruncate
		add(l, "b")

		must(t, os.Rename(path, path+".1")) // create, with a line between its two steps
		l.Add([]byte("c\n"))
		synctest.Wait()
		f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o600)
		must(t, err)
		f.Close()
		add(l, "d")

		must(t, os.Rename(path, path+".2")) // a path that can't be opened
		must(t, os.Mkdir(path, 0o700))
		add(l, "e")

		must(t, os.Remove(path)) // nocreate
		l.Add([]byte("f\n"))
		l.Close()
		wantFile(t, path+".1", "b\n")
		wantFile(t, path+".2", "c\nd\ne\n")
		wantFile(t, path, "f\n")
		if c.dropped.Load() != 0 || c.reopens.Load() != 1 {
			t.Errorf("%d lines are dropped, and %d opens failed", c.dropped.Load(), c.reopens.Load())
		}
	})
}

// limited returns a writer to w that fails when room is used up, as on a full disk.
func limited(w io.Writer, room *int) io.Writer {
	return writerFunc(func(b []byte) (int, error) {
		n, err := w.Write(b[:min(len(b), *room)])
		if *room -= n; n < len(b) {
			err = errors.New("no space left")
		}
		return n, err
	})
}

func TestAFullDiskLeavesNoHalfLine(t *testing.T) {
	file := output{path: filepath.Join(t.TempDir(), "access.log")}
	must(t, file.open())
	defer file.close()
	var piped bytes.Buffer
	for _, out := range []*output{&file, {to: &piped}} {
		room := len("one\ntw")
		out.to = limited(out.to, &room)
		first, _ := out.write([]byte("one\ntwo\nthree\n"))
		second, err := out.write([]byte("four\n"))
		room = 100
		third, _ := out.write([]byte("five\n"))
		if first != 2 || second != 1 || third != 0 || err == nil {
			t.Errorf("%d, %d and %d lines are lost, error %v", first, second, third, err)
		}
	}
	wantFile(t, file.path, "one\nfive\n")
	if got := piped.String(); got != "one\ntw\nfive\n" {
		t.Errorf("an output that can't be truncated has %q, want the next line intact", got)
	}
}
