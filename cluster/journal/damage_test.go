package journal

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"
)

// What a power failure cuts off costs the last seconds. Damage costs all that follows, and the log says so.
func TestDamageIsToldFromACut(t *testing.T) {
	const cut, damaged, missing = "is truncated, possibly by a power failure", "the checksum does not match", "the file is missing"
	for name, c := range map[string]struct {
		change func(b []byte, last int) []byte // last is where the last block begins
		want   string
	}{
		"a block is cut off":                 {func(b []byte, _ int) []byte { return b[:len(b)-1] }, cut},
		"only its length is there":           {func(b []byte, last int) []byte { return b[:last+4] }, cut},
		"its end was never written":          {func(b []byte, _ int) []byte { clear(b[len(b)-17:]); return b }, cut},
		"zeros follow":                       {func(b []byte, _ int) []byte { return append(b, make([]byte, 100)...) }, cut},
		"a byte has changed":                 {func(b []byte, last int) []byte { b[last+blockHeader] ^= 1; return b }, damaged},
		"the length says more than is there": {func(b []byte, last int) []byte { b[last+2] ^= 1; return b }, damaged},
		"the length says less than is there": {func(b []byte, last int) []byte { b[last] ^= 1; return b }, damaged},
		"the header has changed":             {func(b []byte, _ int) []byte { b[preamble+blockHeader] ^= 1; return b }, damaged},
	} {
		t.Run(name, func(t *testing.T) {
			r := holding(t)
			last := int(r.Status().Size)
			r.decide(1, 'y')
			r.take(1)
			r.write(everything)
			r.kill()
			file := lastSegment(t, r.Dir)
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, c.change(b, last), 0o600); err != nil {
				t.Fatal(err)
			}
			setModified(t, file, r.clock.wall.Add(time.Second))
			var log bytes.Buffer
			next := newRig(t, r.Dir, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
			next.read()
			if !strings.Contains(log.String(), c.want) || !strings.Contains(log.String(), "file="+file) || strings.Contains(log.String(), "nil") {
				t.Errorf("want %q in the log:\n%s", c.want, &log)
			}
			if isDamage := c.want == damaged; isDamage != (next.Status().Damage != "") || next.LastRun().Clean {
				t.Errorf("%+v, %+v", next.Status(), next.LastRun())
			}
		})
	}
}

// A file that is deleted costs its partitions what followed, until their states are written again. Then nobody hears of it any more.
func TestAMissingFileIsReportedOnce(t *testing.T) {
	r := holding(t)
	for range 3 {
		r.nextSegment()
	}
	if err := os.Remove(path(r.Dir, 2)); err != nil {
		t.Fatal(err)
	}
	next := r.restart()
	if next.texts[1] != "x" || !next.Lacks(1) || !strings.Contains(next.Status().Damage, path(r.Dir, 2)) {
		t.Errorf("found %q, %+v", next.texts[1], next.Status())
	}
	next.Restored(0)
	next.Restored(1)
	next.write(everything)
	if next = next.restart(); next.Lacks(1) || next.Status().Damage != "" {
		t.Errorf("after another start: %+v", next.Status())
	}
}

func setModified(t *testing.T, file string, at time.Time) {
	t.Helper()
	if err := os.Chtimes(file, at, at); err != nil {
		t.Fatal(err)
	}
}

// cutBy removes the last bytes of a file, and gives it the modification time at.
func cutBy(t *testing.T, file string, bytes int64, at time.Time) {
	t.Helper()
	info, err := os.Stat(file)
	if err == nil {
		err = os.Truncate(file, max(info.Size()-bytes, 0))
	}
	if err != nil {
		t.Fatal(err)
	}
	setModified(t, file, at)
}

func TestACutOfMoreThanAPowerFailureIsDamage(t *testing.T) {
	for _, test := range []struct {
		bytes   int64
		later   time.Duration // from the block that is cut to the file's last change
		damaged bool
	}{{1, powerFailureLoss, false}, {1, powerFailureLoss + time.Second, true}, {1 << 20, 0, true}} {
		r := holding(t)
		r.clock.wall = r.clock.wall.Add(time.Hour) // the node was idle, so the block before says nothing
		r.decide(1, 'y')
		r.take(1)
		r.write(everything)
		cutBy(t, lastSegment(t, r.Dir), test.bytes, r.clock.wall.Add(test.later))
		next := r.restart()
		damage := next.Status().Damage
		if strings.Contains(damage, "is truncated") != test.damaged || next.Loaded().Cut == test.damaged {
			t.Errorf("%+v: %q, %+v", test, damage, next.Loaded())
		}
	}
}

func TestAMissingNewestFileIsDamage(t *testing.T) {
	for _, segments := range []int{1, 2} {
		r := holding(t)
		if segments == 2 {
			r.nextSegment()
		}
		newest := lastSegment(t, r.Dir)
		if err := os.Remove(newest); err != nil {
			t.Fatal(err)
		}
		if damage := r.restart().Status().Damage; !strings.Contains(damage, newest+": the file is missing") {
			t.Errorf("with %d files: %q", segments, damage)
		}
	}
}

// nextSegment writes a change of partition 1 to a new segment.
func (r *rig) nextSegment() {
	r.full, r.file = append(r.full, r.file), nil
	r.decide(1, 'y')
	r.take(1)
	r.write(everything)
}
