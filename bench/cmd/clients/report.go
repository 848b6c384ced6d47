package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/overten/sluice/bench/internal/markdown"
	"github.com/overten/sluice/bench/internal/stat"
)

type result struct {
	benchCase
	turns []turn
}

// report writes a table of the results, and returns an error that names the missed targets.
func report(w io.Writer, results []result) error {
	rows := [][]string{{"Case", "Application, µs", "With Redis", "Ratio", "Target", "Nodes, µs", "Redis", "Ratio", "Target"}}
	var missed []string
	for _, r := range results {
		appCells, appMet := r.cells(func(c cost) float64 { return c.app }, r.maxApp)
		serverCells, serversMet := r.cells(func(c cost) float64 { return c.servers }, r.maxServers)
		rows = append(rows, slices.Concat([]string{r.name}, appCells, serverCells))
		if !appMet || !serversMet {
			missed = append(missed, r.name)
		}
	}
	markdown.Table(w, rows)
	if len(missed) > 0 {
		return fmt.Errorf("targets were missed: %s", strings.Join(missed, ", "))
	}
	return nil
}

// cells returns one part of the cost with Sluice, that with Redis, their ratio within a turn, and its
// target, which is 0 if there is none.
func (r result) cells(part func(cost) float64, target float64) (cells []string, met bool) {
	var sluice, redis, ratios []float64
	for _, t := range r.turns {
		sluice, redis = append(sluice, part(t.sluice)), append(redis, part(t.redis))
		ratios = append(ratios, part(t.sluice)/part(t.redis))
	}
	for _, values := range [][]float64{sluice, redis, ratios} {
		slices.Sort(values)
	}
	cells = []string{markdown.Number(stat.Median(sluice)), markdown.Number(stat.Median(redis)), markdown.Spread(ratios), ""}
	if target == 0 {
		return cells, true
	}
	cells[3] = "≤ " + markdown.Number(target)
	return cells, stat.Median(ratios) <= target
}
