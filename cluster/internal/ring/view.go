package ring

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// MaxPartitions bounds the number of partitions.
const MaxPartitions = 1 << 16

// A Member is what the ring has to know of a node.
type Member struct {
	Name     string // unique in the cluster, not empty
	Boot     uint64 // differs after a restart of the node; has no influence on owners
	Draining bool   // about to leave: neither owner nor successor of any partition
	Aside    bool   // too slow: neither owner nor successor, but it stays and may serve again
	Zone     string // members of one zone may fail together; "" if it has none. It has no influence on owners
}

// A View has the members of the cluster and, for every partition, its owner and its successor. It is immutable and
// safe for concurrent use.
type View struct {
	id      uint64
	members []Member // by name
	table   *table
}

// Build returns the view of these members, which may be in any order. It computes for some tens of
// milliseconds at 50 members; a Builder caches the result.
//
// Build returns an error if there is no member, if a name is empty or occurs twice, or if partitions
// is not from 1 to MaxPartitions.
func Build(members []Member, partitions int) (*View, error) {
	return NewBuilder(partitions).Build(members)
}

// Of returns a view with given owners and successors, for simulations. Both lists have a name for each partition, or
// "" for none. Of returns an error if the lists differ in length, if a name is not that of a member or the member
// drains or is aside, if a partition has the same owner and successor, and for the members and numbers of partitions that Build
// refuses.
func Of(members []Member, owners, successors []string) (*View, error) {
	if len(owners) != len(successors) {
		return nil, fmt.Errorf("successors: %d for %d owners", len(successors), len(owners))
	}
	if err := checkPartitions(len(owners)); err != nil {
		return nil, err
	}
	sorted, err := sortMembers(members)
	if err != nil {
		return nil, err
	}
	t, err := givenTable(namesOf(active(sorted)), owners, successors)
	if err != nil {
		return nil, err
	}
	return newView(sorted, t), nil
}

// newView returns the view of members that are sorted by name. The view keeps the slice.
func newView(sorted []Member, t *table) *View {
	return &View{id: viewID(sorted, t), members: sorted, table: t}
}

// ID returns a hash of the members (names, boots, zones, which of them drain or are aside) and of the ring's configuration. Views
// with the same ID are equal. It is never 0.
func (v *View) ID() uint64 { return v.id }

// Members returns all members, draining ones included, sorted by name. They have zones only while zones are in effect. The
// caller must not change the slice.
func (v *View) Members() []Member { return v.members }

// Member returns the member of that name, and false if there is none.
func (v *View) Member(name string) (Member, bool) {
	i, ok := slices.BinarySearchFunc(v.members, name, func(m Member, name string) int {
		return cmp.Compare(m.Name, name)
	})
	if !ok {
		return Member{}, false
	}
	return v.members[i], true
}

// Partitions returns the number of partitions; they are numbered from 0.
func (v *View) Partitions() int { return len(v.table.owners) }

// Owner returns the name of the member that should hold partition p. It returns "" if all members drain or there is
// no such partition.
func (v *View) Owner(p int) string { return v.table.name(v.table.owners, p) }

// Successor returns the name of the member that would own partition p if its owner were gone, along with the owner's zone
// if any other zone can own partitions. It returns "" if no other member could, or if there is no such partition.
func (v *View) Successor(p int) string { return v.table.name(v.table.successors, p) }

// SameZone reports whether zones are in effect, and two members are in the same one.
func (v *View) SameZone(a, b string) bool {
	first, _ := v.Member(a)
	if first.Zone == "" {
		return false
	}
	second, _ := v.Member(b)
	return first.Zone == second.Zone
}

// sortMembers returns a copy of members, sorted by name, and without their zones unless those are in effect. It returns an
// error if there is no member, or if a name is empty or occurs twice.
func sortMembers(members []Member) ([]Member, error) {
	if len(members) == 0 {
		return nil, errors.New("members: there is none")
	}
	sorted := slices.SortedFunc(slices.Values(members), func(a, b Member) int {
		return cmp.Compare(a.Name, b.Name)
	})
	if sorted[0].Name == "" {
		return nil, errors.New("members: one has no name")
	}
	for i := 1; i < len(sorted); i++ {
		if sorted[i].Name == sorted[i-1].Name {
			return nil, fmt.Errorf("members: %q is there twice", sorted[i].Name)
		}
	}
	if !spanZones(sorted) {
		for i := range sorted {
			sorted[i].Zone = ""
		}
	}
	return sorted, nil
}

// spanZones reports whether every member has a zone, and they don't all have the same.
func spanZones(members []Member) bool {
	return !slices.ContainsFunc(members, func(m Member) bool { return m.Zone == "" }) &&
		slices.ContainsFunc(members, func(m Member) bool { return m.Zone != members[0].Zone })
}

// active returns the members that neither drain nor are aside, in their order.
func active(members []Member) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Draining || m.Aside })
}

func namesOf(members []Member) []string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.Name
	}
	return names
}

// checkPartitions returns an error if n is not from 1 to MaxPartitions.
func checkPartitions(n int) error {
	if n < 1 || n > MaxPartitions {
		return fmt.Errorf("partitions: %d is not from 1 to %d", n, MaxPartitions)
	}
	return nil
}
