package main

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/overten/sluice/bench/internal/markdown"
	"github.com/overten/sluice/bench/internal/scenario"
	"github.com/overten/sluice/bench/internal/stat"
)

// An outcome is a scenario with what was measured. Its maps are by the names of contenders.
type outcome struct {
	scenario.Scenario
	samples map[string][]sample // by turn
	notes   map[string]string   // settings, or why the contender was left out
}

// write writes the scenario's part of the report: its figures, the medians of each contender, and the notes.
func (o *outcome) write(w io.Writer) {
	fmt.Fprintf(w, "\n## %s\n\n%s\n", o.Name, o.About)
	figures := [][]string{{"what", "figure", "aim", ""}}
	for _, f := range o.Figures {
		if values := o.values(f); len(values) > 0 {
			aim, verdict := judge(f, values)
			figures = append(figures, []string{f.What, markdown.Spread(values), aim, verdict})
		}
	}
	markdown.Table(w, figures)
	markdown.Table(w, o.medians())
	for _, c := range o.Contenders {
		if note := o.notes[c.Name]; note != "" {
			fmt.Fprintf(w, "\n%s: %s\n", c.Name, note)
		}
	}
}

// values returns the figure's value in each turn, sorted. It leaves out turns that lack one of its measures, or divide by 0.
func (o *outcome) values(f scenario.Figure) (values []float64) {
	for turn := range o.samples[f.Of] {
		measure := func(contender string, absent float64) float64 {
			if contender == "" {
				return absent
			}
			if turns := o.samples[contender]; turn < len(turns) {
				if v, ok := turns[turn][f.Measure]; ok {
					return v
				}
			}
			return math.NaN()
		}
		v := (measure(f.Of, 0) - measure(f.Minus, 0)) / measure(f.To, 1) / cmp.Or(f.Per, 1)
		if !math.IsNaN(v) && !math.IsInf(v, 0) {
			values = append(values, v)
		}
	}
	slices.Sort(values)
	return values
}

// medians returns a heading, and a row for each contender. There is a column for each measure that any of them has. Failed calls are
// the sum of all turns, as a median would hide them.
func (o *outcome) medians() [][]string {
	rows := [][]string{{"contender"}}
	for _, c := range o.Contenders {
		rows = append(rows, []string{c.Name})
	}
	for _, m := range scenario.Measures {
		column := make([]string, len(o.Contenders))
		for i, c := range o.Contenders {
			switch values := o.values(scenario.Figure{Measure: m.Name, Of: c.Name}); {
			case len(values) == 0:
			case m.Name == "failed":
				column[i] = markdown.Number(sum(values))
			default:
				column[i] = markdown.Number(stat.Median(values))
			}
		}
		if cmp.Or(column...) == "" {
			continue
		}
		for i, cell := range append([]string{m.Title}, column...) {
			rows[i] = append(rows[i], cell)
		}
	}
	return rows
}

// judge returns the aim of f as text, and whether the sorted values reach it: "holds" or "falls short". Both are "" if f has no aim.
func judge(f scenario.Figure, values []float64) (aim, verdict string) {
	low, high := stat.Median(values), stat.Median(values)
	if f.Always {
		low, high = values[0], values[len(values)-1]
	}
	var holds bool
	switch {
	case f.AtMost != nil:
		aim, holds = fmt.Sprint("≤ ", *f.AtMost), high <= *f.AtMost
	case f.AtLeast != nil:
		aim, holds = fmt.Sprint("≥ ", *f.AtLeast), low >= *f.AtLeast
	default:
		return "", ""
	}
	if holds {
		return aim, "holds"
	}
	return aim, "falls short"
}

// String returns the measures as a line of progress.
func (s sample) String() string {
	var parts []string
	for _, m := range scenario.Measures {
		if v, ok := s[m.Name]; ok {
			parts = append(parts, m.Name+" "+markdown.Number(v))
		}
	}
	return strings.Join(parts, ", ")
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}
