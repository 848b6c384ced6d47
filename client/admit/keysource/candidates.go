package keysource

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// Candidates returns up to two different well-formed keys that an API might read from r, although
// [List.Find] finds none. It reads past malformed values, and splits a value at spaces and commas,
// as some APIs do.
func (l List) Candidates(r Request, prefixes []string) (keys []Key) {
	if len(l) == 0 {
		l = List{Bearer(), {Header, "X-Api-Key"}}
	}
	for _, s := range l {
		for _, key := range s.candidates(r, prefixes) {
			if len(keys) == 0 {
				keys = append(keys, key)
			} else if key.Text != keys[0].Text {
				return append(keys, key)
			}
		}
	}
	return keys
}

func (s Source) candidates(r Request, prefixes []string) (keys []Key) {
	if s.Kind == TrustedHeader {
		for _, id := range r.Header.Values(s.Name) {
			if r.Trusted && contract.ValidAPIKey(id) && !keyname.IsAddress(id) {
				keys = append(keys, Key{Text: id, IsID: true})
			}
		}
		return keys
	}
	isSeparator := func(c rune) bool { return c == ',' || unicode.IsSpace(c) }
	for _, value := range s.readableValues(r) {
		for word := range strings.FieldsFuncSeq(value, isSeparator) {
			if contract.KeyOf(http.Header{"X-Api-Key": {word}}, prefixes...) != "" {
				keys = append(keys, Key{Text: word})
			}
		}
	}
	return keys
}

// readableValues is like appendValues, but doesn't stop at a repeated or malformed value.
func (s Source) readableValues(r Request) (values []string) {
	switch {
	case s.readsAuthorization():
		for _, header := range r.Header["Authorization"] {
			value, _ := s.authorization(header)
			values = append(values, value)
		}
	case s.Kind == Header:
		values = slices.Collect(httptext.HeaderValues(r.Header, s.Name))
	case s.Kind == Query:
		for raw := range httptext.QueryValues(r.RawQuery, s.Name) {
			if value, err := url.PathUnescape(raw); err == nil {
				values = append(values, value)
			}
		}
	}
	return values
}
