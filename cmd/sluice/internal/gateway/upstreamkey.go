package gateway

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/textfile"
)

// assignment matches a line of a file of environment variables.
var assignment = regexp.MustCompile(`^[A-Z][A-Z_]*=[^=]`)

// parseUpstreamKey returns the key in data, the contents of a file. Beside comments and empty lines the file must have one
// line, with the key alone, in ASCII without blanks. The error quotes nothing of the file.
func parseUpstreamKey(data []byte) (string, error) {
	lines := slices.Collect(textfile.Lines(textfile.Decode(data)))
	if len(lines) != 1 {
		return "", errors.New("must have one line, with the key")
	}
	key := lines[0].Value
	if key == "" || strings.ContainsFunc(key, unprintable) || strings.Contains(key, " ") || assignment.MatchString(key) {
		return "", errors.New("must have the key alone, in ASCII: without blanks, and without Bearer or NAME= before it")
	}
	return key, nil
}

// swapKey removes the client's key from the headers and the query of out, and puts the upstream's key where it was. A request
// without a key gets none, and neither does TRACE, which servers answer with its headers. out is the request for the upstream.
// It loses Authorization and X-Api-Key in any case, and its trailer if the client has a key. x.rules.UpstreamKey must not be
// empty.
func (x *exchange) swapKey(out *http.Request) {
	key, h := x.caller.key, out.Header
	bearer := strings.Contains(h.Get("Authorization"), key)
	inHeader := !bearer || strings.Contains(h.Get("X-Api-Key"), key)
	for name := range h {
		if plain := plainName(name); plain == "authorization" || plain == "x-api-key" {
			delete(h, name)
		}
	}
	if x.caller.address {
		return
	}
	removeSecret(h, key)
	out.Trailer = nil
	params := slices.DeleteFunc(strings.Split(out.URL.RawQuery, "&"), func(p string) bool { return reveals(p, key) })
	out.URL.RawQuery = strings.Join(params, "&")
	if bearer && out.Method != http.MethodTrace {
		h.Set("Authorization", "Bearer "+x.rules.UpstreamKey)
	}
	if inHeader && out.Method != http.MethodTrace {
		h.Set("X-Api-Key", x.rules.UpstreamKey)
	}
}

// removeSecret removes from h each header with a value that has secret in it, also with the escapes of URLs. For the secret "" it
// removes nothing.
func removeSecret(h http.Header, secret string) {
	for name, values := range h {
		if slices.ContainsFunc(values, func(v string) bool { return reveals(v, secret) }) {
			delete(h, name)
		}
	}
}

// reveals reports whether s has secret in it, also with the escapes of URLs. The secret "" is nowhere. One with fewer than
// longSecret bytes counts only as a word of its own.
func reveals(s, secret string) bool {
	if secret == "" {
		return false
	}
	if start, _ := findSecret(s, secret, 0); start >= 0 {
		return true
	}
	plain, _ := url.PathUnescape(s)
	start, _ := findSecret(plain, secret, 0)
	return start >= 0
}
