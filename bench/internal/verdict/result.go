package verdict

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/stat"
)

// A Result is what came of one disturbance, in units, calls and nanoseconds. See the legend of WriteTable.
type Result struct {
	Name   string        `json:"name"`
	Window time.Duration `json:"window_ns"`
	Took   time.Duration `json:"took_ns"`

	Over        Units               `json:"over_admitted"`
	Uncounted   Units               `json:"allowed_not_counted"`
	Excused     uint64              `json:"last_answers"`
	Early       uint64              `json:"denied_early"`
	Denied      uint64              `json:"denied_early_beyond_doubt"`
	Overcounted uint64              `json:"counted_not_asked"`
	Calls       int                 `json:"calls"`
	Failed      [gateway.Groups]int `json:"failed"`
	Overloaded  int                 `json:"failed_overloaded"` // of the failed calls with a deadline of 5 s
	P99         time.Duration       `json:"p99_ns"`
	Longest     time.Duration       `json:"longest_ns"`
	Answered    time.Duration       `json:"all_answered_after_ns"`
	Agreed      time.Duration       `json:"all_agreed_after_ns"`
	Leases      gateway.Leases      `json:"leases"`
	Quotas      Quotas              `json:"quotas,omitzero"`
	Others      float64             `json:"processors_of_other_programs"` // a share; 0 also if it is not known
	Stalled     time.Duration       `json:"machine_stood_still_ns"`       // at most; 0 or less if it is not known

	// These are 0 unless a sick node got that far.
	Aside    time.Duration `json:"set_aside_after_ns,omitempty"`
	Emptied  time.Duration `json:"emptied_after_ns,omitempty"`
	Returned time.Duration `json:"returned_after_ns,omitempty"`

	Broken  []string `json:"broken,omitempty"`
	Slow    []string `json:"slow,omitempty"` // bounds that a busy machine can break too
	Details []string `json:"details,omitempty"`
}

// Units are a sum over all keys.
type Units struct {
	All     uint64 `json:"all"`
	Excess  uint64 `json:"beyond_bound"`
	Starved uint64 `json:"beyond_bound_without_processors"` // also if nodes had to wait for processors
}

// Break notes that something does not hold.
func (r *Result) Break(format string, args ...any) {
	r.Broken = append(r.Broken, fmt.Sprintf(format, args...))
}

// maxDetails is how many faults of one kind a result describes.
const maxDetails = 3

// Add sums up e in r, with what b allows each key. The times of calls are of those that began between from and to, by the
// clock of the load's log.
func (r *Result) Add(e gateway.Evidence, b Bounds, from, to time.Duration) {
	r.Broken, r.Leases = append(r.Broken, e.Problems...), e.Leases
	var wrong []string
	var latencies []time.Duration
	for _, k := range e.Keys {
		if r.addKey(k, b) {
			wrong = append(wrong, fmt.Sprintf("%s: %+v; before %v; in the end %v", k.Name, k.Finding, k.Before, k.After))
		}
		r.Calls += len(k.Calls)
		for _, c := range k.Calls {
			if c.Group == gateway.Patient && !c.Cached && c.Began >= from && c.Began < to {
				latencies = append(latencies, c.Ended-c.Began)
			}
			if c.Outcome != audit.Failed {
				continue
			}
			if c.Overloaded && c.Group == gateway.Patient {
				r.Overloaded++
			}
			allowed := b.Failures == AllFail || b.Failures == ImpatientFail && c.Group == gateway.Impatient
			if r.Failed[c.Group]++; !allowed && r.Failed[c.Group] <= maxDetails {
				r.Details = append(r.Details, fmt.Sprintf("%s: asked %s after the beginning, failed %s later: %v", k.Name, Span(c.Began-from), Span(c.Ended-c.Began), c.Err))
			}
		}
	}
	var customers []string
	for _, k := range e.Customers {
		if r.Quotas.add(k, b) {
			customers = append(customers, fmt.Sprintf("%s: %+v; in the end %v, exact: %v", k.Name, k.Finding, k.After, k.After.Exact))
		}
	}
	r.Details = append(r.Details, customers[:min(maxDetails, len(customers))]...)
	slices.Sort(latencies)
	r.P99, r.Longest = stat.Quantile(latencies, 0.99), stat.Quantile(latencies, 1)
	r.Details = slices.Concat(r.Details, wrong[:min(maxDetails, len(wrong))], e.Leases.Problems[:min(maxDetails, len(e.Leases.Problems))])
}

// addKey adds the units of one key to r, and reports whether they are beyond b.
func (r *Result) addKey(k gateway.KeyEvidence, b Bounds) (wrong bool) {
	over, uncounted := b.excess(k.Finding, k.Orphan)
	waited := k.Finding
	waited.Excused = k.Starved
	overStarved, uncountedStarved := b.excess(waited, k.Orphan)
	r.Over = Units{r.Over.All + k.Over, r.Over.Excess + over, r.Over.Starved + overStarved}
	r.Uncounted = Units{r.Uncounted.All + k.Uncounted, r.Uncounted.Excess + uncounted, r.Uncounted.Starved + uncountedStarved}
	r.Excused += k.Excused
	if b.Doubles {
		k.Overcounted -= k.Doubled
	}
	r.Overcounted += k.Overcounted
	r.Early += k.Early
	r.Denied += k.Denied
	return over+uncounted+k.Overcounted > 0 || k.Early > 0 && b.Denials == DeniedNever || k.Denied > 0 && b.Denials != DeniedAnyway
}

const legend = `over      units allowed beyond the limit in any window, all keys together; in brackets what nodes
          may have allowed just before they were lost or paused, which is the bound where it stands
denied    units denied though callers had not been told of as many; in brackets those that tries
          which may have been counted cannot explain
failed    calls with a deadline of 5 s / of 50 ms
p99, max  how long calls with a deadline of 5 s took, from the disturbance on
answered  until a sample of keys was answered again, and stayed so
agreed    from the last change until all nodes agreed, and all partitions were held and copied
counts    units that were allowed and not counted / counted and not asked for, apart from what
          a split may count twice
leases    lost / doubled / left after all were released
others    share of the processors that other programs had
stalls    how long the machine ran nothing at all, at most: a call that began then took as long
`

// WriteTable writes a legend, and a row for each result.
func WriteTable(w io.Writer, results []Result) {
	fmt.Fprint(w, "\n", legend, "\n")
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "name\twindow\ttook\tcalls\tover\tdenied\tfailed\tp99\tmax\tanswered\tagreed\tcounts\tleases\tothers\tstalls\tverdict")
	for _, r := range results {
		verdict, others := "holds", "-"
		if len(r.Broken) > 0 {
			verdict = "BROKEN"
		} else if len(r.Slow) > 0 {
			verdict = "slow"
		}
		if r.Others > 0 {
			others = fmt.Sprintf("%.0f %%", 100*r.Others)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%d (%d)\t%d (%d)\t%d / %d\t%s\t%s\t%s\t%s\t%d / %d\t%d / %d / %d\t%s\t%s\t%s\n",
			r.Name, Span(r.Window), Span(r.Took.Round(time.Second)), r.Calls, r.Over.All, r.Excused, r.Early, r.Denied,
			r.Failed[gateway.Patient], r.Failed[gateway.Impatient], Span(r.P99), Span(r.Longest), Span(r.Answered), Span(r.Agreed),
			r.Uncounted.All, r.Overcounted, r.Leases.Lost, r.Leases.Doubled, r.Leases.Left, others, Span(max(r.Stalled, 0)), verdict)
	}
	t.Flush()
	writeQuotas(w, results)
	writeSickNodes(w, results)
}

const sickLegend = `aside     from the start of the fault until the sick node was set aside
emptied   from the start of the fault until all nodes reported that it had no partitions or replicas
returned  from the end of the fault until it had its partitions again
`

// writeSickNodes writes a table of the results in which a sick node was set aside, if there are any.
func writeSickNodes(w io.Writer, results []Result) {
	results = slices.DeleteFunc(slices.Clone(results), func(r Result) bool { return r.Aside == 0 })
	if len(results) == 0 {
		return
	}
	fmt.Fprint(w, "\n", sickLegend, "\n")
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "name\twindow\taside\temptied\treturned")
	for _, r := range results {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", r.Name, Span(r.Window), Span(r.Aside), Span(r.Emptied), Span(r.Returned))
	}
	t.Flush()
}

// Span returns d as it is read at a glance, and "-" for 0.
func Span(d time.Duration) string {
	switch {
	case d == 0:
		return "-"
	case d == audit.Never:
		return "never"
	case d.Abs() < 10*time.Millisecond:
		return d.Round(10 * time.Microsecond).String()
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.Round(10 * time.Millisecond).String()
}
