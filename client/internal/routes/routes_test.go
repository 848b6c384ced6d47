package routes

import (
	"math/rand/v2"
	"testing"
)

func TestTableAgainstAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var table Table
	want := map[uint64]uint32{}
	for range 200_000 {
		hash := random.Uint64()
		table.Put(hash, 7) // is replaced
		want[hash] = random.Uint32N(1021)
		table.Put(hash, want[hash])
	}
	var forgotten, wrong, invented int
	for hash, partition := range want {
		if got, ok := table.Get(hash); !ok {
			forgotten++
		} else if got != int(partition) {
			wrong++
		}
		if _, ok := table.Get(random.Uint64()); ok {
			invented++
		}
	}
	if forgotten > len(want)*2/100 || wrong > 20 || invented > 20 {
		t.Errorf("of %d keys, %d were forgotten and %d are wrong; %d others were found", len(want), forgotten, wrong, invented)
	}
}

func TestZeroAndOversizedValues(t *testing.T) {
	var table Table
	table.Put(1, 1<<16)
	if table.entries.Load() != nil {
		t.Error("a partition that doesn't fit was stored")
	}
	table.Put(0, 0)
	if partition, ok := table.Get(0); !ok || partition != 0 {
		t.Errorf("Get(0) = %d, %v", partition, ok)
	}
	if _, ok := table.Get(1); ok {
		t.Error("a free entry matches a hash whose upper bits are 0")
	}
}
