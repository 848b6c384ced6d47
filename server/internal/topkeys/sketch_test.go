package topkeys

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/limiter"
)

var start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// deny counts one denial of a key.
func (p *Picker) deny(s *Sketch, key int, at time.Time) {
	if n := p.Pick(s); n > 0 {
		s.Add(name(key), "free", n, at)
	}
}

func name(i int) *Name {
	return &Name{ID: limiter.IdentityOf(uint64(i)*0x9e3779b97f4a7c15, uint64(i)), SHA256: [32]byte{byte(i)}}
}

// With few denials a second all of them are counted.
func TestFewCountAreCountedExactly(t *testing.T) {
	s := New(start)
	deny := func(key, times int, at time.Duration) {
		for range times {
			new(Picker).deny(s, key, start.Add(at))
		}
	}
	deny(1, 3, 10*time.Second)
	deny(2, 5, 70*time.Second)
	deny(1, 4, 80*time.Second)
	r := s.Top(10, start.Add(90*time.Second))
	want := []Key{
		{Name: *name(1), Tier: "free", Count: 7, Since: start.Add(10 * time.Second), Last: start.Add(80 * time.Second)},
		{Name: *name(2), Tier: "free", Count: 5, Since: start.Add(70 * time.Second), Last: start.Add(70 * time.Second)},
	}
	if len(r.Keys) != 2 || r.Keys[0] != want[0] || r.Keys[1] != want[1] || !r.From.Equal(start) || r.Unseen != 0 {
		t.Errorf("%+v, want %+v", r, want)
	}
	if r := s.Top(1, start.Add(90*time.Second)); len(r.Keys) != 1 || r.Keys[0] != want[0] {
		t.Errorf("the first is %+v", r.Keys)
	}
	// After a whole minute without denials, Since begins anew.
	deny(2, 1, 200*time.Second)
	r = s.Top(10, start.Add(201*time.Second))
	if len(r.Keys) != 1 || r.Keys[0].Count != 1 || !r.Keys[0].Since.Equal(start.Add(200*time.Second)) {
		t.Errorf("after a pause: %+v", r.Keys)
	}
}

// A million keys are denied, a million times a second, in batches and one by one. The Sketch finds the twenty that are
// denied more often than the others.
func TestTheTwentyMostLimitedOfAMillion(t *testing.T) {
	racetest.InOneGoroutine(t)
	const keys, top, perSecond, seconds = 1_000_000, 20, 1_000_000, 10
	s := New(start)
	random := rand.New(rand.NewPCG(1, 2))
	denied := make([]uint64, top)
	for second := range seconds {
		for i := 0; i < perSecond; {
			at := start.Add(time.Duration(second)*time.Second + time.Duration(i)*time.Microsecond)
			var p Picker
			for range []int{1, 1000}[random.IntN(2)] {
				key := top + random.IntN(keys-top)
				if random.IntN(5) == 0 {
					// The first has 2 % of all denials, the last but one 0.14 %.
					key = min(int(math.Floor(math.Abs(random.NormFloat64())*8)), top-1)
				}
				if key < top {
					denied[key]++
				}
				p.deny(s, key, at)
				i++
			}
		}
	}
	r := s.Top(top, start.Add(seconds*time.Second))
	for _, k := range r.Keys {
		found := -1
		for i := range denied {
			if *name(i) == k.Name {
				found = i
			}
		}
		if found < 0 {
			t.Errorf("a key with %d denials is none of the twenty", k.Count)
			continue
		}
		// Permit six standard deviations of the sampling error, and what the counters may lack.
		actual := float64(denied[found])
		off := 6*math.Sqrt(actual*float64(s.stride.Load())) + float64(k.Missing)
		if got := float64(k.Count); math.Abs(got-actual) > off {
			t.Errorf("key %d: %.0f denials, want %.0f ± %.0f", found, got, actual, off)
		}
	}
	if len(r.Keys) != top {
		t.Errorf("%d keys", len(r.Keys))
	}
	if all := uint64(perSecond * seconds); r.Unseen > all/maxCounters*2 {
		t.Errorf("a key that is not counted may have %d of %d denials", r.Unseen, all)
	}
}

// The stride rises with many denials a second, and is 1 again when there are few.
func TestStrideFollowsTheCount(t *testing.T) {
	s := New(start)
	for i := range 3_000_000 {
		new(Picker).deny(s, 1, start.Add(time.Duration(i)*time.Microsecond))
	}
	if stride := s.stride.Load(); stride < 256 || stride > 1024 {
		t.Errorf("one of %d is recorded at a million a second, want about one of 500", stride)
	}
	for i := range 50_000 { // without Tick only a recorded event lowers the stride, and of 5,000 none may be
		new(Picker).deny(s, 1, start.Add(10*time.Minute+time.Duration(i)*time.Second))
	}
	if stride := s.stride.Load(); stride != 1 {
		t.Errorf("one of %d is recorded at one a second", stride)
	}
}

// After a flood the Sketch says that it has sampled, and soon records each event again.
func TestTickEndsSampling(t *testing.T) {
	s := NewSparse(start)
	for i := range 1_000_000 {
		new(Picker).deny(s, 1, start.Add(time.Duration(i)*time.Microsecond))
	}
	if !s.Top(1, start.Add(time.Second)).Sampled {
		t.Error("a million a second are not said to be sampled")
	}
	at := start
	for range 180 {
		at = at.Add(time.Second)
		s.Tick(at)
	}
	for range maxRecorded {
		new(Picker).deny(s, 2, at)
	}
	if r := s.Top(2, at); r.Sampled || len(r.Keys) != 1 || r.Keys[0].Count != maxRecorded {
		t.Errorf("three minutes later: %+v", r)
	}
}

func BenchmarkDenied(b *testing.B) {
	s := New(start)
	var p Picker
	began := time.Now()
	for i := range b.N {
		if i%1000 == 0 { // a batch
			p, began = Picker{}, time.Now()
		}
		p.deny(s, i, began)
	}
}
