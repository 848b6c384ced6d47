package limiter

import (
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
)

// Other versions and files on disk have these hashes.
func TestTheHashesOfLeasesStay(t *testing.T) {
	run := RunHash{1, 2}
	got := [...]RunHash{leaseHash(run, false), leaseHash(run, true), run.former(7), leaseHash(run, true).former(7)}
	if want := [...]RunHash{{1, 2}, {0x5e771ed0c0570001, 2}, {0x0f073e2000000001, 5}, {0x517020f0c0570001, 5}}; got != want {
		t.Errorf("got %x, want %x", got, want)
	}
}

// A further kind needs a mark that no other kinds make together.
func TestNoKindsOfLeasesShareAHash(t *testing.T) {
	seen := make(map[RunHash]int)
	for kinds := range 1 << leaseKinds {
		var h RunHash
		for kind := range leaseKinds {
			if kinds>>kind&1 == 1 {
				h = h.marked(kind)
			}
		}
		if other, ok := seen[h]; ok {
			t.Errorf("the kinds %b and %b have one hash", kinds, other)
		}
		seen[h] = kinds
	}
}

// Two leases of one run, and two reservations with the same run_id and nonces, are each found as themselves.
func TestLeasesOfOneRunStayApart(t *testing.T) {
	s := leaseSet{memory: new(atomic.Int64)}
	all := []Lease{{Nonce: 1}, {Nonce: 2}, {Nonce: 1, NoSlot: true}, {Nonce: 2, NoSlot: true}}
	for i := range all {
		all[i].Run, all[i].Expiry = leaseHash(RunHash{1, 2}, all[i].NoSlot), Instant(10+i)
		s.replaceRun(all[i])
	}
	for _, l := range all {
		_, found := s.leaseNamed(l.Run, l.Nonce)
		dead := s.tombstones.find(l.Run, l.Nonce)
		if (found == nil) != (l.Nonce == 1) || (dead == nil) != (l.Nonce == 2) {
			t.Fatalf("%+v: the lease is %v, the tombstone %v", l, found, dead)
		}
		if found != nil {
			dead = new(found.granted.tombstone())
		}
		if dead.expiry != l.Expiry {
			t.Errorf("%+v is taken for %+v", l, dead)
		}
	}
}

// What a further list has must expire and be prolonged too, and keep its set from being dropped.
func TestNoListOfLeasesIsForgotten(t *testing.T) {
	s := leaseSet{live: new(leases), reservations: new(leases)}
	for field, v := range reflect.ValueOf(s).Fields() {
		isField := func(list *leases) bool { return reflect.ValueOf(list).Pointer() == v.Pointer() }
		if lists := s.lists(); field.Type == reflect.TypeFor[*leases]() && !slices.ContainsFunc(lists[:], isField) {
			t.Errorf("leaseSet.lists lacks %s", field.Name)
		}
	}
}
