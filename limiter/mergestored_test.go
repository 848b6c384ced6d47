package limiter

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testrand"
)

// A storedWorld has a holder of one partition, its copy, and a clock.
type storedWorld struct {
	t            *testing.T
	rand         *rand.Rand
	tier         *Tier
	now          Instant
	holder, copy *Table
	sections     uint64
	seq          uint64
}

// A diskImage is a state as a node has stored it.
type diskImage struct {
	bytes   []byte
	version Version
}

func newStoredWorld(t *testing.T, r *rand.Rand, limit uint32) *storedWorld {
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{limit, MaxPer}}, Concurrent: 5})
	if err != nil {
		t.Fatal(err)
	}
	w := &storedWorld{t: t, rand: r, tier: tier, now: Instant(10 * MaxPer)}
	w.begin(nil)
	return w
}

func storedKey(n int) Key { return Key{ID: IdentityOf(uint64(n)+1, uint64(n)*0x9e3779b97f4a7c15)} }

func (w *storedWorld) newTable() *Table {
	table, err := NewTable(Config{Partitions: 1, MaxKeys: 20_000})
	if err != nil {
		w.t.Fatal(err)
	}
	return table
}

func (w *storedWorld) decode(table *Table, bytes []byte) *Decoded {
	// Instants shift a little whenever a state moves.
	d, err := table.Decode(bytes, nil, time.Duration(w.rand.IntN(3))*time.Millisecond, w.now)
	if err != nil {
		w.t.Fatal(err)
	}
	return d
}

func (w *storedWorld) read(disk *diskImage) *Decoded {
	d := w.decode(w.holder, disk.bytes)
	d.Close(disk.version)
	return d
}

// begin lets all nodes stop, and the partition begin again from the disk, which may be nil.
func (w *storedWorld) begin(disk *diskImage) {
	w.now = w.now.Add(time.Second + time.Duration(w.rand.Int64N(int64(time.Minute))))
	w.holder, w.copy = w.newTable(), w.newTable()
	if disk != nil {
		w.holder.Replace(0, w.read(disk), w.now)
	}
	w.sections++
	w.holder.BeginSection(0, w.sections, nil, w.now)
	w.holder.Record(0, true)
	w.copy.Replace(0, w.decode(w.copy, w.save().bytes), w.now)
}

func (w *storedWorld) save() *diskImage {
	w.holder.Sweep(w.now, 1)
	c, _ := w.holder.Capture(0, Scope{})
	w.seq++
	return &diskImage{c.AppendTo(nil), Version{Generation: w.seq / 2, Seq: w.seq}}
}

func (w *storedWorld) replicate(all ...Changes) {
	last, _ := w.holder.TakeInto(nil, 0)
	for _, c := range append(all, last) {
		if c.Last == 0 {
			continue
		}
		if err := w.copy.ApplyFrom(0, c.Bytes, c.First, c.First, 0, w.now); err != nil {
			w.t.Fatal(err)
		}
	}
}

// failover makes the copy the holder.
func (w *storedWorld) failover() {
	w.replicate()
	w.holder, w.copy = w.copy, w.newTable()
	w.holder.Record(0, true)
	w.copy.Replace(0, w.decode(w.copy, w.save().bytes), w.now)
}

// offer merges a disk, one key at a time, and gives up after so many batches.
func (w *storedWorld) offer(disk *diskImage, batches int) {
	d := w.decode(w.holder, w.read(disk).Capture(w.now).AppendTo(nil))
	defer d.Release()
	d.MarkStored()
	for range batches {
		merged, err := w.holder.Merge(0, d, 1, w.now)
		if err != nil {
			w.t.Fatal(err)
		}
		if w.replicate(merged.Before, merged.Batch); merged.Done {
			return
		}
	}
}

// work admits and resets units at random, and does the same to used, which has the true count of each key.
func (w *storedWorld) work(used []int) {
	for range w.rand.IntN(8) {
		w.now = w.now.Add(time.Duration(w.rand.Int64N(int64(3 * time.Second))))
		k := w.rand.IntN(len(used))
		if w.rand.IntN(8) == 0 {
			if _, err := w.holder.Reset(storedKey(k), w.now); err != nil {
				w.t.Fatal(err)
			}
			used[k] = 0
		} else {
			units := 1 + w.rand.IntN(5)
			w.admit(k, units)
			used[k] += units
		}
	}
}

func (w *storedWorld) admit(k, units int) {
	if d := w.holder.Check(storedKey(k), w.tier, Cost(units), w.now); !d.Allowed {
		w.t.Fatalf("key %d is denied: %+v", k, d)
	}
}

func (w *storedWorld) want(used ...int) {
	w.t.Helper()
	w.replicate()
	for name, table := range map[string]*Table{"holder": w.holder, "copy": w.copy} {
		for k, want := range used {
			if d := table.Check(storedKey(k), w.tier, 0, w.now); int(d.Limit-d.Remaining) != want {
				w.t.Fatalf("the %s counts %d units of key %d, want %d", name, d.Limit-d.Remaining, k, want)
			}
		}
	}
}

// A partition begins again and again, empty or from any older disk. Once all disks have been offered, in any order and any number
// of times, each key has what a node that never stopped would count.
func TestStoredStatesAddUpInAnyOrder(t *testing.T) {
	r := testrand.New(t)
	for range 10 * few(15) {
		w := newStoredWorld(t, r, []uint32{5000, MaxLimit}[r.IntN(2)])
		used := make([]int, 4)
		var disks []*diskImage
		anyDisk := func() *diskImage { return disks[r.IntN(len(disks))] }
		for restarts := r.IntN(4); ; restarts-- {
			for range 1 + r.IntN(3) {
				w.work(used)
				if len(disks) > 0 && r.IntN(2) == 0 {
					w.offer(anyDisk(), []int{1000, 1000, 2}[r.IntN(3)])
				}
				if r.IntN(3) == 0 {
					w.failover()
				}
				disks = append(disks, w.save())
			}
			if restarts < 0 {
				break
			}
			w.begin([]*diskImage{nil, anyDisk(), anyDisk()}[r.IntN(3)])
		}
		for _, i := range append(r.Perm(len(disks)), r.IntN(len(disks))) {
			w.offer(disks[i], 1000)
		}
		w.want(used...)
	}
}

// Thinning moves old hits to later entries. If it moved them to the next section, they would count twice.
func TestABusyKeyKeepsItsSectionsApart(t *testing.T) {
	w := newStoredWorld(t, testrand.New(t), 10_000)
	admit := func(hits int) {
		for range hits {
			w.now = w.now.Add(100 * time.Millisecond)
			w.admit(0, 1)
		}
	}
	admit(1000)
	older := w.save()
	admit(7)
	newer := w.save()
	w.begin(older)
	admit(5000)
	w.offer(newer, 1000)
	w.want(6007)
}

func TestARunReturnsItsUnitsAfterItsKeyWasRewritten(t *testing.T) {
	w := newStoredWorld(t, testrand.New(t), 5000)
	w.admit(0, 10)
	older := w.save()
	w.admit(0, 20)
	newer := w.save()
	w.begin(older)
	g, err := w.holder.Acquire(&Acquisition{Key: storedKey(0), Tier: w.tier, TTL: time.Minute, Nonce: 1, Cost: new(Cost(100))}, w.now)
	if err != nil {
		t.Fatal(err)
	}
	w.offer(newer, 1000)
	if _, _, err := w.holder.SettleMeters(LeaseRef{Key: storedKey(0), Nonce: g.Nonce}, new(Cost(1)), nil, w.now); err != nil {
		t.Fatal(err)
	}
	w.want(31)
}

func TestANewerVersionDoesNotUndoASettlement(t *testing.T) {
	w := newStoredWorld(t, testrand.New(t), 5000)
	g, err := w.holder.Acquire(&Acquisition{Key: storedKey(0), Tier: w.tier, TTL: MaxTTL, Nonce: 1, Cost: new(Cost(100))}, w.now)
	if err != nil {
		t.Fatal(err)
	}
	older := w.save()
	w.admit(0, 20)
	newer := w.save()
	w.begin(older)
	if _, _, err := w.holder.SettleMeters(LeaseRef{Key: storedKey(0), Nonce: g.Nonce}, new(Cost(1)), nil, w.now); err != nil {
		t.Fatal(err)
	}
	w.offer(newer, 1000)
	w.want(21)
}

// The instants of a copy are late by the time that the holder's messages took.
func TestARunFromACopysDiskReturnsItsOwnUnits(t *testing.T) {
	w := newStoredWorld(t, testrand.New(t), 5000)
	g, err := w.holder.Acquire(&Acquisition{Key: storedKey(0), Tier: w.tier, TTL: MaxTTL, Nonce: 1, Cost: new(Cost(5))}, w.now)
	if err != nil {
		t.Fatal(err)
	}
	c, _ := w.holder.TakeInto(nil, 0)
	if err := w.copy.ApplyFrom(0, c.Bytes, c.First, c.First, 10*time.Millisecond, w.now); err != nil {
		t.Fatal(err)
	}
	w.holder = w.copy
	w.begin(w.save())
	w.admit(0, 5)
	if _, _, err := w.holder.SettleMeters(LeaseRef{Key: storedKey(0), Nonce: g.Nonce}, new(Cost(0)), nil, w.now); err != nil {
		t.Fatal(err)
	}
	if state, _ := w.holder.Inspect(storedKey(0), w.now); len(state.History) != 1 || state.History[0].At < w.now {
		t.Errorf("the history is %v, want only the units of %d", state.History, w.now)
	}
}

func TestFitOfAStoredState(t *testing.T) {
	v := func(holder, seq uint64) Version { return Version{Generation: 3, Holder: holder, Seq: seq} }
	a := section{id: 1, start: 10, end: 20, version: v(1, 5)}
	b, mixed := section{id: 2, start: 30}, section{id: 2, start: 30, mixedFrom: 15}
	for name, test := range map[string]struct {
		living Sections
		stored section
		want   Fit
	}{
		"before an empty beginning":          {Sections{b}, a, Missing},
		"the same version":                   {Sections{a, b}, a, Included},
		"a newer version":                    {Sections{a, b}, section{id: 1, start: 10, end: 22, version: v(1, 6)}, Missing},
		"of the section that still lives":    {Sections{{id: 1, start: 10}}, a, Unclear},
		"it went on in a split":              {Sections{b}, section{id: 1, start: 10, end: 40}, Missing},
		"a holder has merged the same hits":  {Sections{mixed}, a, Conflicting},
		"it began in a split":                {Sections{b}, section{id: 3, start: 35, end: 40}, Conflicting},
		"the other side of a split":          {Sections{a, b}, section{id: 1, start: 10, end: 20, version: v(2, 9)}, Conflicting},
		"from 0.1.0, before the beginning":   {Sections{b}, section{end: 20}, Missing},
		"from 0.1.0, as a copy of this one":  {Sections{b}, section{end: 40}, Unclear},
		"the living one came through 0.1.0":  {nil, a, Unclear},
		"it came through 0.1.0, and stopped": {Sections{{end: 25}, b}, a, Unclear},
	} {
		if got := test.living.Fit(Sections{test.stored}); got != test.want {
			t.Errorf("%s: the fit is %d, want %d", name, got, test.want)
		}
	}
}

// A node that was cut off has a higher generation than the holder that went on without it.
func TestTheOtherSideOfASplitErasesNoHits(t *testing.T) {
	for _, earlier := range []time.Duration{time.Second, time.Hour} {
		w := newStoredWorld(t, testrand.New(t), 5000)
		w.admit(0, 2)
		w.admit(1, 2)
		cutOff := w.save()
		cutOff.version.Generation = 99
		w.now = w.now.Add(earlier)
		w.admit(0, 10)
		if _, err := w.holder.Reset(storedKey(1), w.now); err != nil {
			t.Fatal(err)
		}
		w.begin(w.save())
		if fit := w.holder.Sections(0).Fit(w.read(cutOff).Sections()); earlier == time.Hour && fit != Conflicting {
			t.Errorf("the fit is %d, so the hits of the other side are dropped in silence", fit)
		}
		w.offer(cutOff, 1000)
		w.want(12, 0)
	}
}

func TestAGapOutlastsManyRestarts(t *testing.T) {
	w := newStoredWorld(t, testrand.New(t), 5000)
	w.admit(0, 10)
	w.admit(1, 10)
	disk := w.save()
	w.begin(nil)
	if _, err := w.holder.Reset(storedKey(1), w.now); err != nil {
		t.Fatal(err)
	}
	for range 2 * maxSections {
		w.admit(0, 1)
		w.begin(w.save())
	}
	w.offer(disk, 1000)
	w.offer(disk, 1000)
	w.want(10+2*maxSections, 0)
}

// Release 0.1.0 may pass a note on in a later snapshot, when it has missed resets and merges.
func TestANoteCountsOnlyInItsOwnSnapshot(t *testing.T) {
	n := note{kind: noteSections, sections: Sections{{id: 1, start: 10}}}
	for base, want := range map[Instant]int{100: 1, 101: 0} {
		r := reader{base: base}
		if got := len(r.note(n.lease(100)).sections); got != want {
			t.Errorf("with the base %d the note has %d sections, want %d", base, got, want)
		}
	}
}

func TestTooManyResetsAreNotUndone(t *testing.T) {
	w := newStoredWorld(t, testrand.New(t), 5000)
	w.admit(0, 10)
	disk := w.save()
	w.begin(nil)
	for k := maxResets; k >= 0; k-- {
		if _, err := w.holder.Reset(storedKey(k), w.now); err != nil {
			t.Fatal(err)
		}
	}
	w.offer(disk, 1000)
	w.want(0)
	if fit := w.holder.Sections(0).Fit(w.read(disk).Sections()); fit != Conflicting {
		t.Errorf("the fit is %d, so the loss is not reported", fit)
	}
}

// A section went on while the next one had started, and the living state has its last entry, of 98 units.
func TestAnotherVersionOfAnOverlappingSectionAddsOnlyWhatIsNew(t *testing.T) {
	const from, to = 100, 200
	for name, test := range map[string]struct {
		entries []entry
		want    uint64
	}{
		"the same hits in a later tick":     {[]entry{{to + 50, 98}}, 0},
		"the same hits in two entries":      {[]entry{{from - 50, 16}, {to + 50, 82}}, 0},
		"the same hits in two coarse ticks": {[]entry{{to + 10, 16}, {to + 11, 82}}, 0},
		"fewer hits, and later ones":        {[]entry{{to + 50, 10}, {to + 90, 4}}, 4},
		"more hits in the same entry":       {[]entry{{to, 100}}, 2},
		"more hits in an entry that moved":  {[]entry{{to + 50, 103}, {to + 90, 4}}, 9},
	} {
		part := &timeline{retention: 20_000, entries: test.entries}
		if part.keepNew(98, to); part.total() != test.want {
			t.Errorf("%s: %d units are added, want %d", name, part.total(), test.want)
		}
	}
}
