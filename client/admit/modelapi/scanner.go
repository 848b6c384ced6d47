package modelapi

import (
	"bytes"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/overten/sluice/limiter/contract"
)

// Limits on what a scanner keeps.
const (
	maxDepth = 64 // of nested objects and arrays; the names of deeper members are taken for values
	maxText  = 64 // bytes of a name or value
)

// The kinds of tokens.
const (
	objectStart = '{'
	objectEnd   = '}'
	arrayStart  = '['
	memberName  = ':'
	text        = '"'
	literal     = '0' // a number, true, false or null
)

// A token is a piece of a JSON text.
type token struct {
	path  []string // the names of the members around it, with its own if it is a memberName
	depth int      // how many objects and arrays are around it
	kind  byte
	text  []byte // its first maxText bytes, without quotes and escapes
	size  int64  // how long text would be if it were complete
}

// name returns the name of the member that t belongs to if up is 0, of the member around that if up
// is 1, and so on. It returns "" if there is none.
func (t *token) name(up int) string {
	if up >= len(t.path) {
		return ""
	}
	return t.path[len(t.path)-1-up]
}

func (t *token) isNumber() bool {
	return t.kind == literal && (t.text[0] == '-' || '0' <= t.text[0] && t.text[0] <= '9')
}

var decimal = regexp.MustCompile(`^-?[0-9]+(\.[0-9]+)?$`)

// integer returns t as a whole number from -1 to MaxTokens, or 0 if it is not a number. Servers
// that are written in Python accept a number in a string, too.
func (t *token) integer() int64 {
	if !t.isNumber() && (t.kind != text || !decimal.Match(t.text)) {
		return 0
	}
	if t.size > maxText {
		return MaxTokens // the digits that decide its size were not kept
	}
	n, _ := strconv.ParseFloat(string(t.text), 64) // infinite if it is out of range, and 0 if it is invalid
	if math.IsNaN(n) {
		return 0
	}
	return int64(min(max(n, -1), MaxTokens))
}

// tokens is integer for a reported number of tokens, of which a fraction is rounded up.
func (t *token) tokens() int64 {
	n := t.integer()
	if units, ok := contract.ParseUnits(string(t.text)); ok && (t.isNumber() || decimal.Match(t.text)) {
		n = max(n, min(int64(units), MaxTokens))
	}
	return n
}

// isTrue reports whether t is true, or something that lenient servers take for true.
func (t *token) isTrue() bool {
	if t.isNumber() {
		return t.integer() == 1
	}
	switch strings.ToLower(string(t.text)) {
	case "true", "t", "yes", "y", "on", "1":
		return true
	}
	return false
}

// A scanner finds the tokens of a JSON text that arrives in pieces. encoding/json would hold each
// string in memory, such as an image or a long answer. The scanner doesn't check the syntax.
type scanner struct {
	visit func(*token) // must not keep the token

	token          // the one being read; its kind is 0 between tokens
	objects uint64 // bit i is set if what was opened at depth i is an object
	isName  bool   // the next string is a member's name
	escape  []byte // the escape sequence being read, with its backslash
	closed  bool   // the outermost object or array has ended
}

// reset prepares s for another text.
func (s *scanner) reset() {
	*s = scanner{visit: s.visit, path: s.path[:0], text: s.text[:0], escape: s.escape[:0]}
}

func (s *scanner) write(b []byte) {
	for len(b) > 0 {
		if s.kind == text && len(s.text) == maxText && len(s.escape) == 0 { // only the size is still needed
			n := plainBytes(b)
			s.size += int64(n)
			if b = b[n:]; len(b) == 0 {
				return
			}
		}
		s.next(b[0])
		b = b[1:]
	}
}

// plainBytes returns how many bytes at the start of b are neither a quote nor a backslash. It looks
// at a limited number, so that a long string with many escapes takes linear time.
func plainBytes(b []byte) int {
	b = b[:min(len(b), 512)]
	for _, special := range []byte{'"', '\\'} {
		if i := bytes.IndexByte(b, special); i >= 0 {
			b = b[:i]
		}
	}
	return len(b)
}

// next scans the next byte.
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
		s.open(c)
	case '}', ']':
		s.endValue()
		s.close()
	default:
		s.kind = literal
		s.add(c)
	}
}

// open begins an object or an array.
func (s *scanner) open(kind byte) {
	s.isName = kind == objectStart && s.depth < maxDepth
	if s.depth < maxDepth {
		s.emit(kind)
	}
	if s.isName {
		s.objects |= 1 << s.depth
		s.path = append(s.path, "")
	}
	s.depth++
	s.closed = false
}

// close ends the innermost object or array.
func (s *scanner) close() {
	wasObject := s.inObject()
	s.depth = max(s.depth-1, 0)
	s.isName, s.closed = false, s.depth == 0
	if wasObject {
		s.objects &^= 1 << s.depth
		s.path = s.path[:len(s.path)-1]
		s.emit(objectEnd)
	}
}

func (s *scanner) inObject() bool { return s.depth > 0 && s.objects>>(s.depth-1)&1 == 1 }

func (s *scanner) add(c byte) {
	s.size++
	if len(s.text) < maxText {
		s.text = append(s.text, c)
	}
}

// unescape scans the next byte of an escape sequence, beginning with its backslash.
func (s *scanner) unescape(c byte) {
	s.escape = append(s.escape, c)
	switch {
	case len(s.escape) == 2 && c != 'u':
		if i := strings.IndexByte("bfnrt", c); i >= 0 {
			c = "\b\f\n\r\t"[i]
		}
		s.add(c)
	case len(s.escape) == len(`\u0000`):
		code, _ := strconv.ParseUint(string(s.escape[2:]), 16, 16)
		s.addRune(rune(code))
	default:
		return
	}
	s.escape = s.escape[:0]
}

func (s *scanner) addRune(r rune) {
	if utf16.IsSurrogate(r) {
		r = '¿' // each half of a pair stands for two of the character's four bytes
	}
	var buffer [utf8.UTFMax]byte
	for _, c := range utf8.AppendRune(buffer[:0], r) {
		s.add(c)
	}
}

// endValue ends the string or literal that is being read, if there is one.
func (s *scanner) endValue() {
	switch {
	case s.kind == 0:
	case s.isName:
		s.isName = false
		s.path[len(s.path)-1] = string(s.text)
		s.emit(memberName)
	default:
		s.emit(s.kind)
	}
}

func (s *scanner) emit(kind byte) {
	s.kind = kind
	s.visit(&s.token)
	s.kind, s.text, s.size = 0, s.text[:0], 0
}
