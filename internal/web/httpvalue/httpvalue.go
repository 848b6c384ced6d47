// Package httpvalue reads named values from an HTTP request: API keys, the values that tell the counts
// of a limit apart, and the items that make up a cost.
//
// Servers disagree about what a request says, and the client chooses how to write it. So this package
// finds a value wherever some server would, and never counts fewer items than any server does. It
// does no I/O: the caller matches the route and buffers the body.
package httpvalue

import (
	"iter"
	"net/http"
	"net/url"
	"strings"

	"github.com/overten/sluice/internal/web/httptext"
)

// A Place is a part of a request.
type Place string

// The places, as configuration files name them.
const (
	InHeader Place = "header"
	InPath   Place = "path"
	InQuery  Place = "query"
	InBody   Place = "body" // a top-level field of JSON or a form
)

// A Request has the parts of an HTTP request that values are read from.
type Request struct {
	Header http.Header
	Path   []string // the decoded values of the path variable that is asked for
	Query  string   // with its escapes
	Body   Body

	plainSemicolons bool // a semicolon doesn't end a parameter
}

// Readings appends to list the ways in which servers may split the query and the form of r, beginning
// with r itself. For some the query ends at a #, and for some a semicolon doesn't end a parameter.
func (r *Request) Readings(list []Request) []Request {
	first := len(list)
	list = append(list, *r)
	if before, _, found := strings.Cut(r.Query, "#"); found {
		list = append(list, *r)
		list[first+1].Query = before
	}
	for _, reading := range list[first:] {
		if strings.Contains(reading.Query, ";") || strings.Contains(reading.Body.form(), ";") {
			reading.plainSemicolons = true
			list = append(list, reading)
		}
	}
	return list
}

// Values yields each occurrence of a name in one place, in all spellings of the name.
func (r *Request) Values(place Place, name string) iter.Seq[Value] {
	return func(yield func(Value) bool) { r.eachValue(place, name, yield) }
}

func (r *Request) eachValue(place Place, name string, yield func(Value) bool) {
	switch place {
	case InHeader:
		for text := range httptext.HeaderValues(r.Header, name) {
			if !yield(Value{Raw: text}) {
				return
			}
		}
	case InPath:
		for _, text := range r.Path {
			if !yield(Value{Raw: text}) {
				return
			}
		}
	case InQuery:
		eachParameter(r.Query, name, r.plainSemicolons, yield)
	case InBody:
		if eachParameter(r.Body.form(), name, r.plainSemicolons, yield) {
			eachField(r.Body.json(), name, func(f field) bool { return yield(f.value) })
		}
	}
}

// Items adds up the items of every occurrence of a name, in both the query and the body. Items are the
// elements of a JSON array or object, or the parts of a text between commas. inBody reports whether
// the body has the name.
func (r *Request) Items(name string) (items int, inBody bool) {
	items = countParameters(r.Body.form(), name)
	inBody = items > 0
	eachField(r.Body.json(), name, func(f field) bool {
		items, inBody = items+f.items, true
		return true
	})
	return items + countParameters(r.Query, name), inBody
}

// A Value is one occurrence of a name.
type Value struct {
	Raw string // with its escapes if it is a parameter of a query or a form

	escaped   bool
	composite bool // it is a JSON array or object
}

// Text returns the decoded value. It returns false for a malformed escape, and for a JSON array or object.
func (v Value) Text() (string, bool) { return v.decode(url.QueryUnescape) }

// Word is like Text for a value that can't have spaces, such as an API key. A plus sign in it is one
// that the client has not escaped.
func (v Value) Word() (string, bool) { return v.decode(url.PathUnescape) }

func (v Value) decode(unescape func(string) (string, error)) (string, bool) {
	if !v.escaped {
		return v.Raw, !v.composite
	}
	text, err := unescape(v.Raw)
	return text, err == nil
}

// BeforeFragment returns the value for a server whose query ends at a #, and whether that differs from v.
func (v Value) BeforeFragment() (_ Value, differs bool) {
	if v.escaped {
		v.Raw, _, differs = strings.Cut(v.Raw, "#")
	}
	return v, differs
}
