package limiter

import (
	"bytes"
	"testing"
	"time"
)

const acceptedAt = Instant(2 * time.Hour)

// doubtedTable returns a table whose partition 0 lost its counts a minute before acceptedAt, and has
// halved limits. It records changes from now on.
func doubtedTable(t *testing.T) *Table {
	table := sharedTable(t, Config{})
	table.Permit(0, forEver)
	table.Doubt(0, Recovering, acceptedAt.Add(-time.Hour), false)
	table.Doubt(0, Degraded, acceptedAt.Add(-time.Minute), true)
	table.Record(0, true)
	return table
}

func wantVerdict(t *testing.T, when string, table *Table, exactness Exactness, limit uint32) {
	t.Helper()
	table.Permit(0, forEver)
	tier := mustTier(t, Window{10, 24 * time.Hour})
	explained, _ := table.Explain(Key{}, tier, 0, acceptedAt)
	for _, d := range []Decision{explained, table.Check(Key{}, tier, 1, acceptedAt)} {
		if d.Exactness != exactness || d.Limit != limit {
			t.Errorf("%s: exactness %d and limit %d, want %d and %d", when, d.Exactness, d.Limit, exactness, limit)
		}
	}
}

func TestAcceptCoversOnlyTheDoubtsSoFar(t *testing.T) {
	table := doubtedTable(t)
	wantVerdict(t, "at first", table, Degraded, 5)
	table.Accept(0, acceptedAt)
	wantVerdict(t, "accepted", table, Exact, 10)
	table.Doubt(0, Recovering, acceptedAt, false)
	wantVerdict(t, "after a failover", table, Recovering, 10)
	table.Accept(0, acceptedAt)
	table.Doubt(0, Degraded, acceptedAt.Add(-time.Hour), false)
	wantVerdict(t, "after an earlier loss came to light", table, Degraded, 10)
}

func TestCopiesAndSnapshotsHaveTheAcceptance(t *testing.T) {
	table, follower := doubtedTable(t), doubtedTable(t)
	table.Accept(0, acceptedAt)
	changes := golden(t, "change-accepted", table.Take(0).Bytes)
	if err := follower.ApplyFrom(0, changes, 1, 1, 0, acceptedAt); err != nil {
		t.Fatal(err)
	}
	wantVerdict(t, "on the copy", follower, Exact, 10)

	table.Doubt(0, Recovering, acceptedAt, false)
	state, _ := table.Snapshot(nil, 0, 0)
	state = golden(t, "state-accepted", state)
	withoutRecord := bytes.Replace(state, []byte{snapSkippable, tagAccepted, 1, 1}, nil, 1) // as release 0.3.0 passes it on
	for name, tt := range map[string]struct {
		state     []byte
		exactness Exactness
		limit     uint32
	}{"from a snapshot": {state, Recovering, 10}, "from an older node": {withoutRecord, Degraded, 5}} {
		d, err := follower.Decode(tt.state, nil, 0, acceptedAt)
		if err != nil {
			t.Fatal(err)
		}
		follower.Replace(0, d, acceptedAt)
		wantVerdict(t, name, follower, tt.exactness, tt.limit)
	}
}

// Jobs that were running at the failure must still be able to renew their leases, and after a split the
// side that lost its counts must not win.
func TestAnAcceptedHistoryIsStillShort(t *testing.T) {
	table := doubtedTable(t)
	table.Accept(0, acceptedAt)
	table.Sweep(acceptedAt, 100)
	if !table.partitions[0].lostLeases().mayInclude(1, acceptedAt) {
		t.Error("an unknown lease counts as ended")
	}
	state, _ := table.Snapshot(nil, 0, 0)
	d, err := table.Decode(state, nil, 0, acceptedAt)
	if err != nil {
		t.Fatal(err)
	}
	if began, want := table.Replace(0, d, acceptedAt), acceptedAt.Add(-time.Minute); began != want {
		t.Errorf("the history began at %v, want %v", began, want)
	}
}

func TestAcceptEndsTheWarmUp(t *testing.T) {
	table := sharedTable(t, Config{})
	table.Permit(0, forEver)
	table.Doubt(0, Degraded, acceptedAt, false)
	table.NoteFirstStart(0, acceptedAt)
	for _, want := range []time.Duration{time.Hour, 0} {
		if _, windows := table.Explain(Key{}, mustTier(t, Window{10, time.Hour}), 0, acceptedAt); windows[0].WarmUp != want {
			t.Errorf("the warm-up lasts %v, want %v", windows[0].WarmUp, want)
		}
		table.Accept(0, acceptedAt)
	}
}
