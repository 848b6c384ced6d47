package sickness

// A Member is what gossip says about a node.
type Member struct {
	Name       string
	Draining   bool
	Allows     bool // its release and its flags allow setting a node aside
	WantsAside bool
}

// minServing is the number of nodes that every partition needs: a leader and a replica.
const minServing = 2

// Aside returns the name of the member that is set aside, or "" if there is none. If several ask for
// it, the one whose name sorts first stays aside, and the others serve.
func Aside(members []Member) string {
	aside, staying := "", 0
	for _, m := range members {
		if !m.Allows {
			return ""
		}
		if m.Draining {
			continue
		}
		staying++
		if m.WantsAside && (aside == "" || m.Name < aside) {
			aside = m.Name
		}
	}
	if staying-1 < minServing {
		return ""
	}
	return aside
}
