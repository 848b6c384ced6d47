package modelapi

import (
	"strconv"
	"unicode/utf8"
)

// Bounds of what a scanner keeps.
const (
	maxDepth = 64 // objects and arrays within each other; the names of deeper members are taken for values
	maxText  = 64 // bytes of a name or value
)

// The kinds of values.
const (
	object  = '{'
	text    = '"'
	literal = '0' // a number, true, false or null
)

// A value is a string or literal of a JSON text, or the beginning of an object.
type value struct {
	path []string // the names of the members around it; arrays add nothing
	kind byte
	text []byte // its first maxText bytes
	size int64  // of a string without its escapes, in bytes
}

// name returns the name of the member that has v, for up = 0, or of one around that; "" if there is none.
func (v *value) name(up int) string {
	if up >= len(v.path) {
		return ""
	}
	return v.path[len(v.path)-1-up]
}

// count returns v as a number from 0 to MaxTokens, and false if it is no number or negative.
func (v *value) count() (int64, bool) {
	n, err := strconv.ParseFloat(string(v.text), 64)
	if err != nil || !(n >= 0) {
		return 0, false
	}
	return int64(min(n, MaxTokens)), true
}

// A scanner finds the values of a JSON text that arrives byte by byte. With encoding/json each string, such as an image
// or a long answer, would have to be in memory. It does not check the syntax.
type scanner struct {
	visit func(*value) // must not keep the value

	value          // the one under way; its kind is 0 between values
	depth   int    // open objects and arrays
	objects uint64 // bit i: what was opened at depth i is an object
	isName  bool   // the next string is a member's name
	escape  []byte // the escape under way, with its backslash
	closed  bool   // the outermost value has ended
}

// reset prepares s for another text.
func (s *scanner) reset() {
	*s = scanner{visit: s.visit, value: value{path: s.path[:0], text: s.text[:0]}, escape: s.escape[:0]}
}

func (s *scanner) write(b []byte) {
	for _, c := range b {
		s.next(c)
	}
}

// next takes c, the next byte of the JSON text. It calls s.visit if c ends a string or literal other than a member's name, or
// begins an object. After the last byte call endValue, for a value that is still under way.
func (s *scanner) next(c byte) {
	switch {
	case s.kind != text:
		s.outsideString(c)
	case c == '\\' || len(s.escape) > 0:
		s.unescape(c)
	case c == '"':
		s.endValue()
	default:
		s.add(c)
	}
}

// outsideString takes the next byte c while no string is under way. White space and punctuation end a literal, and brackets
// update the depth and the path. Any other byte is part of a literal. It calls s.visit for a literal that ends and for an
// object that begins.
func (s *scanner) outsideString(c byte) {
	switch c {
	case ' ', '\t', '\r', '\n', ':':
		s.endValue()
	case '"':
		s.endValue()
		s.kind = text
	case ',':
		s.endValue()
		s.isName = s.inObject()
	case '{', '[':
		s.endValue()
		if s.isName = c == '{' && s.depth < maxDepth; s.isName {
			s.kind = object
			s.visit(&s.value)
			s.kind = 0
			s.objects |= 1 << s.depth
			s.path = append(s.path, "")
		}
		s.depth++
	case '}', ']':
		s.endValue()
		if s.inObject() {
			s.objects &^= 1 << (s.depth - 1)
			s.path = s.path[:len(s.path)-1]
		}
		s.depth = max(s.depth-1, 0)
		s.isName, s.closed = false, s.depth == 0
	default:
		s.kind = literal
		s.add(c)
	}
}

func (s *scanner) inObject() bool { return s.depth > 0 && s.objects>>(s.depth-1)&1 == 1 }

func (s *scanner) add(c byte) {
	if s.size++; len(s.text) < maxText {
		s.text = append(s.text, c)
	}
}

// unescape takes c, the next byte of an escape in a string, beginning with the backslash. When the escape is complete, it adds
// it to the value and empties s.escape. Only the length is right: \n adds the letter n, and a \u beyond ASCII adds to s.size
// alone.
func (s *scanner) unescape(c byte) {
	s.escape = append(s.escape, c)
	switch {
	case len(s.escape) == 2 && c != 'u':
		s.add(c)
	case len(s.escape) == len(`\u0000`):
		code, _ := strconv.ParseUint(string(s.escape[2:]), 16, 16)
		if code < utf8.RuneSelf {
			s.add(byte(code))
		} else {
			s.size += int64(max(utf8.RuneLen(rune(code)), 2)) // half a surrogate pair has no length of its own
		}
	default:
		return
	}
	s.escape = s.escape[:0]
}

// endValue ends the string or literal under way, if there is one. A member's name becomes the last element of s.path; any
// other value goes to s.visit.
func (s *scanner) endValue() {
	switch {
	case s.kind == 0:
		return
	case s.isName:
		s.path[len(s.path)-1] = string(s.text)
	default:
		s.visit(&s.value)
	}
	s.kind, s.text, s.size, s.isName = 0, s.text[:0], 0, false
}
