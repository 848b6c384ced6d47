package server

import (
	"strings"
	"unicode"
)

// maxCauses is how many mistakes of a refused file the status names.
const maxCauses = 3

// causes returns the error of a refused file on one line, for the node's status. err has a line for each mistake. Only the first
// maxCauses lines are kept. err must not be nil, and the result never is.
func causes(err error) *string {
	lines := strings.Split(err.Error(), "\n")
	if len(lines) > maxCauses {
		lines = append(lines[:maxCauses], "sluice policy check lists the other mistakes")
	}
	text := oneLine(strings.Join(lines, "; "))
	return &text
}

// oneLine returns text with blanks for all that is not printable. It also mends invalid UTF-8, which protobuf refuses.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}
