package keysource

import (
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// A List has all sources of an API. An empty List stands for a bearer token and X-Api-Key.
type List []Source

// MaxSources is the most sources that a List may have.
const MaxSources = 16

// A Request has the parts of an HTTP request in which a key may be.
type Request struct {
	Header   http.Header
	RawQuery string
	Path     []string // the decoded values of the variables that the sources name
	Form     httpvalue.Body
	Trusted  bool // it comes from a trusted proxy
}

func (r *Request) places() *httpvalue.Request {
	return &httpvalue.Request{Header: r.Header, Path: r.Path, Query: r.RawQuery, Body: r.Form}
}

// A Key is the API key of a request.
type Key struct {
	Text string // "" if there is no key
	// IsID says that only a trusted proxy has named the key. It is then a customer's ID and no secret.
	IsID bool
}

// Find returns the key of r by the rules of [contract.KeyOf]: a value counts only if it has one of the
// prefixes, and a malformed key or two different ones are no key. A trusted header needs no prefix.
func (l List) Find(r Request, prefixes []string) Key {
	if len(l) == 0 {
		return Key{Text: contract.KeyOf(r.Header, prefixes...)}
	}
	sent, ok := l.clientsKey(r, prefixes)
	id, idOK := l.proxysID(r)
	switch {
	case !ok || !idOK || sent != "" && id != "" && sent != id:
		return Key{}
	case sent != "":
		return Key{Text: sent}
	}
	return Key{Text: id, IsID: id != ""}
}

// clientsKey returns the key that the client has sent, or "". It returns false if that is not one valid key.
func (l List) clientsKey(r Request, prefixes []string) (key string, ok bool) {
	values, ok := l.values(r)
	if !ok {
		return "", false
	}
	key = contract.KeyOf(http.Header{"X-Api-Key": values}, prefixes...)
	return key, key != "" || !slices.ContainsFunc(values, func(v string) bool { return v != "" && hasPrefix(v, prefixes) })
}

// values returns what the client has sent in all sources. It returns false if a source is malformed.
func (l List) values(r Request) (values []string, ok bool) {
	for _, s := range l {
		if values, ok = s.appendValues(values, r.places()); !ok {
			return nil, false
		}
	}
	return values, true
}

// hasPrefix reports whether value begins with one of the prefixes, or there are none.
func hasPrefix(value string, prefixes []string) bool {
	return len(prefixes) == 0 || slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(value, prefix) })
}

// proxysID is clientsKey for the trusted headers. Only their exact names count, because a proxy passes on
// other spellings as the client has sent them. Unlike a key, an ID need not be ASCII.
func (l List) proxysID(r Request) (id string, ok bool) {
	for _, s := range l {
		if s.Kind != TrustedHeader || !r.Trusted {
			continue
		}
		for _, value := range r.Header.Values(s.Name) {
			if value == "" {
				continue
			}
			if !contract.ValidAPIKey(value) || keyname.IsAddress(value) || id != "" && id != value {
				return "", false
			}
			id = value
		}
	}
	return id, true
}

// Secrets returns what the client has sent in the sources, as it was sent and decoded, whether it is a
// key or not. None of it may reach a log, and neither may [contract.Credentials].
func (l List) Secrets(r Request) (secrets []string) {
	for _, s := range l {
		values, _ := s.appendValues(nil, r.places())
		if s.Kind == Query || s.Kind == Form {
			for v := range r.places().Values(s.place(), s.Name) {
				values = append(values, v.Raw)
			}
		}
		for _, value := range values {
			secrets = append(secrets, strings.Fields(value)...)
		}
	}
	slices.Sort(secrets)
	return slices.Compact(secrets)
}

// Has reports whether the list has a source of one of these kinds.
func (l List) Has(kinds ...Kind) bool {
	return slices.ContainsFunc(l, func(s Source) bool { return slices.Contains(kinds, s.Kind) })
}

// Names returns the names of the sources of one kind.
func (l List) Names(kind Kind) (names []string) {
	for _, s := range l {
		if s.Kind == kind {
			names = append(names, s.Name)
		}
	}
	return names
}

// Vary returns the names of the headers that may have a key, as a list for the header Vary.
func (l List) Vary() string {
	if len(l) == 0 {
		return "Authorization, X-Api-Key"
	}
	var names []string
	for _, s := range l {
		name := http.CanonicalHeaderKey(s.Name)
		if s.readsAuthorization() {
			name = "Authorization"
		}
		if s.Kind != Query && s.Kind != Path && s.Kind != Form && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// SetChallenge is [contract.SetChallenge] with the schemes that the API accepts. Some clients send
// their key only after a challenge with its scheme.
func (l List) SetChallenge(h http.Header) {
	const name = "WWW-Authenticate"
	if len(l) == 0 || h.Get(name) != "" {
		contract.SetChallenge(h)
		return
	}
	for _, s := range l {
		if challenge := s.challenge(); challenge != "" && !slices.Contains(h.Values(name), challenge) {
			h.Add(name, challenge)
		}
	}
	if h.Get(name) == "" { // HTTP requires a challenge, and none of the registered schemes applies
		h.Set(name, `ApiKey realm="api"`)
	}
}

// RemoveForged removes from h what only a trusted proxy may send: the trusted headers, in any spelling.
// If h comes from such a proxy, their exact spellings stay.
func (l List) RemoveForged(h http.Header, trusted bool) {
	for _, s := range l {
		if s.Kind != TrustedHeader {
			continue
		}
		values := h.Values(s.Name)
		httptext.DeleteHeader(h, s.Name)
		if trusted && len(values) > 0 {
			h[http.CanonicalHeaderKey(s.Name)] = values
		}
	}
}
