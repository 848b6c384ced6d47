package override

import (
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/web/httptext"
)

// A Form finds the field _method in a body while that streams by. It keeps only a few kilobytes.
type Form struct {
	format format // nil if the body can't be scanned
	found  Methods
}

// A format adds the methods in a body to found.
type format interface {
	scan(data []byte, found *Methods)
	end(found *Methods)
}

// NewForm returns a Form for the body of r, or nil if no upstream would take a method from that body.
func NewForm(r *http.Request) *Form {
	if r.Method != http.MethodPost || r.ContentLength == 0 {
		return nil
	}
	var room [1]string
	types := slices.AppendSeq(room[:0], httptext.HeaderValues(r.Header, "Content-Type"))
	if len(types) == 0 {
		types = append(types, "")
	}
	if !slices.ContainsFunc(types, func(t string) bool { return isURLEncoded(t) || isMultipart(t) }) {
		return nil
	}
	f := new(Form)
	switch {
	case len(slices.Compact(types)) > 1 || isCompressed(r.Header):
	case isURLEncoded(types[0]):
		f.format = new(urlencoded)
	default:
		if boundary, ok := boundaryOf(types[0]); ok {
			f.format = &multipart{delimiter: []byte("--" + boundary)}
		}
	}
	f.found.Any = f.format == nil
	return f
}

// isURLEncoded is true for a missing type too, as in Rack.
func isURLEncoded(contentType string) bool {
	return contentType == "" || contentType[0] == ';' || contentType[0] == ',' ||
		hasPrefixFold(contentType, "application/x-www-form-urlencoded")
}

func isMultipart(contentType string) bool { return hasPrefixFold(contentType, "multipart/") }

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

func isCompressed(h http.Header) bool {
	return slices.ContainsFunc(h["Content-Encoding"], func(encoding string) bool { return !strings.EqualFold(encoding, "identity") })
}

// Scan takes the next bytes of the body.
func (f *Form) Scan(data []byte) {
	if !f.found.Any {
		f.format.scan(data, &f.found)
	}
}

// End must be called at the end of the body, which may complete the field.
func (f *Form) End() {
	if !f.found.Any {
		f.format.end(&f.found)
	}
}

// Methods returns the methods that the body has named so far.
func (f *Form) Methods() Methods { return f.found }
