package envoyrules

import (
	"fmt"
	"strings"
)

// maxProblems is how many problems are listed. Those beyond are only counted.
const maxProblems = 20

// A Problem is one thing that is wrong in a file.
type Problem struct {
	File string // by xDS: the domain, and the descriptors down to the wrong one
	Line int    // from 1; 0 if it concerns the whole file
	Text string // what is wrong, and what to do; it has nothing that looks like an API key
}

// String returns the problem on one line.
func (p Problem) String() string {
	if p.Line == 0 {
		return p.File + ": " + p.Text
	}
	return fmt.Sprintf("%s: line %d: %s", p.File, p.Line, p.Text)
}

// An Error lists what is wrong in the files.
type Error struct {
	Problems []Problem
	Omitted  int // how many more there are
}

// Error returns a line for each problem, and one for those that are omitted.
func (e *Error) Error() string {
	lines := make([]string, 0, len(e.Problems)+1)
	for _, p := range e.Problems {
		lines = append(lines, p.String())
	}
	if e.Omitted > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", e.Omitted))
	}
	return strings.Join(lines, "\n")
}

// add adds a problem, or only counts it if there are maxProblems already. It ignores a problem if one of the same file and line,
// other than line 0, is listed: the later ones mostly follow from the first.
func (e *Error) add(p Problem) {
	for _, other := range e.Problems {
		if p.Line > 0 && other.File == p.File && other.Line == p.Line {
			return
		}
	}
	if len(e.Problems) == maxProblems {
		e.Omitted++
		return
	}
	e.Problems = append(e.Problems, p)
}
