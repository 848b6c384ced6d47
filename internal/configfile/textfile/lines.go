package textfile

import (
	"iter"
	"strings"
)

// A Line is one line of a file that lists secrets.
type Line struct {
	Number int    // from 1
	Text   string // the whole line, without the white space around it
	Value  string // Text without quotes around it and a comment behind it
}

// Lines returns the lines of a file, in their order, without empty lines and those that begin with #. It accepts the
// line breaks of all systems.
//
// A # begins a comment only behind a blank or a tab. In ab#c it belongs to the value, and so does one between quotes.
func Lines(data []byte) iter.Seq[Line] {
	text := strings.ReplaceAll(string(Decode(data)), "\r\n", "\n")
	text = strings.ReplaceAll(text, "\r", "\n")
	return func(yield func(Line) bool) {
		number := 0
		for line := range strings.SplitSeq(text, "\n") {
			number++
			// If files were joined, a later line can begin with a mark.
			line = strings.TrimSpace(strings.TrimPrefix(line, "\uFEFF"))
			if line == "" || line[0] == '#' {
				continue
			}
			if !yield(Line{number, line, value(line)}) {
				return
			}
		}
	}
}

// value returns the Value of a Line with the text line, which must not be empty.
func value(line string) string {
	if quote := line[:1]; quote == `"` || quote == `'` {
		if inner, behind, closed := strings.Cut(line[1:], quote); closed && cutComment(behind) == "" {
			return inner
		}
	}
	return cutComment(line)
}

// cutComment returns line without a comment at its end, and without white space around the rest.
func cutComment(line string) string {
	for i := 1; i < len(line); i++ {
		if line[i] == '#' && (line[i-1] == ' ' || line[i-1] == '\t') {
			line = line[:i]
			break
		}
	}
	return strings.TrimSpace(line)
}
