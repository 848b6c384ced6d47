package sim

import (
	"fmt"
	"slices"
	"time"
)

// meterNames are the meters that a policy may have. Each has the same limit and window as a key.
var meterNames = [...]string{"tokens", "images"}

// meterSet says for each of meterNames whether it is included.
type meterSet [len(meterNames)]bool

// A policy is what a node's policy file says about the keys that use meters. They all have the same
// tier, and the node knows no other tier for them.
type policy struct {
	tier   string
	meters meterSet
}

// policies are those that get deployed. Every cluster begins with the first.
var policies = [...]policy{
	{"std", meterSet{true, true}},
	{"pro", meterSet{true, true}},   // the tier was renamed
	{"free", meterSet{true, false}}, // it was removed, and its keys have another
	{"std", meterSet{true, false}},  // it lost a meter
	{"std", meterSet{false, false}}, // or both
}

// limits reports whether the policy has the tier, and the tier has meter m.
func (p policy) limits(tier string, m int) bool { return p.tier == tier && p.meters[m] }

func (p policy) String() string {
	var names []string
	for m, name := range meterNames {
		if p.meters[m] {
			names = append(names, name)
		}
	}
	return fmt.Sprintf("tier %s with meters %v", p.tier, names)
}

// schedulePolicyChanges deploys another policy every few seconds until the given moment. Half of the
// deployments roll back to the previous policy.
func (m *metering) schedulePolicyChanges(previous policy, until moment) {
	w := m.w
	w.schedule(w.now.add(m.between(500*time.Millisecond, 5*time.Second)), func() {
		if w.now > until {
			return
		}
		current, next := m.deployed, previous
		if next == current || m.chance(0.5) {
			others := slices.DeleteFunc(slices.Clone(policies[:]), func(p policy) bool { return p == current })
			next = others[m.rand.IntN(len(others))]
		}
		m.deploy(next)
		m.schedulePolicyChanges(current, until)
	})
}

// deploy changes the policy file. Each node loads it at its own time, or when it starts.
func (m *metering) deploy(p policy) {
	m.deployed = p
	for _, n := range m.w.nodes {
		n.after(m.between(0, 1500*time.Millisecond), func() {
			n.policy = m.deployed
			m.w.logf("%s loads a policy: %v", n.name, n.policy)
		})
	}
}
