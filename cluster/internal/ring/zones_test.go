package ring

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

// inZones returns a cluster with one member for each letter, which is its zone. A blank means none.
func inZones(letters string) []Member {
	members := cluster(len(letters))
	for i, letter := range letters {
		if letter != ' ' {
			members[i].Zone = string(letter)
		}
	}
	return members
}

func sameSuccessors(a, b *View) bool { return slices.Equal(a.table.successors, b.table.successors) }

func TestTheSuccessorOwnsThePartitionOnceTheZoneIsGone(t *testing.T) {
	shorttest.Skip(t)
	racetest.InOneGoroutine(t)
	random := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		letters := "ab"
		for range random.IntN(8) {
			letters += fmt.Sprintf("%c", 'a'+random.IntN(4))
		}
		members := inZones(letters)
		v, plain := build(t, members, production), build(t, cluster(len(members)), production)
		for _, owner := range members {
			rest := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Zone == owner.Zone })
			after := build(t, rest, production)
			for p := range production {
				if v.Owner(p) != plain.Owner(p) {
					t.Fatalf("zones %s change the owner of partition %d", letters, p)
				}
				if v.Owner(p) == owner.Name && (v.Successor(p) != after.Owner(p) || v.SameZone(owner.Name, v.Successor(p))) {
					t.Fatalf("zones %s: partition %d has the successor %s, want %s", letters, p, v.Successor(p), after.Owner(p))
				}
			}
		}
	}
}

// Nodes of 0.3.0 have no zone, and must get the same view as the others.
func TestZonesThatAreNotInEffectChangeNothing(t *testing.T) {
	for _, letters := range []string{"aab ", " abb", "aaaa"} {
		for _, draining := range []bool{false, true} {
			members, plain := inZones(letters), cluster(4)
			members[3].Draining, plain[3].Draining = draining, draining
			got, want := build(t, members, production), build(t, plain, production)
			if got.ID() != want.ID() || !sameSuccessors(got, want) || got.SameZone("sluice-0", "sluice-1") {
				t.Errorf("zones %q change the view", letters)
			}
		}
	}
}

func TestReplicasStayInTheLastZoneThatServes(t *testing.T) {
	members, plain := inZones("aaab"), cluster(4)
	members[3].Draining, plain[3].Draining = true, true
	if !sameSuccessors(build(t, members, production), build(t, plain, production)) {
		t.Error("the successors differ from those without zones")
	}
}

func TestABuilderTellsZonesApart(t *testing.T) {
	b, ids := NewBuilder(production), map[uint64]string{}
	for _, letters := range []string{"    ", "aabb", "abab", "aabc"} {
		v, err := b.Build(inZones(letters))
		if err != nil || !sameSuccessors(v, build(t, inZones(letters), production)) {
			t.Fatalf("zones %q: the cached table is wrong, or %v", letters, err)
		}
		if other, ok := ids[v.ID()]; ok {
			t.Errorf("zones %q and %q have the same ID", letters, other)
		}
		ids[v.ID()] = letters
	}
}
