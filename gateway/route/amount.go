package route

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// An amount is a route's cost, or its units of one meter. It is a number, which may have a Measure.

// A Measure makes an amount depend on the request or its response. With the zero value the amount is fixed.
type Measure struct {
	// Counts raise the amount to the largest of their results. Only an ambiguous request has more than one.
	Counts []Count
	// Header names the response header or trailer in which the upstream reports the real amount. Until
	// then the number is only reserved. It excludes Counts.
	Header string
}

// A Count charges for each item of a parameter or a field.
type Count struct {
	Name  string
	Times uint32 // the units of one item
	// InBody rejects a request whose body lacks the field. Either way, the query and the body both count.
	InBody bool
}

// IsFixed reports whether all requests take the same units.
func (m Measure) IsFixed() bool { return len(m.Counts) == 0 && m.Header == "" }

// units returns what a request takes, or least if that is more.
func (m Measure) units(least uint32, req *httpvalue.Request) (uint32, *contract.Error) {
	units := uint64(least)
	for _, c := range m.Counts {
		items, inBody := req.Items(c.Name)
		if c.InBody && !inBody && req.Body.String() != "" {
			return 0, &contract.Error{Code: contract.InvalidRequest, Message: fmt.Sprintf(
				"The body of the request has no field %s. Please add it at the top level.", c.Name)}
		}
		units = max(units, uint64(items)*uint64(c.Times))
	}
	if units > uint64(limiter.MaxCost) {
		return 0, TooExpensive
	}
	return uint32(units), nil
}

// TooExpensive is the error for a request with more items than any limit can count.
var TooExpensive = new(contract.Explain(contract.Cause{Reason: "cost_exceeds_limit"}))

// ReadsBody reports whether the limits of a request depend on its body.
func (r *Rule) ReadsBody() bool {
	return r.hasMeasure(func(m Measure) bool { return len(m.Counts) > 0 }) ||
		slices.ContainsFunc(r.Also, func(a Also) bool { return a.reads(ByBody) })
}

// ReadsResponse reports whether the upstream reports one of the amounts.
func (r *Rule) ReadsResponse() bool {
	return r.hasMeasure(func(m Measure) bool { return m.Header != "" })
}

func (r *Rule) hasMeasure(pred func(Measure) bool) bool {
	for _, m := range r.MetersFrom {
		if pred(m) {
			return true
		}
	}
	return pred(r.CostFrom)
}

// measure raises p, the least that a request can take, to what req takes.
func (r *Rule) measure(p *Price, req *httpvalue.Request) (e *contract.Error) {
	if p.Cost, e = r.CostFrom.units(p.Cost, req); e != nil || len(r.MetersFrom) == 0 {
		return e
	}
	p.Meters, p.EstimatedMeters = maps.Clone(p.Meters), map[string]uint32{}
	for name, m := range r.MetersFrom {
		if p.Meters[name], e = m.units(p.Meters[name], req); e != nil {
			return e
		}
		if m.Header != "" {
			p.EstimatedMeters[name] = p.Meters[name]
		}
	}
	return nil
}

// An amount is a number together with its Measure.
type amount struct {
	units uint32
	from  Measure
}

// larger returns the larger of two amounts. It returns false if the upstream could report a number for
// one that undercuts the other.
func larger(a, b amount) (amount, bool) {
	from := Measure{Counts: slices.Clip(a.from.Counts), Header: cmp.Or(a.from.Header, b.from.Header)}
	for _, c := range b.from.Counts {
		if !slices.Contains(from.Counts, c) {
			from.Counts = append(from.Counts, c)
		}
	}
	agrees := func(x amount) bool { return x.from.Header == from.Header || x.from.IsFixed() && x.units <= 1 }
	return amount{max(a.units, b.units), from}, agrees(a) && agrees(b)
}
