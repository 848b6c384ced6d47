package cli

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// LineWidth is how many columns a line of text for people should have at most.
const LineWidth = 100

// gap separates the columns of a table. A column is not shortened to fewer than minCell characters.
const (
	gap     = "  "
	minCell = 8
)

// Table returns rows as lines with aligned columns, and indent before each. Each line ends with a line break. There must be a
// first row, the heading, and all must have as many cells as the first. If lines would be longer than LineWidth, it shortens
// cells in the columns whose indexes are in flexible, the widest column first. Lines can still be too long after that, as
// different cells never look alike.
func Table(indent string, rows [][]string, flexible ...int) string {
	widths := make([]int, len(rows[0]))
	total := len(indent) - len(gap)
	for i := range widths {
		for _, row := range rows {
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
		}
		total += widths[i] + len(gap)
	}
	for total > LineWidth && len(flexible) > 0 {
		widest := slices.MaxFunc(flexible, func(a, b int) int { return widths[a] - widths[b] })
		if widths[widest] <= minCell {
			break
		}
		widths[widest]--
		total--
	}
	short := make([]map[string]string, len(widths))
	for _, i := range flexible {
		var cells []string
		for _, row := range rows[1:] {
			cells = append(cells, row[i])
		}
		widths[i] = max(widths[i], utf8.RuneCountInString(rows[0][i]))
		short[i], widths[i] = shortenAll(cells, widths[i])
	}
	var lines strings.Builder
	for _, row := range rows {
		line := indent
		for i, cell := range row {
			cell = cmp.Or(short[i][cell], cell)
			line += cell + strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)) + gap
		}
		fmt.Fprintln(&lines, strings.TrimRight(line, " "))
	}
	return lines.String()
}

// shortenAll returns a map from each of cells that is too long to its short form with "…", and the width in characters that all
// then fit. That is width, or more if different cells would look alike. Cells that fit are not in the map. width must be at least
// 1.
func shortenAll(cells []string, width int) (map[string]string, int) {
	cells = slices.Compact(slices.Sorted(slices.Values(cells)))
	for ; ; width++ {
		var long [][]rune
		shown := make(map[string]bool)
		for _, cell := range cells {
			if runes := []rune(cell); len(runes) > width {
				long = append(long, runes)
			} else {
				shown[cell] = true
			}
		}
		short := make(map[string]string)
		for i, runes := range withoutShared(long, width) {
			if len(runes) > width {
				runes = slices.Concat(runes[:width/2], ellipsis(), runes[len(runes)-(width-width/2-1):])
			}
			short[string(long[i])], shown[string(runes)] = string(runes), true
		}
		if len(shown) == len(cells) {
			return short, width
		}
	}
}

func ellipsis() []rune { return []rune{'…'} }

// withoutShared returns names, which are all different, with "…" in place of the end that they share, and then of the beginning,
// as far as the longest needs it to fit width. The word in which they differ keeps its end. width is in characters, and results
// may still be longer. They are in the order of names, which is not changed.
func withoutShared(names [][]rune, width int) [][]rune {
	if len(names) < 2 {
		return names
	}
	first := names[0]
	head, tail, longest := len(first), len(first), 0
	for _, name := range names {
		h, t, both := 0, 0, min(len(name), len(first))
		for h < both && name[h] == first[h] {
			h++
		}
		for t < both && name[len(name)-1-t] == first[len(first)-1-t] {
			t++
		}
		head, tail, longest = min(head, h), min(tail, t), max(longest, len(name))
	}
	for tail > 0 && unicode.In(first[len(first)-tail], unicode.Letter, unicode.Digit) {
		tail--
	}
	tail = min(tail, longest-width+1)
	head = min(head, longest-max(tail-1, 0)-width+1)
	var short [][]rune
	for _, name := range names {
		if tail > 1 {
			name = slices.Concat(name[:len(name)-tail], ellipsis())
		}
		if head > 1 && head < len(name) {
			name = slices.Concat(ellipsis(), name[head:])
		}
		short = append(short, name)
	}
	return short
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
