package limiter

import (
	"bytes"
	"reflect"
	"slices"
	"testing"
	"time"
)

const (
	extendedAt = sampledAt - Instant(time.Second)
	// Two fields, with the tags 1 and 300.
	someAttachments = "\x01\x03abc\xac\x02\x00"
)

var extendedRef = LeaseRef{Key: Key{0, Identity{1, 2}}, Run: RunHash{3, 4}, Nonce: 5}

// extendedState returns what a later release could write: one lease and one hit, and with extensions
// also skippable records and attachments.
func extendedState(extensions bool) (snapshot, changes []byte) {
	l := Lease{
		Run: extendedRef.Run, Nonce: extendedRef.Nonce, RunID: "r", RequestID: "q", Tier: "tier", Acquired: extendedAt, Expiry: extendedAt.Add(time.Minute),
		Taken: Taken{Period: 60_000, Tick: 1}, details: &leaseDetails{dated: true},
	}
	table := sharedTable(panicker{}, Config{})
	table.Record(0, true)
	p := &table.partitions[0]
	p.raiseLargest(10, extendedAt)
	if extensions {
		l.details.attachments = someAttachments
		p.recorder.begin(changeSkippable, extendedAt)
		p.recorder.buf = append(p.recorder.buf, 7, 2, 0xff, 0xff)
	}
	r := table.recordOf(p, extendedRef.Key.ID)
	p.addLease(r.id, p.sets.getOrCreate(r), l, extendedAt)
	p.countMore(r, 2, 1, 60_000, extendedAt)
	if snapshot = p.encode(extendedAt); extensions {
		record := []byte{snapSkippable, 7, 2, 0xff, 0xff}
		snapshot = slices.Insert(snapshot, len(snapshot)-1, record...)
		snapshot = slices.Insert(snapshot, len(p.encodeHead(extendedAt)), record...)
	}
	return snapshot, table.Take(0).Bytes
}

func TestExtensionsAreSkippedOrPassedOn(t *testing.T) {
	snapshot, changes := extendedState(true)
	snapshot, changes = golden(t, "state-extended", snapshot), golden(t, "change-extended", changes)
	plainSnapshot, plainChanges := extendedState(false)
	for name, tt := range map[string]struct {
		load            load
		extended, plain []byte
	}{
		"install":        {install, snapshot, plainSnapshot},
		"apply":          {apply, changes, plainChanges},
		"merge snapshot": {merge, snapshot, plainSnapshot},
		"merge changes":  {merge, changes, plainChanges},
	} {
		table, plain := sharedTable(t, Config{}), sharedTable(t, Config{})
		if err := tt.load(table, tt.extended, 0); err != nil || tt.load(plain, tt.plain, 0) != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, _ := table.Inspect(extendedRef.Key, sampledAt)
		if want, _ := plain.Inspect(extendedRef.Key, sampledAt); len(got.Leases) != 1 || len(got.History) != 1 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the key is %+v, want %+v", name, got, want)
		}
		table.Permit(0, forEver)
		table.Record(0, true)
		if _, err := table.Renew(extendedRef, MaxTTL, nil, sampledAt); err != nil {
			t.Fatal(err)
		}
		passedOn, _ := table.Snapshot(nil, 0, 0)
		for _, b := range [][]byte{passedOn, table.Take(0).Bytes} {
			if !bytes.Contains(b, appendString([]byte{flagAttachments}, someAttachments)) || bytes.Contains(b, []byte{7, 2, 0xff, 0xff}) {
				t.Errorf("%s: passed on as %q", name, b)
			}
		}
	}
}

func TestASkippedChangeHasASequenceNumber(t *testing.T) {
	_, changes := extendedState(true)
	table := sharedTable(t, Config{})
	if err := table.ApplyFrom(0, changes, 1, 4, 0, sampledAt); err != nil { // only the hit
		t.Fatal(err)
	}
	if got, _ := table.Inspect(extendedRef.Key, sampledAt); len(got.Leases) != 0 || len(got.History) != 1 {
		t.Errorf("the key is %+v", got)
	}
}

func TestDamagedExtensionsAreRejected(t *testing.T) {
	inOneGoroutine(t)
	snapshot, changes := extendedState(true)
	for _, damage := range [][2]string{{"\x01\x03abc", "\x01\x09abc"}, {"\x07\x02\xff\xff", "\x07\xff\xff\x7f"}} {
		damaged := func(b []byte) []byte { return bytes.Replace(b, []byte(damage[0]), []byte(damage[1]), 1) }
		if checkLoad(t, install, damaged(snapshot), 0) == nil || checkLoad(t, apply, damaged(changes), 0) == nil {
			t.Errorf("%q was accepted", damage[1])
		}
	}
}
