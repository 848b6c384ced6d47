package policy

import "github.com/overten/sluice/limiter"

// fewCustomers is up to how many active entries a policy may have and still be taken for a list of
// exceptions, whose real customers aren't listed.
const fewCustomers = 100

// ActiveKeys returns how many listed keys are not blocked, by their own status or by their
// organization's. It goes through all listed keys.
func (p *Policy) ActiveKeys() (n int) {
	for _, e := range p.keys {
		if o := p.organizationOf(e); e.status == Active && (o == nil || o.Status == Active) {
			n++
		}
	}
	return n
}

// HasCustomers reports whether the policy looks keys up, or lists at least one active key. Entries that
// only block a key, an address or an organization don't count.
func (p *Policy) HasCustomers() bool { return p.keyLookup != nil || p.ActiveKeys() > 0 }

// Coverage returns how many customers p knows. Active organizations count too, because a call can name
// one without any key. It goes through all listed keys.
func (p *Policy) Coverage() limiter.Coverage {
	active := p.ActiveKeys()
	for _, o := range p.organizations {
		if o.Status == Active {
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
