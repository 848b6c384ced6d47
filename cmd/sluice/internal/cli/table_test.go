package cli

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

func TestTablesLeaveOutWhatNamesShare(t *testing.T) {
	for _, c := range []struct{ names, want string }{
		{"ip-10-0-12-34.eu-west-1.compute.internal ip-10-0-12-35.eu-west-1.compute.internal laptop", "ip-10-0-12-34.e… ip-10-0-12-35.e… laptop"},
		{"production-limiter-0 production-limiter-1", "…ction-limiter-0 …ction-limiter-1"},
		{"production-limiter-10.limits.svc production-limiter-20.limits.svc", "…ion-limiter-10… …ion-limiter-20…"},
		{"production-limiter-0", "producti…miter-0"},
	} {
		rows := [][]string{{"name", strings.Repeat("x", LineWidth-16-len(gap))}}
		for name := range strings.FieldsSeq(c.names) {
			rows = append(rows, []string{name, ""})
		}
		if got := strings.Fields(Table("", rows, 0))[2:]; !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestDifferentCellsNeverLookAlike(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cells := rapid.SliceOf(rapid.StringMatching(`(node-ü-|x)?(a-){0,6}[ab…]{0,2}(-a){0,6}(\.internal)?`)).Draw(t, "cells")
		short, width := shortenAll(cells, rapid.IntRange(minCell, 30).Draw(t, "width"))
		meant := make(map[string]string)
		for _, cell := range cells {
			shown, ok := short[cell]
			if !ok {
				shown = cell
			}
			if other, ok := meant[shown]; ok && other != cell || utf8.RuneCountInString(shown) > width {
				t.Fatalf("%q and %q look like %q, in %d columns", cell, other, shown, width)
			}
			meant[shown] = cell
		}
	})
}
