package policy

import "slices"

// NewerFields returns the sorted names of the fields in the file that nodes of an earlier release may not
// know, such as burst. Such a node rejects the whole file. The caller must not change the slice.
func (p *Policy) NewerFields() []string { return p.newerFields }

// newerField is m.Get for a field that belongs in [Policy.NewerFields]. Nodes must announce that they
// know it: see package peer.
func (b *builder) newerField(m mapping, name string) field {
	f := m.Get(name)
	if i, found := slices.BinarySearch(b.policy.newerFields, name); f.Given() && !found {
		b.policy.newerFields = slices.Insert(b.policy.newerFields, i, name)
	}
	return f
}
