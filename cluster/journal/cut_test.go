package journal

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/limiter"
)

// A chronicle has every text that each partition ever had, in order.
type chronicle struct {
	texts    [partitions][]string
	reported [partitions]int // the index of the last text that was reported completely; -1: none
	writes   []written
}

// written says what a completed write must have left in the files.
type written struct {
	segment  string
	size     int64
	reported [partitions]int
}

// Whatever happens to the partitions of a node, and wherever its last file is cut: the next process finds all that was written before,
// and nothing that was not so.
func TestCutAnywhere(t *testing.T) {
	shorttest.Skip(t)
	for seed := range uint64(racetest.Few(10)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			c := &chronicle{}
			for p := range c.reported {
				c.reported[p] = -1
			}
			r := newRig(t, t.TempDir())
			r.read()
			for process := range 4 {
				r.segment = 200 + random.Int64N(2000)
				r.during = func() {
					if random.IntN(2) == 0 {
						r.live(random, c)
					}
				}
				for range 1 + random.IntN(20) {
					for range random.IntN(8) {
						r.live(random, c)
					}
					r.write(1 << 30)
					c.write(t, r)
				}
				dir := r.Dir
				if r = r.restart(); process == 3 {
					c.checkDamage(t, dir, random)
					c.checkCuts(t, dir)
				}
				r.resume(t, random, c)
			}
		})
	}
}

// live makes something happen to a partition.
func (r *rig) live(random *rand.Rand, c *chronicle) {
	p := limiter.PartitionID(random.IntN(partitions))
	letter := byte('a' + random.IntN(26))
	part := &r.reports.parts[p]
	_, known := r.texts[p]
	holds := known && part.position.Gen.Name == r.Node
	switch n := random.IntN(10); {
	case n == 0 && known:
		r.leave(p)
		c.reported[p] = -1 // an earlier text will do
	case n == 1 || !known && n < 6: // another node sends its state
		r.texts[p], r.last[p], r.untaken[p] = string(letter)+"?", 0, 0
		r.Replaced(p)
		r.SetPosition(p, ownership.Position{Gen: ownership.Generation{Number: part.position.Gen.Number + 1, Name: "b"}, Seq: uint64(n)})
		c.add(r, p)
		c.report(p)
	case n == 2 || !known:
		r.take(p)
		r.hold(p, part.position.Gen.Number+1)
		c.add(r, p)
		c.report(p)
	case holds:
		r.decide(p, letter)
		c.add(r, p)
		if n > 5 {
			r.take(p)
			c.report(p)
		}
	default:
		r.apply(p, letter)
		c.add(r, p)
		c.report(p)
	}
}

func (c *chronicle) add(r *rig, p limiter.PartitionID) { c.texts[p] = append(c.texts[p], r.texts[p]) }

func (c *chronicle) report(p limiter.PartitionID) { c.reported[p] = len(c.texts[p]) - 1 }

func (c *chronicle) write(t *testing.T, r *rig) {
	if len(r.segments) == 0 {
		return
	}
	last := lastSegment(t, r.Dir)
	info, err := os.Stat(last)
	if err != nil {
		t.Fatal(err)
	}
	c.writes = append(c.writes, written{filepath.Base(last), info.Size(), c.reported})
}

// resume has a new process restore or forget each partition that it has found.
func (r *rig) resume(t *testing.T, random *rand.Rand, c *chronicle) {
	for p, text := range r.stored() {
		c.checkText(t, p, text, c.reported[p], len(c.texts[p])-1)
		c.add(r, p)
		c.report(p)
		if random.IntN(4) == 0 {
			r.leave(p)
			c.reported[p] = -1
			continue
		}
		r.Restored(p)
		r.hold(p, 100)
	}
}

// checkCuts cuts the last file at every byte, and reads what is left.
func (c *chronicle) checkCuts(t *testing.T, dir string) {
	if len(c.writes) == 0 {
		return
	}
	dir = copyDir(t, dir)
	last := lastSegment(t, dir)
	whole, err := os.ReadFile(last)
	if err != nil {
		t.Fatal(err)
	}
	for size := int64(len(whole)); size >= 0; size-- {
		if err := os.Truncate(last, size); err != nil {
			t.Fatal(err)
		}
		before := slices.IndexFunc(c.writes, func(w written) bool {
			return w.segment == filepath.Base(last) && w.size > size || w.segment > filepath.Base(last)
		})
		r := newRig(t, dir)
		r.read()
		found := r.stored()
		for p := range limiter.PartitionID(partitions) {
			least, most := -1, len(c.texts[p])-1
			if before > 0 {
				least = c.writes[before-1].reported[p]
			} else if before < 0 {
				least = c.writes[len(c.writes)-1].reported[p]
			}
			text, ok := found[p]
			if !ok && least >= 0 {
				t.Fatalf("cut at %d of %d: nothing is found of partition %d", size, len(whole), p)
			}
			if ok {
				c.checkText(t, p, text, least, most)
			}
		}
		r.kill()
	}
}

// checkDamage changes a byte somewhere, or removes a file. What is found must still be what was there at some time.
func (c *chronicle) checkDamage(t *testing.T, dir string, random *rand.Rand) {
	files, err := filepath.Glob(filepath.Join(dir, "*"+suffix))
	if err != nil {
		t.Fatal(err)
	}
	for range 100 {
		damaged := copyDir(t, dir)
		name := filepath.Join(damaged, filepath.Base(files[random.IntN(len(files))]))
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		at := random.IntN(len(b) + 1)
		if at == len(b) {
			err = os.Remove(name)
		} else {
			b[at] ^= byte(1 + random.IntN(255))
			err = os.WriteFile(name, b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		r := newRig(t, damaged)
		r.read()
		for p, text := range r.stored() {
			c.checkText(t, p, text, 0, len(c.texts[p])-1)
		}
		r.kill()
	}
}

// checkText checks that a partition had the text, as number least or later.
func (c *chronicle) checkText(t *testing.T, p limiter.PartitionID, text string, least, most int) {
	t.Helper()
	if !slices.Contains(c.texts[p][max(least, 0):most+1], text) {
		t.Fatalf("partition %d has %q, want one of %q", p, text, c.texts[p][max(least, 0):most+1])
	}
}
