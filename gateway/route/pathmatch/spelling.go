package pathmatch

import (
	"net/url"
	"strconv"
	"strings"
	"unicode"
)

// A Spelling is a set of ways in which a path differs from a pattern. 0 means that it doesn't.
type Spelling uint8

// The differences that upstreams may overlook. The examples are for the pattern /a/b.
const (
	Letters      Spelling = 1 << iota // another case, or spaces around a segment: /A/b, /a/b%20
	Escapes                           // escapes of characters that need none: /%61/b
	DoubledSlash                      // /a//b
	EndSlash                          // a slash too many or too few at the end: /a/b/
	BareRoot                          // /a/b for the pattern /a/b/, with Options.NeedsSlash
	Extension                         // the suffix by which Rails chooses a format: /a/b.json
)

// within reports whether s has no differences that other lacks.
func (s Spelling) within(other Spelling) bool { return s&^other == 0 }

// A segment is the text between two slashes of a path or a pattern.
type segment struct {
	raw  string // as it was written
	text string // without escapes
}

func newSegment(raw string) segment {
	text, err := url.PathUnescape(raw)
	if err != nil {
		return segment{raw, raw}
	}
	return segment{raw, text}
}

// folded returns a text that is the same for all spellings of s.
func (s segment) folded() string {
	// Some letters, such as the long s, share only their uppercase form with an ASCII letter.
	fold := func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }
	return strings.Map(fold, strings.TrimSpace(s.text))
}

// differences returns how s differs from a pattern's segment that folds to the same text.
func (s segment) differences(literal segment) (spelling Spelling) {
	if s.text != literal.text {
		spelling |= Letters
	}
	if s.raw != literal.raw && hasNeedlessEscape(s.raw) {
		spelling |= Escapes
	}
	return spelling
}

// hasNeedlessEscape reports whether raw escapes a character that RFC 3986 allows in a segment.
func hasNeedlessEscape(raw string) bool {
	for {
		_, after, found := strings.Cut(raw, "%")
		if !found || len(after) < 2 {
			return false
		}
		if c, err := strconv.ParseUint(after[:2], 16, 8); err == nil && allowedInSegment(byte(c)) {
			return true
		}
		raw = after
	}
}

func allowedInSegment(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' ||
		strings.IndexByte("-._~!$&'()*+,;=:@", c) >= 0
}
