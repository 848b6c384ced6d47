package server

import (
	"strings"
	"unicode"
)

// maxCauses is how many mistakes of a refused file the status names.
const maxCauses = 3

// causes returns the error of a refused file on one line, for the node's status. err has a line for each mistake. Only the first
// maxCauses lines are kept.
func causes(err error) string {
	return firstLines(err.Error(), "run sluice policy check to see the other errors")
}

// firstLines joins the first maxCauses lines of text into one. If there are others, it adds advice.
func firstLines(text, advice string) string {
	lines := strings.Split(text, "\n")
	if len(lines) > maxCauses {
		lines = append(lines[:maxCauses], advice)
	}
	return oneLine(strings.Join(lines, "; "))
}

// oneLine returns text with a space for each character that is not printable, line breaks included. Invalid UTF-8, which protobuf
// refuses, becomes U+FFFD.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}
