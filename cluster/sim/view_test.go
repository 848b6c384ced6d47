package sim

import (
	"fmt"
	"slices"

	"github.com/overten/sluice/cluster/internal/ring"
)

// viewOf returns a view with these members. The owner of a partition is the member with the highest hash for
// it, and the successor has the next highest, in another zone if all have one. So the same members always give the
// same view, and few partitions move when one comes or goes. Members that drain or are aside get none.
func (w *world) viewOf(members []ring.Member) *ring.View {
	owners, successors := make([]string, w.partitions), make([]string, w.partitions)
	allHaveZones := !slices.ContainsFunc(members, func(m ring.Member) bool { return m.Zone == "" })
	for p := range w.partitions {
		type score struct {
			name string
			zone string
			of   uint64
		}
		var scores []score
		for _, m := range members {
			if !m.Draining && !m.Aside {
				h := uint64(p+1) * 0x9e3779b97f4a7c15
				if w.reshuffles {
					h *= uint64(2*len(members) + 1)
				}
				for _, c := range m.Name {
					h = (h ^ uint64(c)) * 0x100000001b3
					h ^= h >> 29
				}
				scores = append(scores, score{m.Name, m.Zone, h})
			}
		}
		slices.SortFunc(scores, func(a, b score) int {
			if a.of > b.of {
				return -1
			}
			return 1
		})
		if len(scores) > 0 {
			owners[p] = scores[0].name
		}
		if len(scores) > 1 {
			successors[p] = scores[1].name
		}
		if i := slices.IndexFunc(scores, func(s score) bool { return s.zone != scores[0].zone }); i > 0 && allHaveZones {
			successors[p] = scores[i].name
		}
	}
	v, err := ring.Of(members, owners, successors)
	if err != nil {
		panic(err)
	}
	w.views[v.ID()] = v
	return v
}

// describe returns a view in words, for the trace.
func describe(v *ring.View) string {
	s := fmt.Sprintf("view %x:", v.ID()&0xffff)
	for _, m := range v.Members() {
		s += " " + m.Name
		if m.Zone != "" {
			s += "@" + m.Zone
		}
		if m.Draining {
			s += "(draining)"
		}
		if m.Aside {
			s += "(aside)"
		}
	}
	for p := range v.Partitions() {
		s += fmt.Sprintf(" p%d=%s/%s", p, v.Owner(p), v.Successor(p))
	}
	return s
}
