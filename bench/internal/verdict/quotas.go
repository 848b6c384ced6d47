package verdict

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/overten/sluice/bench/internal/gateway"
)

// Quotas compare the counts of customers with what they sent. See the legend of writeQuotas.
type Quotas struct {
	Customers   int   `json:"customers"`
	Overcharged Tally `json:"overcharged"`
	Forgotten   Tally `json:"forgotten"`
	Lost        Tally `json:"forgotten_beyond_bound"`
	Concealed   Tally `json:"forgotten_but_exact"`
	Inexact     int   `json:"inexact"`
}

// A Tally is a number of customers and the sum of their units.
type Tally struct {
	Customers int    `json:"customers"`
	Units     uint64 `json:"units"`
}

func (t *Tally) add(units uint64) {
	if units > 0 {
		t.Customers++
		t.Units += units
	}
}

func (t Tally) String() string { return fmt.Sprintf("%d (%d)", t.Customers, t.Units) }

// add adds one customer to q, and reports whether its count is beyond b.
func (q *Quotas) add(k gateway.KeyEvidence, b Bounds) (wrong bool) {
	_, lost := b.excess(k.Finding, false)
	var concealed uint64
	if k.After.Exact {
		concealed = k.Uncounted
	} else {
		q.Inexact++
	}
	q.Customers++
	q.Overcharged.add(k.Overcounted)
	q.Forgotten.add(k.Uncounted)
	q.Lost.add(lost)
	q.Concealed.add(concealed)
	return k.Overcounted+lost+concealed > 0
}

// judgeQuotas notes the broken bounds of r.Quotas. A busy machine explains none of them.
func (r *Result) judgeQuotas() {
	check := func(t Tally, what string) {
		if t.Customers > 0 {
			r.Break("quotas: %d of %d customers %s, by %d units in all", t.Customers, r.Quotas.Customers, what, t.Units)
		}
	}
	check(r.Quotas.Overcharged, "were charged more than they sent")
	check(r.Quotas.Lost, "have a lower count than the bound allows")
	check(r.Quotas.Concealed, "have a count that is reported as exact but is too low")
}

const quotaLegend = `overcharged  customers whose count is higher than what they sent; in brackets the units
forgotten    the same for counts that lack allowed requests
beyond       of those, what the disturbance may not forget
concealed    of those, what is missing from counts that are reported as exact
inexact      customers whose count is not reported as exact
`

// writeQuotas writes a table of the results that have customers with quotas, if there are any.
func writeQuotas(w io.Writer, results []Result) {
	results = slices.DeleteFunc(slices.Clone(results), func(r Result) bool { return r.Quotas.Customers == 0 })
	if len(results) == 0 {
		return
	}
	fmt.Fprint(w, "\n", quotaLegend, "\n")
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "name\tcustomers\tovercharged\tforgotten\tbeyond\tconcealed\tinexact")
	for _, r := range results {
		q := r.Quotas
		fmt.Fprintf(t, "%s\t%d\t%v\t%v\t%v\t%v\t%d\n", r.Name, q.Customers, q.Overcharged, q.Forgotten, q.Lost, q.Concealed, q.Inexact)
	}
	t.Flush()
}
