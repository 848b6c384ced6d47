package cli

import (
	"fmt"
	"io"
	"regexp"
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
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	var lines strings.Builder
	for _, row := range rows {
		line := indent
		for i, cell := range row {
			line += cell + strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)) + gap
		}
		fmt.Fprintln(&lines, strings.TrimRight(line, " "))
	}
	return lines.String()
}

// unbroken matches what people copy from a message, or search for.
var unbroken = regexp.MustCompile(`sluice forget \S+|sluice usage accept|line \d+`)

// PrintWrapped writes head and text to w, and breaks lines between words so that they have at most LineWidth columns,
// unless a single word is longer. Further lines are indented by the length of head. It breaks no
// line within a match of unbroken.
func PrintWrapped(w io.Writer, head, text string) {
	const glue = "\x00" // is no blank to strings.Fields
	text = unbroken.ReplaceAllStringFunc(text, func(s string) string { return strings.ReplaceAll(s, " ", glue) })
	line := head
	for i, word := range strings.Fields(text) {
		word = strings.ReplaceAll(word, glue, " ")
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > LineWidth:
			fmt.Fprintln(w, line)
			line = strings.Repeat(" ", utf8.RuneCountInString(head)) + word
		default:
			line += " " + word
		}
	}
	fmt.Fprintln(w, line)
}
