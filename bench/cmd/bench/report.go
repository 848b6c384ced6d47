package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/scenario"
)

// An outcome is a scenario with what was measured. Its maps are by the names of contenders.
type outcome struct {
	scenario.Scenario
	samples map[string][]sample // by turn
	notes   map[string]string   // settings, or why the contender was left out
}

// writeHeading writes the beginning of the report: where and how it was measured.
func writeHeading(ctx context.Context, w io.Writer) {
	commit, _ := process.Output(exec.CommandContext(ctx, "git", "describe", "--always", "--dirty")) // empty without git
	cpuinfo, _ := os.ReadFile("/proc/cpuinfo")
	model := regexp.MustCompile(`model name.*`).FindString(string(cpuinfo))
	_, model, _ = strings.Cut(model, ": ")
	fmt.Fprintf(w, "# bench %s\n\n%s, %d processors, %s, commit %s, %s.\n", strings.Join(os.Args[1:], " "),
		cmp.Or(model, runtime.GOARCH), runtime.NumCPU(), runtime.Version(), cmp.Or(commit, "unknown"), time.Now().UTC().Format(time.DateOnly))
	fmt.Fprintln(w, "Medians over the turns, with the extremes in brackets. Figures of different runs are not comparable.")
}

// write writes the scenario's part of the report: its figures, the medians of each contender, and the notes.
func (o *outcome) write(w io.Writer) {
	fmt.Fprintf(w, "\n## %s\n\n%s\n", o.Name, o.About)
	figures := [][]string{{"what", "figure", "aim", ""}}
	for _, f := range o.Figures {
		if values := o.values(f); len(values) > 0 {
			aim, verdict := judge(f, values)
			figures = append(figures, []string{f.What, spread(values), aim, verdict})
		}
	}
	writeTable(w, figures)
	writeTable(w, o.medians())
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
				column[i] = number(sum(values))
			default:
				column[i] = number(median(values))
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
	low, high := median(values), median(values)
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

// writeTable writes a table in Markdown, whose first row is the heading. It writes nothing if there is no other row.
func writeTable(w io.Writer, rows [][]string) {
	if len(rows) < 2 {
		return
	}
	fmt.Fprintf(w, "\n| %s |\n|%s\n", strings.Join(rows[0], " | "), strings.Repeat("---|", len(rows[0])))
	for _, row := range rows[1:] {
		fmt.Fprintf(w, "| %s |\n", strings.Join(row, " | "))
	}
}

// String returns the measures as a line of progress.
func (s sample) String() string {
	var parts []string
	for _, m := range scenario.Measures {
		if v, ok := s[m.Name]; ok {
			parts = append(parts, m.Name+" "+number(v))
		}
	}
	return strings.Join(parts, ", ")
}

// spread returns the median of sorted values as text, with the extremes if there are several.
func spread(values []float64) string {
	if len(values) == 1 {
		return number(values[0])
	}
	return fmt.Sprintf("%s (%s to %s)", number(median(values)), number(values[0]), number(values[len(values)-1]))
}

// number returns v with three significant digits, or as a whole number from 100 on.
func number(v float64) string {
	if math.Abs(v) >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

// median returns the middle of sorted values, of which there must be at least one.
func median(values []float64) float64 { return (values[(len(values)-1)/2] + values[len(values)/2]) / 2 }

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}
