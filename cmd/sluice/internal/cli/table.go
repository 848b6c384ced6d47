package cli

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// LineWidth is how many columns a line of text for people should have at most.
const LineWidth = 100

// gap separates the columns of a table.
const gap = "  "

// Table returns rows as lines with aligned columns, each with indent before it and a line break after it.
// The first row is the heading, and all rows must have as many cells as it has. Cells are never
// shortened, because people copy them and search for them.
func Table(indent string, rows [][]string) string {
	widths := columnWidths(rows)
	var lines strings.Builder
	for _, row := range rows {
		var line strings.Builder
		line.WriteString(indent)
		for i, cell := range row {
			line.WriteString(cell + strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)) + gap)
		}
		fmt.Fprintln(&lines, strings.TrimRight(line.String(), " "))
	}
	return lines.String()
}

func columnWidths(rows [][]string) []int {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	return widths
}

// PrintTable writes a Table to w. If w is a terminal that is too narrow, the columns that don't fit
// continue in another table below, which repeats the first column.
func PrintTable(w io.Writer, indent string, rows [][]string) {
	widths, columns := columnWidths(rows), columnsOf(w)
	if columns == 0 || len(widths) == 1 {
		fmt.Fprint(w, Table(indent, rows))
		return
	}
	for from := 1; from < len(widths); {
		to, used := from+1, len(indent)+widths[0]+len(gap)+widths[from]
		for ; to < len(widths) && used+len(gap)+widths[to] <= columns; to++ {
			used += len(gap) + widths[to]
		}
		part := make([][]string, len(rows))
		for i, row := range rows {
			part[i] = slices.Concat(row[:1], row[from:to])
		}
		if from > 1 {
			fmt.Fprintln(w)
		}
		fmt.Fprint(w, Table(indent, part))
		from = to
	}
}

// PrintHeadline writes text as one line, so that scripts can read it. Only in a terminal is it wrapped.
func PrintHeadline(w io.Writer, text string) {
	if columns := columnsOf(w); columns > 0 && utf8.RuneCountInString(text) > columns {
		PrintWrapped(w, "", text)
		return
	}
	fmt.Fprintln(w, text)
}

// unbroken matches what people copy from a message, or search for.
var unbroken = regexp.MustCompile(`sluice forget \S+|sluice usage accept|line \d+`)

// PrintWrapped writes head and text to w, and breaks lines between words so that they have at most LineWidth columns,
// or fewer in a narrower terminal, unless a single word is longer. Further lines are indented by the length of head. It breaks no
// line within a match of unbroken.
func PrintWrapped(w io.Writer, head, text string) {
	const glue = "\x00" // is no blank to strings.Fields
	text = unbroken.ReplaceAllStringFunc(text, func(s string) string { return strings.ReplaceAll(s, " ", glue) })
	line, width := head, lineWidth(w)
	for i, word := range strings.Fields(text) {
		word = strings.ReplaceAll(word, glue, " ")
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > width:
			fmt.Fprintln(w, line)
			line = strings.Repeat(" ", utf8.RuneCountInString(head)) + word
		default:
			line += " " + word
		}
	}
	fmt.Fprintln(w, line)
}
