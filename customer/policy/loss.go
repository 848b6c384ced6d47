package policy

import (
	"fmt"
	"slices"
	"strings"
)

// A Part is a part of a policy file that matters if it is lost: then requests pass that were refused, or fail
// that passed.
type Part uint8

// The parts.
const (
	PartKeys Part = iota
	PartRequireKnownKeys
	PartTiers
	PartDefaultTier
	PartCallLimits
	Parts int = iota // how many there are
)

// String returns the name of the part's field in the file.
func (p Part) String() string {
	return [Parts]string{"keys", "require_known_keys", "tiers", "default_tier", "call_limits"}[p]
}

// A Loss is a part that an earlier policy had and a later one lacks.
type Loss struct {
	Part   Part
	Detail string // as "1200 of 1200 keys"
}

// Lost returns what p lacks that the policy before had; nil if nothing. before must not be nil. A file that was cut off at the
// end of a line is often still a valid policy, and this is how it shows. Fewer keys count as a loss only if more than half of
// them are gone.
func (p *Policy) Lost(before *Policy) (all []Loss) {
	if had, has := before.Keys(), p.Keys(); 2*has < had {
		all = append(all, Loss{PartKeys, fmt.Sprintf("%d of %d keys", had-has, had)})
	}
	if before.keyLookup != nil && p.keyLookup == nil {
		all = append(all, Loss{PartKeys, "key_lookup"})
	}
	if before.requireKnown && !p.requireKnown {
		all = append(all, Loss{PartRequireKnownKeys, "require_known_keys"})
	}
	var gone []string
	for _, t := range before.tiers {
		if _, ok := p.byName[t.Name()]; !ok {
			gone = append(gone, t.Name())
		}
	}
	if len(gone) > 0 {
		all = append(all, Loss{PartTiers, "tiers " + strings.Join(gone, ", ")})
	}
	if names := slices.DeleteFunc(before.Meters(), func(name string) bool { return p.meters[name] != "" }); len(names) > 0 {
		all = append(all, Loss{PartTiers, "meters " + strings.Join(names, ", ")}) // calls that name one fail, as with a tier
	}
	if before.hasOwnDefault() && !p.hasOwnDefault() {
		all = append(all, Loss{PartDefaultTier, "default_tier"})
	}
	if before.callLimits != nil && p.callLimits == nil {
		all = append(all, Loss{PartCallLimits, "call_limits"})
	}
	return all
}

// hasOwnDefault reports whether the policy would have a default tier after a restart.
func (p *Policy) hasOwnDefault() bool { return p.defaultTier != nil && p.keptDefaultUsed == nil }
