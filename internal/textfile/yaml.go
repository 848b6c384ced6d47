package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"regexp"
	"sort"
	"strings"

	"go.yaml.in/yaml/v4"
)

// slashComment matches a line that is a comment as people write them in JSON.
var slashComment = regexp.MustCompile(`(?m)^[ \t]*/[/*]`)

// YAMLHint returns how to correct some frequent mistakes that err does not explain: a tab or a no-break space, which people cannot see, a
// value that needs quotes, a comment with slashes, and lines of Markdown around the file. text is the file that the YAML library refused with err. The result
// begins with "; ", or is "".
func YAMLHint(text []byte, err *yaml.LoadError) string {
	if line := wrongSpace(text); line > 0 {
		return fmt.Sprintf("; line %d has a no-break space: use a blank", line)
	}
	if at := slashComment.FindIndex(text); at != nil && bytes.Count(text[:at[0]], []byte("\n")) < err.Mark.Line {
		return fmt.Sprintf("; line %d has a comment with slashes: begin it with #", 1+bytes.Count(text[:at[0]], []byte("\n")))
	}
	for range err.Mark.Line - 1 {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	text, _, _ = bytes.Cut(text, []byte("\n"))
	words := bytes.TrimLeft(text, " \t")
	if bytes.ContainsRune(text[:len(text)-len(words)], '\t') {
		return "; the line is indented with a tab: use blanks"
	}
	if bytes.HasPrefix(words, []byte("```")) {
		return "; this line is Markdown's: remove it"
	}
	begins := err.Mark.Column // of the value, from 1
	if err.ContextMark.Line == err.Mark.Line {
		begins = err.ContextMark.Column
	}
	if all := []rune(string(text)); 0 < begins && begins <= len(all) && strings.ContainsRune("*&%@`", all[begins-1]) {
		return fmt.Sprintf("; a value that begins with %c needs quotes", all[begins-1])
	}
	return ""
}

// wrongSpace returns the line of the no-break space that makes text no YAML, or 0 if blanks in their place do not help: in a value or a
// comment they are valid.
func wrongSpace(text []byte) (line int) {
	space := []byte("\u00a0")
	count := bytes.Count(text, space)
	if count == 0 {
		return 0
	}
	failed := failingLine(text)
	helps := func(last int) bool { return failingLine(bytes.Replace(text, space, []byte(" "), last+1)) > failed }
	if !helps(count - 1) {
		return 0
	}
	before := bytes.Split(text, space)[:sort.Search(count, helps)+1]
	return 1 + bytes.Count(bytes.Join(before, nil), []byte("\n"))
}

// failingLine returns the line at which text is no YAML, or the largest number if there is none.
func failingLine(text []byte) int {
	var at *yaml.LoadError
	if errors.As(yaml.Load(text, new(yaml.Node)), &at) {
		return at.Mark.Line
	}
	return math.MaxInt
}
