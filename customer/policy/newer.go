package policy

import "slices"

// NewerFields returns the sorted names of what the file uses that nodes of an earlier release may not
// know, such as burst. Such a node rejects the whole file. The caller must not change the slice.
func (p *Policy) NewerFields() []string { return p.newerFields }

// Names in [Policy.NewerFields] that are no words of the file.
const (
	tiersWithoutWindows = "tiers without windows"
	keysWithoutTier     = "keys without a tier"
)

// useNewer adds a feature to [Policy.NewerFields]. Nodes must announce that they know it: see package peer.
func (p *Policy) useNewer(feature string) {
	if i, found := slices.BinarySearch(p.newerFields, feature); !found {
		p.newerFields = slices.Insert(p.newerFields, i, feature)
	}
}

func (b *builder) useNewer(feature string) { b.policy.useNewer(feature) }

// useNewLimit is useNewer for a way to state a limit that the fingerprint of 0.6.0 can't express.
func (b *builder) useNewLimit(feature string) {
	b.useNewer(feature)
	b.policy.hasNewLimits = true
}

// newerField is m.Get for a field that belongs in [Policy.NewerFields].
func (b *builder) newerField(m mapping, name string) field {
	f := m.Get(name)
	if f.Given() {
		b.useNewer(name)
	}
	return f
}
