package peer

import (
	"maps"
	"slices"
)

// policyFields are the features of the policy file for which a hello has an ability. A node rejects a
// policy with one of them unless every member announces it.
var policyFields = []string{
	"any_key", "burst", "fixed", "time_zone",
	"spelled-out values", "YAML aliases", "unlimited", "none", "tiers without windows", "keys without a tier",
}

func abilityFor(policyField string) string { return "policy:" + policyField }

// ownAbilities returns the abilities that this node announces in its hello.
func ownAbilities() (abilities []string) {
	for _, field := range policyFields {
		abilities = append(abilities, abilityFor(field))
	}
	return abilities
}

// An OlderMember is a member that would reject a policy, and so keep deciding by its previous one.
type OlderMember struct {
	Name    string
	Release string
	Lacks   []string // the fields of the policy that it doesn't know
}

// MembersLacking returns the members that don't know all these fields of a policy, sorted by name. It leaves
// out members with which this node has not had a connection yet.
func (t *Transport) MembersLacking(fields []string) (all []OlderMember) {
	if len(fields) == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(t.nodes)) {
		if m := t.nodes[name].lacking(fields); len(m.Lacks) > 0 {
			all = append(all, m)
		}
	}
	return all
}

func (n *node) lacking(fields []string) OlderMember {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := OlderMember{Name: n.name, Release: n.release}
	if !n.listed || n.boot == 0 {
		return m
	}
	for _, field := range fields {
		if !slices.Contains(n.abilities, abilityFor(field)) {
			m.Lacks = append(m.Lacks, field)
		}
	}
	return m
}
