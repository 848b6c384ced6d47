package ownership_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A busyTable admits a request right before each snapshot, as calls do that are decided while the machine
// works.
type busyTable struct {
	*limiter.Table
	mesh     *mesh
	tier     *limiter.Tier
	admitted int
}

func (b *busyTable) Capture(p limiter.PartitionID, scope limiter.Scope) (*limiter.Capture, uint64) {
	if b.Check(keyIn(p), b.tier, 1, b.mesh.now).Allowed {
		b.admitted++
	}
	return b.Table.Capture(p, scope)
}

// tierOfHundred returns a tier of 100 requests a minute.
func tierOfHundred(t *testing.T) *limiter.Tier {
	t.Helper()
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "pro", Concurrent: 1, Windows: []limiter.Window{{Limit: 100, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	return tier
}

// A copy does not apply changes again that its snapshot includes. Once it counted requests twice that were
// admitted between the last logged change and the snapshot.
func TestChangesInSnapshotAreNotAppliedAgain(t *testing.T) {
	m := newMesh(t)
	tier := tierOfHundred(t)
	tables := map[string]*busyTable{}
	m.store = func(name string, table *limiter.Table) ownership.Store {
		tables[name] = &busyTable{Table: table, mesh: m, tier: tier}
		return tables[name]
	}
	m.start("a")
	m.run(5 * time.Second)
	m.start("b")
	m.run(10 * time.Second)
	admitted := tables["a"].admitted + tables["b"].admitted
	if admitted == 0 {
		t.Fatal("no request was admitted")
	}
	for name, table := range tables {
		if got := units(table.Table, m.now); got != admitted {
			t.Errorf("%s counts %d requests, want %d", name, got, admitted)
		}
	}
}

// A holder without copies records no changes. All that changes meanwhile gets one number, so that a copy from
// before lacks that number, and gets a snapshot.
func TestLoneHolderRecordsOneChange(t *testing.T) {
	m := newMesh(t)
	var table *limiter.Table
	m.store = func(_ string, of *limiter.Table) ownership.Store { table = of; return of }
	m.start("a")
	m.run(5 * time.Second)
	_, before := table.PermitOf(0)
	for range 3 {
		table.Check(keyIn(0), tierOfHundred(t), 1, m.now)
	}
	if _, last := table.PermitOf(0); last != before || before == 0 {
		t.Errorf("the last change is %d, and %d after three requests: want the same number above 0", before, last)
	}
	if changes, _ := table.TakeInto(nil, 0); changes.Last != 0 {
		t.Errorf("changes %d to %d were recorded", changes.First, changes.Last)
	}
}
