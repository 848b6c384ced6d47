package contract

import (
	"net/http"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxAPIKey is the length of the longest API key, in bytes.
const maxAPIKey = 256

// ValidAPIKey reports whether key can be an API key: 1 to 256 bytes of valid UTF-8 without white space,
// commas and control characters. A comma joins headers of the same name, so with it a client could make many
// keys out of one.
func ValidAPIKey(key string) bool {
	if key == "" || len(key) > maxAPIKey {
		return false
	}
	for i := range len(key) {
		switch c := key[i]; {
		case c >= utf8.RuneSelf:
			return utf8.ValidString(key) &&
				!strings.ContainsFunc(key, func(r rune) bool { return r == ',' || unicode.IsSpace(r) || unicode.IsControl(r) })
		case c <= ' ', c == ',', c == 0x7f:
			return false
		}
	}
	return true
}

// APIKey returns the API key of a request whose headers Authorization and X-Api-Key have the given values. In
// Authorization it follows "Bearer ". It returns "" if there is no key, if it is not valid, or if the two
// headers have different keys: another server might read the other one. Answer these with InvalidAPIKey.
// It ignores a bearer token that is too long to be a key, such as a user's JWT.
func APIKey(authorization, apiKey string) string {
	shown := bearer(authorization)
	switch {
	case shown == "" || isLongToken(shown):
		shown = apiKey
	case apiKey != "" && apiKey != shown:
		return ""
	}
	if !ValidAPIKey(shown) {
		return ""
	}
	return shown
}

// bearer returns the token in an Authorization header with the scheme Bearer, in any case; "" if there is
// none or the scheme is another.
func bearer(authorization string) string {
	if token, ok := strings.CutPrefix(authorization, "Bearer "); ok { // as nearly all clients write it
		return strings.TrimSpace(token)
	}
	authorization = strings.TrimSpace(authorization)
	end := strings.IndexFunc(authorization, unicode.IsSpace)
	if end < 0 || !strings.EqualFold(authorization[:end], "Bearer") {
		return ""
	}
	return strings.TrimSpace(authorization[end:])
}

// KeyOf returns the API key in the headers of a request, or "" if there is none. The key is a bearer token in
// Authorization, or the value of X-Api-Key. It must begin with one of the prefixes, if any are given,
// continue after it, be [WellFormedKey], and have no comma, because that may join two headers.
//
// It ignores values without such a prefix. Without prefixes, it ignores a token that is too long to be a
// key, such as a user's JWT. But it returns "" for two Authorization headers, for two different keys, and
// for a malformed key: the API behind might read another key than this.
func KeyOf(h http.Header, prefixes ...string) string {
	if len(h["Authorization"]) > 1 {
		return ""
	}
	shown := apiKeyHeaders(h)
	for _, value := range h["Authorization"] {
		shown = append(shown, TokenIn(bearer(value)))
	}
	var key string
	for _, s := range shown {
		prefix, ok := prefixOf(s, prefixes)
		switch {
		case s == "" || !ok || prefix == "" && isLongToken(s):
			continue
		case len(s) == len(prefix) || !WellFormedKey(s) || strings.Contains(s, ","), key != "" && key != s:
			return ""
		}
		key = s
	}
	return key
}

// WellFormedKey reports whether a client may send s as its API key: it has 1 to 256 visible ASCII characters,
// and doesn't begin with "ip:" as the keys of addresses do. Sluice's other internal keys have a space.
func WellFormedKey(s string) bool {
	isInvisible := func(c rune) bool { return c <= ' ' || c > '~' }
	return s != "" && len(s) <= maxAPIKey && !strings.ContainsFunc(s, isInvisible) && !strings.HasPrefix(s, "ip:")
}

// isLongToken reports whether s is a bearer token that is too long to be a key. It has no character at
// which an API might cut a key out of it.
func isLongToken(s string) bool { return len(s) > maxAPIKey && !strings.ContainsFunc(s, notOfToken) }

var (
	tokenParameters = regexp.MustCompile(`^(?i:token)\s*=\s*(?:"([^"]+)"|([^\s",;]+))((?:\s*[,;]\s*[\w-]+\s*=\s*(?:"[^"]*"|[^\s",;]*))*)$`)
	secondToken     = regexp.MustCompile(`(?i)[,;]\s*token\s*=`)
)

// TokenIn returns the key in what follows the scheme of an Authorization header. That is credentials
// itself, unless they are parameters that begin with token="KEY" or token=KEY, as Rails writes them.
func TokenIn(credentials string) string {
	const name = "token"
	if len(credentials) <= len(name) || !strings.EqualFold(credentials[:len(name)], name) {
		return credentials
	}
	m := tokenParameters.FindStringSubmatch(credentials)
	if m == nil || secondToken.MatchString(m[3]) {
		return credentials
	}
	return m[1] + m[2]
}

// Credentials returns every word in the headers Authorization and X-Api-Key, whether it is a key or not,
// without the scheme, and the result of [TokenIn]. None of them may reach a log.
func Credentials(h http.Header) []string {
	var all []string
	for _, value := range h["Authorization"] {
		fields := strings.Fields(value)
		if len(fields) > 1 {
			fields = fields[1:]
		}
		all = append(all, fields...)
		if credentials := strings.Join(fields, " "); TokenIn(credentials) != credentials {
			all = append(all, TokenIn(credentials))
		}
	}
	for _, value := range apiKeyHeaders(h) {
		all = append(all, strings.Fields(value)...)
	}
	return all
}

// apiKeyHeaders returns the values of X-Api-Key without surrounding white space. It finds the header also
// with _ for -, as CGI servers read both alike.
func apiKeyHeaders(h http.Header) []string {
	var all []string
	for name, values := range h {
		if strings.EqualFold(strings.ReplaceAll(name, "_", "-"), "X-Api-Key") {
			for _, v := range values {
				all = append(all, strings.TrimSpace(v))
			}
		}
	}
	return all
}

// prefixOf returns the first of the prefixes that s begins with, and false if there is none. Without prefixes
// it returns "" and true.
func prefixOf(s string, prefixes []string) (string, bool) {
	for _, p := range prefixes {
		if strings.HasPrefix(s, p) {
			return p, true
		}
	}
	return "", len(prefixes) == 0
}

// notOfToken reports whether a bearer token must not contain c (RFC 6750, section 2.1).
func notOfToken(c rune) bool {
	letter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
	return !letter && !('0' <= c && c <= '9') && !strings.ContainsRune("-._~+/=", c)
}
