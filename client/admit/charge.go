package admit

import (
	"errors"
	"net/http"
	"slices"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// A Charge is what the nodes have counted for one key of a request.
type Charge struct {
	// Units has contract.Requests, and each meter of the request. That includes unlimited ones, which
	// the nodes don't count, because people bill from these numbers.
	Units map[string]uint32

	uncounted bool // the key has a shadow tier, and the request would have been denied
}

// Charges returns what a request was charged when Admit returned v: for its own key, and then
// for each further one. It returns nil if the request was denied or not decided.
func (v *Verdict) Charges() (all []Charge) {
	if !v.Allowed || !v.Decided || v.Err != nil {
		return nil
	}
	checks, each := v.decisions()
	for i, d := range each {
		cost := *checks[i].Cost
		c := Charge{Units: map[string]uint32{contract.Requests: cost}, uncounted: d.Shadow && v.WouldDeny != nil}
		for name, units := range checks[i].Meters.All() {
			c.Units[name] = units
		}
		if c.uncounted {
			for name := range c.Units {
				c.Units[name] = 0
			}
		}
		all = append(all, c)
	}
	return all
}

// decisions returns what was asked of each key and the decision about each. The caller must not change them.
func (v *Verdict) decisions() ([]client.CheckRequest, []client.Decision) {
	if v.checks == nil {
		return []client.CheckRequest{{Cost: new(v.cost), Meters: v.meters}}, []client.Decision{v.Decision}
	}
	if v.ticket == nil {
		return v.checks, v.each
	}
	each := make([]client.Decision, len(v.ticket.grants))
	for i := range each {
		each[i] = v.ticket.grants[i].Decision
	}
	return v.checks, each
}

// Amend updates charges, the result of Charges, after Settle has been called with status and has
// returned err. It reports whether the nodes are known to count the result. Otherwise charges has
// the likely outcome: the reservation if the nodes have rejected the settlement, and the settled
// units if the client is still trying.
func (t *Ticket) Amend(charges []Charge, status int, err error) (confirmed bool) {
	if !slices.ContainsFunc(charges, func(c Charge) bool { return !c.uncounted }) {
		return true // the nodes ignore the settlement
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cost == nil && len(t.used) == 0 { // after a 202, a worker may settle the reservation
		return !t.reserves || status != http.StatusAccepted
	}
	if err != nil && !errors.Is(err, client.ErrUndecided) {
		return false
	}
	for i, c := range charges {
		if c.uncounted {
			continue
		}
		for unit, reserved := range c.Units {
			c.Units[unit] = t.settlement().of(i, unit, reserved)
		}
	}
	return err == nil
}
