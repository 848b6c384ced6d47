package textfile

import (
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns data as UTF-8, without a byte-order mark. It converts UTF-16 that begins with a
// mark, as PowerShell writes it. It leaves all other bytes as they are, even invalid ones: see [Check].
func Decode(data []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // invalid UTF-16 becomes U+FFFD, not an error
	return text
}

// Check finds the first byte that cannot be in a text file in UTF-8, such as a control character. It returns its
// line, from 1, and what is wrong. cause is "" if there is none.
func Check(text []byte) (line int, cause string) {
	line = 1
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		i += size
		switch {
		case r == utf8.RuneError && size == 1:
			return line, "not UTF-8 text: save the file as UTF-8"
		case r < ' ' && r != '\t' && r != '\n' && r != '\r', r == '\uFFFE', r == '\uFFFF':
			return line, fmt.Sprintf("the character %U is not allowed in a text file: save the file as UTF-8", r)
		case r == '\n':
			line++
		}
	}
	return line, ""
}
