package override

import (
	"bytes"
	"regexp"
	"strings"
)

// multipart is the format of a form with files.
//
// Package mime/multipart is stricter than some upstreams, and would miss a field that they find.
// So every occurrence of the delimiter begins a part here, and a part counts if its header
// has the name anywhere.
type multipart struct {
	delimiter []byte
	window    []byte // the last bytes, which may be the start of a delimiter
	part      []byte // the start of the current part
	inPart    bool   // false in the preamble
	tooLong   bool   // the part has more than maxPart bytes
}

// maxPart is how much of each part is kept. Its header must fit.
const maxPart = 8 << 10

var (
	// firstBoundary captures the boundary up to the first character at which an upstream may end it.
	firstBoundary = regexp.MustCompile(`^boundary="?([^";,\\\s]+)(.*)`)
	anyBoundary   = regexp.MustCompile(`(?i)boundary`)
	nextBoundary  = regexp.MustCompile(`(?i)boundary[\s*0-9]*=`)

	// fieldName matches _method and what PHP takes for it, but not payment_method.
	fieldName = regexp.MustCompile(`(?i)[^a-z0-9][_. \[]method([^a-z0-9_]|$)`)
	// unusualHeader matches a header whose part upstreams read in different ways.
	unusualHeader = regexp.MustCompile(`(?i)[^\r]\n|base64|quoted-printable`)
	// unescaped removes escapes and line breaks, which can be within a name.
	unescaped = strings.NewReplacer(`\`, "", "\r", "", "\n", "")
)

// boundaryOf returns the boundary of a multipart type, or false if upstreams could find different ones.
func boundaryOf(contentType string) (string, bool) {
	at := anyBoundary.FindStringIndex(contentType)
	if at == nil {
		return "", false
	}
	parts := firstBoundary.FindStringSubmatch(contentType[at[0]:])
	if parts == nil || nextBoundary.MatchString(parts[2]) {
		return "", false
	}
	return parts[1], true
}

func (m *multipart) scan(data []byte, found *Methods) {
	m.window = append(m.window, data...)
	rest := m.window
	for {
		before, after, ok := bytes.Cut(rest, m.delimiter)
		if !ok {
			break
		}
		m.keep(before)
		m.endPart(found)
		rest, m.inPart = after, true
	}
	settled := max(0, len(rest)-len(m.delimiter)+1)
	m.keep(rest[:settled])
	m.window = append(m.window[:0], rest[settled:]...)
}

func (m *multipart) end(found *Methods) {
	m.keep(m.window)
	m.endPart(found)
	m.window, m.inPart = nil, false
}

func (m *multipart) keep(data []byte) {
	if room := maxPart - len(m.part); m.inPart {
		m.part, m.tooLong = append(m.part, data[:min(room, len(data))]...), m.tooLong || len(data) > room
	}
}

func (m *multipart) endPart(found *Methods) {
	header, value, hasHeader := bytes.Cut(m.part, []byte("\r\n\r\n"))
	switch {
	case !hasHeader && m.tooLong:
		found.Any = true
	case !fieldName.Match(header) && !fieldName.MatchString(unescaped.Replace(string(header))):
	case !hasHeader || unusualHeader.Match(header):
		found.Any = true
	case m.tooLong:
		// A long value is no method. But a very long header may have pushed a short value out of m.part.
		found.Any = found.Any || len(value) < maxPart/2
	default:
		found.add(string(value))
	}
	m.part, m.tooLong = m.part[:0], false
}
