package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/overten/sluice/bench/internal/markdown"
	"github.com/overten/sluice/bench/internal/traffic"
)

// A sample is one measurement.
type sample struct {
	rate       float64 // expected responses a second
	checks     float64 // that reached nodes, for each 100 requests
	unexpected int     // other responses, and requests without one
	latency    latency // zero without -latency
}

func newSample(tally traffic.Tally, expected func(traffic.Response) bool, took time.Duration, checks uint64) (sample, error) {
	good, err := countExpected(tally, expected)
	if err != nil {
		return sample{}, err
	}
	total := tally.Total()
	return sample{rate: float64(good) / took.Seconds(), checks: 100 * float64(checks) / float64(total), unexpected: total - good}, nil
}

// countExpected returns an error if more than 1 in 100 responses were not as expected: then something
// else was measured, such as how fast the gateway fails open.
func countExpected(tally traffic.Tally, expected func(traffic.Response) bool) (good int, err error) {
	for response, n := range tally {
		if expected(response) {
			good += n
		}
	}
	if total := tally.Total(); good == 0 || 100*(total-good) > total {
		return 0, fmt.Errorf("only %d of %d responses {%v} had the expected status and rate limit headers", good, total, tally)
	}
	return good, nil
}

// limited has the samples of a gateway with the limiter.
type limited struct{ allowed, denied sample }

// A turn has the samples of one gateway that were taken one after the other.
type turn struct {
	plain         sample
	today, before limited
}

func (t turn) String() string {
	text := fmt.Sprintf("plain %.0f, allowed %.0f, denied %.0f", t.plain.rate, t.today.allowed.rate, t.today.denied.rate)
	if t.before != (limited{}) {
		text += fmt.Sprintf("; before: allowed %.0f, denied %.0f", t.before.allowed.rate, t.before.denied.rate)
	}
	return text
}

func (t turn) unexpected() (sum int) {
	for _, s := range []sample{t.plain, t.today.allowed, t.today.denied, t.before.allowed, t.before.denied} {
		sum += s.unexpected
	}
	return sum
}

type speedResult struct {
	gateway string
	turns   []turn
}

// A column is a figure that is computed within each turn.
type column struct {
	title string
	value func(turn) float64
}

func writeSpeed(w io.Writer, results []speedResult, withBefore bool) {
	writeColumns(w, "Requests a second", results, []column{
		{"without the limiter", func(t turn) float64 { return t.plain.rate }},
		{"allowed", func(t turn) float64 { return t.today.allowed.rate }},
		{"allowed / without", func(t turn) float64 { return t.today.allowed.rate / t.plain.rate }},
		{"denied", func(t turn) float64 { return t.today.denied.rate }},
	})
	checks := []column{
		{"allowed", func(t turn) float64 { return t.today.allowed.checks }},
		{"denied", func(t turn) float64 { return t.today.denied.checks }},
	}
	if withBefore {
		writeColumns(w, "Requests a second, compared with -before", results, []column{
			{"allowed before", func(t turn) float64 { return t.before.allowed.rate }},
			{"allowed / before", func(t turn) float64 { return t.today.allowed.rate / t.before.allowed.rate }},
			{"denied before", func(t turn) float64 { return t.before.denied.rate }},
			{"denied / before", func(t turn) float64 { return t.today.denied.rate / t.before.denied.rate }},
		})
		checks = append(checks, column{"denied before", func(t turn) float64 { return t.before.denied.checks }})
	}
	writeColumns(w, "Calls to nodes for each 100 requests", results, checks)
	for _, r := range results {
		unexpected := 0
		for _, t := range r.turns {
			unexpected += t.unexpected()
		}
		if unexpected > 0 {
			fmt.Fprintf(w, "\n%s: %d requests got an unexpected response or none, and are not in the rates.\n", r.gateway, unexpected)
		}
	}
}

// writeColumns writes a table with a row for each gateway.
func writeColumns(w io.Writer, title string, results []speedResult, columns []column) {
	rows := [][]string{{"gateway"}}
	for _, c := range columns {
		rows[0] = append(rows[0], c.title)
	}
	for _, r := range results {
		row := []string{r.gateway}
		for _, c := range columns {
			var values []float64
			for _, t := range r.turns {
				values = append(values, c.value(t))
			}
			slices.Sort(values)
			row = append(row, markdown.Spread(values))
		}
		rows = append(rows, row)
	}
	fmt.Fprintf(w, "\n## %s\n", title)
	markdown.Table(w, rows)
}
