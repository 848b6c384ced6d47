package sickness

// A Member is what gossip says about a node.
type Member struct {
	Name       string
	Zone       string // "" if it has none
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
		if m.WantsAside && (aside == "" || m.Name < aside) && !isLastElsewhere(members, m) {
			aside = m.Name
		}
	}
	if staying-1 < minServing {
		return ""
	}
	return aside
}

// isLastElsewhere reports whether all members have zones, and the others that stay are together in
// one that isn't that of m. Without m, no replica would survive that zone's outage.
func isLastElsewhere(members []Member, m Member) bool {
	zone := ""
	for _, o := range members {
		switch {
		case o.Zone == "":
			return false
		case o.Draining || o.Name == m.Name:
		case o.Zone == m.Zone || zone != "" && o.Zone != zone:
			return false
		default:
			zone = o.Zone
		}
	}
	return zone != ""
}

// keyShare returns the part of all keys that m has, as leader or replica, while these members serve.
// It is 0 unless zones decide where the replicas are.
func keyShare(serving []Member, m Member) float64 {
	sizes := make(map[string]int)
	for _, o := range serving {
		sizes[o.Zone]++
	}
	if sizes[""] > 0 || len(sizes) < 2 {
		return 0
	}
	shares := 1.0
	for _, o := range serving {
		if o.Zone != m.Zone { // its replicas are spread over the members outside its zone
			shares += 1 / float64(len(serving)-sizes[o.Zone])
		}
	}
	return shares / float64(len(serving))
}
