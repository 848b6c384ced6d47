package ring

import (
	"fmt"
	"slices"

	"github.com/buraksezer/consistent"
)

// The configuration of the ring. Nodes that differ in any of it would disagree on every owner
// without an error, so Fingerprint covers all of it.
//
// Measured at 1021 partitions, over joins of up to 20 members with random names: the worst join
// moves 1.54 times its fair share (with 20 virtual nodes 1.74 times, with 200 1.36 times), at most
// 1.5 % of all partitions move between members that stay (a load of 1.1: 2.8 %), and the busiest
// member owns 1.27 times its share (a load of 1.5: 1.5 times). Twice as many virtual nodes take twice
// as long to build, which is 0.05 s at 50 members.
const (
	virtualNodes = 100  // points of each member on the circle
	load         = 1.25 // how many times the average a member may own
)

// none is the index that stands for no member.
const none = -1

// A table has the owner and the successor of every partition, as indexes into names or none. It is immutable.
type table struct {
	names              []string // ascending, without members that drain or are aside
	owners, successors []int32
	given              bool // set by Of, for simulations, and not computed from names
}

// name returns the name of the member that of, which is t.owners or t.successors, has for partition p. It returns ""
// if there is no such member or partition.
func (t *table) name(of []int32, p int) string {
	if p < 0 || p >= len(of) || of[p] == none {
		return ""
	}
	return t.names[of[p]]
}

// newTable computes the table of these members, whose names must be distinct and ascending. Without members no
// partition has an owner. newTable returns an error only if package consistent panics.
func newTable(members []Member, partitions int) (t *table, err error) {
	names := namesOf(members)
	// Package consistent panics if no member has room for a partition. A load above 1 always leaves room, so
	// that is not expected here. If it happens all the same, a list of members must not crash the node.
	defer func() {
		if r := recover(); r != nil {
			t, err = nil, fmt.Errorf("partitions: %d over %d members: %v", partitions, len(names), r)
		}
	}()
	t = &table{
		names:      names,
		owners:     slices.Repeat([]int32{none}, partitions),
		successors: slices.Repeat([]int32{none}, partitions),
	}
	if len(names) == 0 {
		return t, nil
	}
	points := make([]consistent.Member, len(names))
	for i, name := range names {
		points[i] = point{name: name, index: int32(i)}
	}
	circle := consistent.New(points, consistent.Config{
		Hasher:            hasher{},
		PartitionCount:    partitions,
		ReplicationFactor: virtualNodes,
		Load:              load,
	})
	for p := range t.owners {
		t.owners[p] = ownerOf(circle, p)
	}
	if len(names) > 1 {
		t.fillSuccessors(circle, failureDomains(members))
	}
	return t, nil
}

// failureDomains groups the members that may fail together: by zone, or one by one if they don't span several zones.
func failureDomains(members []Member) map[string][]point {
	byZone := spanZones(members)
	domains := make(map[string][]point)
	for i, m := range members {
		domain := m.Name
		if byZone {
			domain = m.Zone
		}
		domains[domain] = append(domains[domain], point{name: m.Name, index: int32(i)})
	}
	return domains
}

// fillSuccessors sets t.successors from t.owners, given at least two failure domains. It removes each domain from circle,
// looks up who gets its partitions, and adds it again. That leaves circle as it was, because its state depends only on
// the set of members.
func (t *table) fillSuccessors(circle *consistent.Consistent, domains map[string][]point) {
	owned := make([][]int, len(t.names))
	for p, o := range t.owners {
		owned[o] = append(owned[o], p)
	}
	for _, domain := range domains {
		for _, member := range domain {
			circle.Remove(member.name)
		}
		for _, member := range domain {
			for _, p := range owned[member.index] {
				t.successors[p] = ownerOf(circle, p)
			}
		}
		for _, member := range domain {
			circle.Add(member)
		}
	}
}

// givenTable returns a table with these owners and successors: one name for each partition, or "" for none. names
// must be ascending. It returns an error if a name is not among names, or if a partition has the same owner and
// successor. owners and successors must have the same length.
func givenTable(names []string, owners, successors []string) (*table, error) {
	t := &table{names: names, owners: make([]int32, len(owners)), successors: make([]int32, len(owners)), given: true}
	place := func(field string, p int, name string) (int32, error) {
		if name == "" {
			return none, nil
		}
		i, ok := slices.BinarySearch(names, name)
		if !ok {
			return none, fmt.Errorf("%s: %q of partition %d is no member that takes part", field, name, p)
		}
		return int32(i), nil
	}
	for p := range owners {
		var err error
		if t.owners[p], err = place("owners", p, owners[p]); err != nil {
			return nil, err
		}
		if t.successors[p], err = place("successors", p, successors[p]); err != nil {
			return nil, err
		}
		if owners[p] != "" && owners[p] == successors[p] {
			return nil, fmt.Errorf("successors: %q of partition %d is its owner", owners[p], p)
		}
	}
	return t, nil
}

// A point is a member as package consistent knows it. index is the member's place in the table's names.
type point struct {
	name  string
	index int32
}

func (p point) String() string { return p.name }

// ownerOf returns the index of the member that owns partition p on circle, which must have a member.
func ownerOf(circle *consistent.Consistent, p int) int32 {
	return circle.GetPartitionOwner(p).(point).index
}
