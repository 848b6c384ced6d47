package logwriter

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// reader is a log's reader that takes lines only while it is awake.
type reader struct {
	awake chan struct{} // closed: it reads
	got   bytes.Buffer
}

func (r *reader) Write(p []byte) (int, error) {
	<-r.awake
	return r.got.Write(p)
}

func report(w io.Writer, lost int) { fmt.Fprintf(w, "%d lost\n", lost) }

// A line is written when Write returns, so it is not lost if the process crashes afterwards.
func TestLinesArriveAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got bytes.Buffer
		w := New(&got, report)
		defer w.Close()
		fmt.Fprintln(w, "one")
		if got.String() != "one\n" {
			t.Errorf("arrived: %q", &got)
		}
	})
}

// A reader that does not read delays one Write by 10 ms, and no other.
func TestAReaderThatStandsStillHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{awake: make(chan struct{})}
		w := New(r, report)
		begun := time.Now()
		for i := range 1000 {
			fmt.Fprintln(w, i)
		}
		if took := time.Since(begun); took != writeTimeout {
			t.Errorf("1000 lines took %v, want %v", took, writeTimeout)
		}
		close(r.awake)
		w.Close()
		var want strings.Builder
		for i := range 1000 {
			fmt.Fprintln(&want, i)
		}
		if r.got.String() != want.String() {
			t.Errorf("not all arrived in order: %d bytes, want %d", r.got.Len(), want.Len())
		}
	})
}

// Lines that do not fit into the queue are lost, and a line in their place says how many.
func TestLostLinesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{awake: make(chan struct{})}
		w := New(r, report)
		long := strings.Repeat("x", maxQueued/2-1) + "\n"
		for range 5 { // one is being written, two are queued
			_, _ = io.WriteString(w, long)
		}
		close(r.awake)
		synctest.Wait()
		fmt.Fprintln(w, "after")
		w.Close()
		if want := long + long + long + "2 lost\nafter\n"; r.got.String() != want {
			t.Errorf("got %d bytes, want %d; the end is %q", r.got.Len(), len(want), r.got.String()[max(0, r.got.Len()-20):])
		}
	})
}

// A process can end even if its log is not read.
func TestCloseGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{awake: make(chan struct{})}
		w := New(r, report)
		fmt.Fprintln(w, "never read")
		begun := time.Now()
		w.Close()
		if took := time.Since(begun); took != closeTimeout {
			t.Errorf("Close took %v, want %v", took, closeTimeout)
		}
		close(r.awake)
	})
}

// disk takes so many bytes.
type disk struct {
	room int
	got  bytes.Buffer
}

func (d *disk) Write(p []byte) (int, error) {
	n, _ := d.got.Write(p[:min(len(p), d.room)])
	d.room -= n
	if n < len(p) {
		return n, errors.New("no space left on device")
	}
	return n, nil
}

// A full disk loses lines. When there is room again, the log continues on a new line.
func TestAFullDiskLosesLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{room: 7}
		w := New(d, report)
		for _, line := range []string{"one\n", "two two\n", "three\n"} {
			_, _ = io.WriteString(w, line)
		}
		d.room = 100
		_, _ = io.WriteString(w, "four\n")
		w.Close()
		if want := "one\ntwo\n2 lost\nfour\n"; d.got.String() != want {
			t.Errorf("got %q, want %q", &d.got, want)
		}
	})
}

// Commands print some lines in several pieces.
func TestALineMayComeInPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got bytes.Buffer
		w := New(&got, report)
		defer w.Close()
		want := ""
		for _, piece := range []string{"one", " two\nthree", strings.Repeat("x", 2*maxWrite), "\n"} {
			_, _ = io.WriteString(w, piece)
			if want += piece; got.String() != want {
				t.Fatalf("got %.30q, want %.30q", &got, want)
			}
		}
	})
}

// The notice stands where the lines are missing, even if short lines are queued on both sides.
func TestTheNoticeKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{awake: make(chan struct{})}
		w := New(r, report)
		for _, line := range []string{"one", "two", strings.Repeat("x", maxQueued), "three"} {
			fmt.Fprintln(w, line)
		}
		close(r.awake)
		w.Close()
		if want := "one\ntwo\n1 lost\nthree\n"; r.got.String() != want {
			t.Errorf("got %q, want %q", &r.got, want)
		}
	})
}
