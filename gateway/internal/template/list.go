package template

import (
	"cmp"
	"iter"
	"slices"
)

// A List has the entries of responses, or of a route's respond. Every entry that matches applies, and
// a later one replaces what an earlier one has set.
type List []Entry

// An Entry changes the responses that match When.
type Entry struct {
	When    When
	Headers []Header // nil if the field is absent, which differs from {}
	Status  int      // 0: it stays
	// At most one of these is set.
	Body    *Body
	Message *Text

	// For messages.
	Field    string // its path in the file, such as responses[2]
	BodyLine int    // on which the body begins, if the file has each of its lines on a line of its own; else 0
}

// UsageDocument is the respond that shows a caller's usage in Sluice's own format.
var UsageDocument = List{{Body: &Body{Text{[]part{{Placeholder: Placeholder{Name: Usage}, isJSON: true}}, "\n"}, jsonType}}}

// Content is what the matching entries of a List say about a response, apart from its headers.
type Content struct {
	Status  int // 0: the usual one
	Body    *Body
	Message *Text
}

// Content returns the status and the body or message for a response.
func (l List) Content(f *Facts) (c Content) {
	for i := range l {
		if e := &l[i]; e.When.Matches(f) {
			if c.Status = cmp.Or(e.Status, c.Status); e.Body != nil || e.Message != nil {
				c.Body, c.Message = e.Body, e.Message
			}
		}
	}
	return c
}

// AppendHeaders adds the headers for a response to list. Each replaces an earlier one with the same name.
func (l List) AppendHeaders(list []*Header, f *Facts) []*Header {
	for i := range l {
		e := &l[i]
		if len(e.Headers) == 0 || !e.When.Matches(f) {
			continue
		}
		if len(list) > 0 {
			list = slices.DeleteFunc(list, func(old *Header) bool { return e.sets(old.Key) })
		}
		list = slices.Grow(list, len(e.Headers))
		for j := range e.Headers {
			list = append(list, &e.Headers[j])
		}
	}
	return list
}

func (e *Entry) sets(key string) bool {
	return slices.ContainsFunc(e.Headers, func(h Header) bool { return h.Key == key })
}

// Placeholders yields each placeholder of the entry, with the name of its field, such as body or
// headers.Credits-Left.
func (e *Entry) Placeholders() iter.Seq2[string, Placeholder] {
	return func(yield func(string, Placeholder) bool) {
		each := func(field string, t *Text) bool {
			return !slices.ContainsFunc(t.parts, func(p part) bool { return !yield(field, p.Placeholder) })
		}
		for i := range e.Headers {
			if !each("headers."+e.Headers[i].Name, &e.Headers[i].Value) {
				return
			}
		}
		if e.Body != nil {
			each("body", &e.Body.Text)
		} else if e.Message != nil {
			each("message", e.Message)
		}
	}
}

// Needs says what a List asks of the gateway.
type Needs struct {
	Headers      bool // some entry sets a header
	Counts       bool // some placeholder is a count
	EveryWindow  bool // the window with the fewest units left isn't enough
	NoOwnHeaders bool // the entries' headers take the place of X-RateLimit-*
}

// Needs returns what l asks of the gateway.
func (l List) Needs() (n Needs) {
	for i := range l {
		e := &l[i]
		n.Headers = n.Headers || len(e.Headers) > 0
		n.EveryWindow = n.EveryWindow || len(e.When.Windows) > 0
		n.NoOwnHeaders = n.NoOwnHeaders || e.Headers != nil && !e.When.NeedsError() && len(e.When.Tiers) == 0
		for _, p := range e.Placeholders() {
			n.Counts = n.Counts || p.Name.IsCount()
			n.EveryWindow = n.EveryWindow || p.Name == Used || p.Window != 0
		}
	}
	return n
}
