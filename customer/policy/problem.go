package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/configfile/yamlfile"
)

// maxProblems is how many problems of a file are listed. Those beyond are only counted.
const maxProblems = 20

// A Problem is one thing that is wrong in a policy file.
type Problem = yamlfile.Problem

// An Error lists what is wrong in a policy file, sorted by line. It never holds text that could be a raw key.
type Error struct {
	Path     string // of the file; empty for [Parse]
	Problems []Problem
	Omitted  int // how many more there are
}

// Error returns a line for each problem, and one for those that are omitted. Each begins with the path, if
// there is one.
func (e *Error) Error() string {
	prefix := ""
	if e.Path != "" {
		prefix = e.Path + ": "
	}
	lines := make([]string, 0, len(e.Problems)+1)
	for _, p := range e.Problems {
		lines = append(lines, prefix+p.String())
	}
	if e.Omitted > 0 {
		lines = append(lines, fmt.Sprintf("%sand %d more", prefix, e.Omitted))
	}
	return strings.Join(lines, "\n")
}

// errorOf returns the problems that d has found, sorted by line. The result is never nil, even without any, and has no Path.
func errorOf(d *yamlfile.Decoder) *Error {
	e := &Error{Problems: slices.Clone(d.Problems), Omitted: d.Omitted}
	slices.SortStableFunc(e.Problems, func(a, b Problem) int { return cmp.Compare(a.Line, b.Line) })
	return e
}
