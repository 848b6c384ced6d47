package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// PlainNumber returns the digits of a whole number that people write in another way, as 10000 for 10k and for 10_000.
// It returns "" if value is none, or has digits alone.
func PlainNumber(value string) string {
	n, err := parseInteger(normalize(value))
	if digits := strconv.FormatInt(n, 10); err == nil && n > 0 && digits != value && len(digits) <= maxShownDigits {
		return digits
	}
	return ""
}

// FieldHint returns what to write after "unknown field": how to correct name if it is a frequent mistake, else the fields that
// the mapping in a YAML file may have. The result does not repeat name, which may be a secret in the wrong place. fields are
// the allowed names. The result begins with ": " or "; ", so the caller adds no separator.
func FieldHint(name string, fields []string) string {
	if strings.Contains(name, "\u00a0") {
		return ": the line contains a non-breaking space, so replace it with a normal space"
	}
	if before, _, found := strings.Cut(name, ":"); found && slices.Contains(fields, before) {
		return ": add a space after " + before + ":"
	}
	for _, field := range fields {
		if letters(field) == letters(name) {
			return ": write " + field
		}
	}
	return "; the fields here are " + strings.Join(fields, ", ")
}

// letters returns name in small letters, without what joins its words: for maxBody and max-body the same as for max_body.
func letters(name string) string {
	return strings.ToLower(strings.NewReplacer("_", "", "-", "", " ", "").Replace(name))
}

// slashComment matches a line that is a comment as people write them in JSON.
var slashComment = regexp.MustCompile(`(?m)^[ \t]*/[/*]`)

// syntaxHint returns how to correct some frequent mistakes that err does not explain: a tab or a no-break space, which people cannot see, a
// value that needs quotes, a comment with slashes, and lines of Markdown around the file. text is the file that the YAML library refused with err. The result
// begins with "; ", or is "".
func syntaxHint(text []byte, err *yaml.LoadError) string {
	if line := wrongSpace(text); line > 0 {
		return fmt.Sprintf("; line %d contains a non-breaking space: replace it with a normal space", line)
	}
	if at := slashComment.FindIndex(text); at != nil && bytes.Count(text[:at[0]], []byte("\n")) < err.Mark.Line {
		return fmt.Sprintf("; line %d has a comment that starts with a slash: YAML comments start with #", 1+bytes.Count(text[:at[0]], []byte("\n")))
	}
	for range err.Mark.Line - 1 {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	text, _, _ = bytes.Cut(text, []byte("\n"))
	words := bytes.TrimLeft(text, " \t")
	if bytes.ContainsRune(text[:len(text)-len(words)], '\t') {
		return "; the line is indented with a tab: use spaces"
	}
	if bytes.HasPrefix(words, []byte("```")) {
		return "; this line is Markdown: remove it"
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

// failingLine returns the line, from 1, at which text is no YAML, or math.MaxInt if there is none.
func failingLine(text []byte) int {
	if at, ok := errors.AsType[*yaml.LoadError](yaml.Load(text, new(yaml.Node))); ok {
		return at.Mark.Line
	}
	return math.MaxInt
}
