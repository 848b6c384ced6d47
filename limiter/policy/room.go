package policy

import "github.com/overten/sluice/limiter"

// fewCustomers is up to how many active entries a policy may have and still be taken for a list of
// exceptions, whose real customers aren't listed.
const fewCustomers = 100

// Coverage returns how many customers p knows. It goes through all listed keys.
func (p *Policy) Coverage() limiter.Coverage {
	active := len(p.organizations)
	for _, e := range p.keys {
		if e.status == Active {
			active++
		}
	}
	switch {
	case p.keyLookup != nil, active > 0 && p.requireKnown:
		return limiter.KnowsAll
	case active > fewCustomers:
		return limiter.KnowsMany
	case active > 0:
		return limiter.KnowsFew
	}
	return limiter.KnowsNone
}
