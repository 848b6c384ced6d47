package policy

import "slices"

// NewerFields returns the sorted names of the fields in the file that nodes of an earlier release may not
// know, such as burst. Such a node rejects the whole file. The caller must not change the slice.
func (p *Policy) NewerFields() []string { return p.newerFields }

// newerField is m.Get for a field that belongs in [Policy.NewerFields]. Nodes must announce that they
// know it: see package peer.
func (b *builder) newerField(m mapping, name string) field {
	f := m.Get(name)
	if f.Given() {
		b.useNewer(name)
	}
	return f
}

// useNewer adds a field or another feature of the file to [Policy.NewerFields].
func (b *builder) useNewer(feature string) { b.policy.useNewer(feature) }

func (p *Policy) useNewer(feature string) {
	if i, found := slices.BinarySearch(p.newerFields, feature); !found {
		p.newerFields = slices.Insert(p.newerFields, i, feature)
	}
}
