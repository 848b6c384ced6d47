package usagecsv

import (
	"fmt"
	"slices"
	"strings"
)

// maxProblems is how many problems a report lists.
const maxProblems = 50

// A Problem is one mistake in a file.
type Problem struct {
	Line   int    // from 1; 0: the whole file
	Column int    // from 1; 0: the whole line, or the file has no such column
	Name   string // of the column; may be empty
	Text   string // the cause and the fix
}

func (p Problem) String() string {
	switch {
	case p.Line == 0:
		return p.Text
	case p.Name == "":
		return fmt.Sprintf("line %d: %s", p.Line, p.Text)
	case p.Column == 0:
		return fmt.Sprintf("line %d, %s: %s", p.Line, p.Name, p.Text)
	}
	return fmt.Sprintf("line %d, column %d (%s): %s", p.Line, p.Column, p.Name, p.Text)
}

// Problems collects the mistakes in a file. The zero value has none.
type Problems struct {
	First []Problem // those with the lowest line numbers, in order
	Count int
	lines map[int]bool // that have a problem
}

// Add adds a problem. Problems may be added in any order.
func (ps *Problems) Add(p Problem) {
	if ps.lines == nil {
		ps.lines = make(map[int]bool)
	}
	ps.lines[p.Line] = true
	ps.Count++
	at := len(ps.First)
	for at > 0 && ps.First[at-1].Line > p.Line {
		at--
	}
	ps.First = slices.Insert(ps.First, at, p)
	ps.First = ps.First[:min(len(ps.First), maxProblems)]
}

// Empty reports whether there are no problems.
func (ps *Problems) Empty() bool { return ps.Count == 0 }

// Error returns an indented line for each of the first problems, and one that counts the others.
func (ps *Problems) Error() string {
	var lines []string
	for _, p := range ps.First {
		lines = append(lines, "  "+strings.ReplaceAll(p.String(), "\n", "\n  "))
	}
	if more := ps.Count - len(ps.First); more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	return strings.Join(lines, "\n")
}
