package keysource

import (
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// MaxCandidates is how many keys [List.Candidates] returns at most.
const MaxCandidates = 8

// Candidates returns the different well-formed keys that an API might read from r, although [List.Find]
// finds none. It reads past malformed values, and splits a value at spaces, commas, semicolons and
// quotes, as some APIs do.
func (l List) Candidates(r Request, prefixes []string) (keys []Key) {
	for _, s := range l.OrDefault() {
		for _, key := range s.candidates(r, prefixes) {
			if !slices.ContainsFunc(keys, func(k Key) bool { return k.Text == key.Text }) {
				keys = append(keys, key)
			}
			if len(keys) == MaxCandidates {
				return keys
			}
		}
	}
	return keys
}

// Values returns the different values that the client has sent in the sources, if they are
// [contract.WellFormedKey] and have one of the prefixes. Unlike a result of [List.Find], they may have
// commas. It returns nil if a source can't be decoded.
func (l List) Values(r Request, prefixes []string) []string {
	values, ok := l.OrDefault().values(r)
	if !ok {
		return nil
	}
	slices.Sort(values)
	return slices.DeleteFunc(slices.Compact(values), func(v string) bool { return !contract.WellFormedKey(v) || !hasPrefix(v, prefixes) })
}

// OrDefault returns l, or the sources that an empty List stands for.
func (l List) OrDefault() List {
	if len(l) == 0 {
		return List{Bearer(), {Header, "X-Api-Key"}}
	}
	return l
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
	isSeparator := func(c rune) bool { return c == ',' || c == ';' || c == '"' || unicode.IsSpace(c) }
	for _, value := range s.readableValues(r) {
		for word := range strings.FieldsFuncSeq(value, isSeparator) {
			if word = contract.TokenIn(word); contract.KeyOf(http.Header{"X-Api-Key": {word}}, prefixes...) != "" {
				keys = append(keys, Key{Text: word})
			}
		}
	}
	return keys
}

// readableValues is like appendValues, but doesn't stop at a repeated or malformed value.
func (s Source) readableValues(r Request) (values []string) {
	if s.readsAuthorization() {
		for _, header := range r.Header["Authorization"] {
			value, _ := s.authorization(header)
			values = append(values, value)
		}
		return values
	}
	for v := range r.places().Values(s.place(), s.Name) {
		v, _ = v.BeforeFragment()
		if value, ok := v.Word(); ok {
			values = append(values, value)
		}
	}
	return values
}
