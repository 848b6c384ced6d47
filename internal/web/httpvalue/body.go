package httpvalue

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/web/httptext"
)

// A Body is a request's body that is JSON, a form, or both. The zero value is an empty body.
type Body struct {
	text           string
	isJSON, isForm bool
}

// The errors of ParseBody. They quote nothing of the request.
var (
	ErrCompressed = errors.New("the body is compressed")
	ErrCharset    = errors.New("the body is not in UTF-8")
	ErrMalformed  = errors.New("the body is not valid JSON")
	ErrFormat     = errors.New("the body is neither a JSON object nor a URL-encoded form")
)

// ParseBody returns the body of a request with the header h. It is JSON if it begins with { after any
// whitespace, and it is a form if its type says so. ParseBody returns an error for a body in which a
// server might find other values than this package does.
func ParseBody(h http.Header, text string) (Body, error) {
	if text == "" {
		return Body{}, nil
	}
	start, types := strings.TrimLeft(text, " \t\r\n"), contentTypes(h)
	b := Body{text: text, isJSON: strings.HasPrefix(start, "{"), isForm: IsForm(h)}
	switch {
	case isCompressed(h):
		return Body{}, ErrCompressed
	case hasOtherCharset(types), startsWithBOM(text), strings.Contains(text, "\x00"): // UTF-16 has NULs
		return Body{}, ErrCharset
	case strings.Contains(types, "multipart/"), !b.isJSON && (!b.isForm || resemblesJSON(start)):
		return Body{}, ErrFormat
	case b.isJSON && !isOneValue(text):
		return Body{}, ErrMalformed
	}
	// Rack takes a body without a type for a form.
	b.isForm = b.isForm || h.Get("Content-Type") == "" || types == "" || types[0] == ';' || types[0] == ','
	return b, nil
}

// IsForm reports whether a request with the header h says that its body is a URL-encoded form.
func IsForm(h http.Header) bool {
	return strings.Contains(contentTypes(h), "application/x-www-form-urlencoded")
}

// contentTypes returns all values of Content-Type as one sorted list in lowercase. Servers disagree
// about which one counts.
func contentTypes(h http.Header) string {
	return strings.ToLower(strings.Join(slices.Sorted(httptext.HeaderValues(h, "Content-Type")), ","))
}

func isCompressed(h http.Header) bool {
	for coding := range httptext.HeaderValues(h, "Content-Encoding") {
		if coding != "" && !strings.EqualFold(coding, "identity") {
			return true
		}
	}
	return false
}

// asciiCharset matches a parameter that names a charset in which ASCII has no other spelling.
var asciiCharset = regexp.MustCompile(`charset\s*=\s*"?(utf-?8|us-ascii|iso-8859-1|windows-1252)"?\s*([;,]|$)`)

func hasOtherCharset(types string) bool {
	return strings.Count(types, "charset") > len(asciiCharset.FindAllStringIndex(types, -1))
}

func startsWithBOM(text string) bool {
	return strings.HasPrefix(text, "\xef\xbb\xbf") || strings.HasPrefix(text, "\xfe\xff") || strings.HasPrefix(text, "\xff\xfe")
}

// resemblesJSON reports whether a server that ignores the type might take a form for a JSON array, or
// for JSON that begins with a comment.
func resemblesJSON(start string) bool { return start != "" && strings.IndexByte("[/#", start[0]) >= 0 }

// String returns the body as it is sent.
func (b Body) String() string { return b.text }

func (b Body) form() string {
	if !b.isForm {
		return ""
	}
	return b.text
}

func (b Body) json() string {
	if !b.isJSON {
		return ""
	}
	return b.text
}

// FormFields returns a form that has only the form fields of b with these names. It shares no memory with b.
func (b Body) FormFields(names ...string) Body {
	var kept strings.Builder
	for pair := range strings.FieldsFuncSeq(b.form(), func(c rune) bool { return c == '&' || c == ';' }) {
		if hasOneOf(pair, names) {
			kept.WriteString(pair + "&")
		}
	}
	return Body{text: kept.String(), isForm: true}
}

func hasOneOf(pair string, names []string) bool {
	spelling, _, _ := strings.Cut(pair, "=")
	spelling = unescape(spelling)
	return slices.ContainsFunc(names, func(name string) bool { return isSpelling(spelling, name) })
}

// ReplaceSecret returns the form b with replacement, which must be escaped, in the first field that has
// exactly one of the names and the value secret.
//
// Other fields with a spelling of the names become empty. A server might take those for a part of another
// value, and send that back to the client. For the same reason, a body that is JSON too stays as it is.
func (b Body) ReplaceSecret(names []string, secret, replacement string) Body {
	if b.isJSON || !b.isForm {
		return b
	}
	var text strings.Builder
	for pairs := range strings.SplitSeq(b.text, "&") {
		separator := "&"
		for pair := range strings.SplitSeq(pairs, ";") {
			if spelling, raw, found := strings.Cut(pair, "="); found && hasOneOf(pair, names) {
				value, _ := Value{Raw: raw, escaped: true}.Word()
				isExact := pair == pairs && value == secret && slices.Contains(names, unescape(spelling))
				if pair = spelling + "="; isExact {
					pair, replacement = pair+replacement, ""
				}
			}
			text.WriteString(separator + pair)
			separator = ";"
		}
	}
	return Body{text: text.String()[1:], isForm: true}
}
