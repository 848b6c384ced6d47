//go:build !race

package limiter

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// A mapping returns aligned memory of zeros that nobody else has, and releases all of it.
func TestMapping(t *testing.T) {
	const size = 1 << 16
	var m mapping
	seen := make(map[uintptr]bool)
	for i := range 3*regionSlabs + 1 {
		p := m.alloc(size)
		if p == nil || uintptr(p)%size != 0 || seen[uintptr(p)] {
			t.Fatalf("slab %d is at %p", i, p)
		}
		seen[uintptr(p)] = true
		slab := unsafe.Slice((*byte)(p), size)
		for at, b := range slab {
			if b != 0 {
				t.Fatalf("slab %d, byte %d: %d", i, at, b)
			}
		}
		slab[0], slab[size-1] = 1, 1
	}
	regions := m.regions
	if len(regions) != 4 {
		t.Errorf("%d slabs took %d regions, want 4", len(seen), len(regions))
	}
	m.release()
	for i, r := range regions {
		if mapped(t, r) {
			t.Errorf("region %d is still mapped", i)
		}
	}
}

// The memory of a table goes back to the system when the table is garbage, though it is not in Go's heap.
func TestMemoryOfATableIsReleased(t *testing.T) {
	region := func() []byte {
		table, err := NewTable(Config{Partitions: 1, MaxKeys: 10})
		if err != nil {
			t.Fatal(err)
		}
		table.Check(Key{ID: Identity{1, 1}}, mustTier(t, Window{1, time.Second}), 1, 0)
		return table.records.system.regions[0]
	}()
	for range 1000 { // cleanups run soon after a collection, in a goroutine of the runtime's
		runtime.GC()
		if !mapped(t, region) {
			return
		}
	}
	t.Error("a region is still mapped")
}

// mapped reports whether all of a region is memory of this process. After a release a part may be, as the
// system reuses addresses.
func mapped(t *testing.T, region []byte) bool {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		t.Fatal(err)
	}
	start := uintptr(unsafe.Pointer(&region[0]))
	end := start + uintptr(len(region))
	all := uintptr(0)
	for line := range bytes.Lines(maps) {
		var from, to uintptr
		if _, err := fmt.Sscanf(string(line), "%x-%x", &from, &to); err == nil && from < end && to > start {
			all += min(to, end) - max(from, start)
		}
	}
	return all == uintptr(len(region))
}

// A table that gets no more memory denies new keys, and goes on counting for those that it has.
func TestTableWithoutMemory(t *testing.T) {
	shorttest.Skip(t)
	const asChild = "SLUICE_TEST_LITTLE_MEMORY"
	if os.Getenv(asChild) == "" {
		c := exec.Command(os.Args[0], "-test.run=^TestTableWithoutMemory$")
		c.Env = append(os.Environ(), asChild+"=1")
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("%v\n%.2000s", err, out)
		}
		return
	}
	const keys, partitions = 10_000_000, 64 // so many keys need more than there is
	table, err := NewTable(Config{Partitions: partitions, MaxKeys: keys, LargestLimit: 100})
	if err != nil {
		t.Fatal(err)
	}
	limitMemory(t, heapRoom+100<<20)
	tier, now := mustTier(t, Window{100, time.Minute}), Instant(time.Hour)
	check := func(n int) Decision {
		return table.Check(Key{PartitionID(n % partitions), Identity{uint64(n), uint64(n) * 0x9e3779b97f4a7c15}}, tier, 1, now)
	}
	held := 0
	for check(held).Allowed {
		held++
	}
	if d := check(held); d.Reason != ReasonTableFull || held < 100_000 || held == keys {
		t.Fatalf("with %d keys: %+v", held, d)
	}
	for n := range held {
		if d := check(n); !d.Allowed || d.Remaining != 98 {
			t.Fatalf("key %d of %d: %+v", n, held, d)
		}
	}
	garbage := make([]byte, 32<<20) // the rest of the process has memory
	runtime.KeepAlive(garbage)
	for now = now.Add(time.Hour); table.Keys() > 0; {
		table.Sweep(now, keys)
	}
	if !check(held).Allowed {
		t.Error("a new key is turned away when the others have gone")
	}
}

// limitMemory lets this process have so many more bytes of addresses than it has.
func limitMemory(t *testing.T, more uint64) {
	t.Helper()
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		t.Fatal(err)
	}
	var pages uint64
	if _, err := fmt.Sscan(string(statm), &pages); err != nil {
		t.Fatal(err)
	}
	limit := pages*uint64(os.Getpagesize()) + more
	if err := syscall.Setrlimit(syscall.RLIMIT_AS, &syscall.Rlimit{Cur: limit, Max: limit}); err != nil {
		t.Fatal(err)
	}
}
