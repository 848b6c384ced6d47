package client

import (
	"sync"
	"testing"
	"time"
)

func denialOfCost(key uint64, cost uint32, now time.Time) *denial {
	return newDenial(key, subject{cost: cost}, Decision{RetryAfter: time.Minute}, now, now)
}

func TestFullSetDropsItsOldestDenial(t *testing.T) {
	table, now := new(denialTable), time.Now()
	for cost := range uint32(maxOfSet) {
		table.put(denialOfCost(1, cost, now), now)
	}
	table.put(denialOfCost(1, 0, now), now)
	table.put(denialOfCost(1+tableSets, 1, now), now) // another key in the same set
	for cost := range uint32(maxOfSet) {
		if kept := table.find(1, subject{cost: cost}, now) != nil; kept != (cost != 1) {
			t.Errorf("the denial of cost %d is kept: %t", cost, kept)
		}
	}
	later := now.Add(3 * renewAfter)
	if table.put(denialOfCost(1, 0, later), later); len(table.setOf(1)) != 1 {
		t.Errorf("%d denials are left, want only the new one", len(table.setOf(1)))
	}
}

func TestConcurrentChangesOfASetAreAllKept(t *testing.T) {
	table, now := new(denialTable), time.Now()
	var wg sync.WaitGroup
	for cost := range uint32(maxOfSet) {
		wg.Go(func() {
			e := denialOfCost(1, cost, now)
			if table.put(e, now); cost%2 == 1 {
				table.replace(e, nil)
			}
		})
	}
	wg.Wait()
	for cost := range uint32(maxOfSet) {
		if kept := table.find(1, subject{cost: cost}, now) != nil; kept != (cost%2 == 0) {
			t.Errorf("the denial of cost %d is kept: %t", cost, kept)
		}
	}
}
