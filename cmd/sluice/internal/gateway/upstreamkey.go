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
		return "", errors.New("must contain exactly one line, with the key")
	}
	key := lines[0].Value
	if key == "" || strings.ContainsFunc(key, unprintable) || strings.Contains(key, " ") || assignment.MatchString(key) {
		return "", errors.New("must contain only the key, in ASCII, without spaces and without a Bearer or NAME= prefix")
	}
	return key, nil
}

// upstreamSecret returns the upstream's key if clients must not see it, and otherwise "". The
// usual placeholders for a server that needs no key protect nothing, and occur in ordinary errors.
func (c *Config) upstreamSecret() string {
	if strings.EqualFold(c.UpstreamKey, "none") || c.UpstreamKey == "EMPTY" {
		return ""
	}
	return c.UpstreamKey
}

// reservedHeaders cannot carry the upstream's key, because HTTP or the gateway needs them.
var reservedHeaders = headerSet{
	names: []string{
		"host", "connection", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade", "http2-settings",
		"expect", "accept", "range", "forwarded", "via", "x-request-id",
	},
	prefixes: []string{"content-", "accept-", "if-", "proxy-", "sec-websocket-", "x-forwarded-", "x-ratelimit-"},
}

// keyHeaderProblems returns the problem of c.UpstreamKeyHeader, or nil. It does not quote the value,
// which may be the key by mistake.
func (c *Config) keyHeaderProblems() []problem {
	const examples = "such as Authorization, X-Api-Key or api-key"
	var text string
	switch name := c.UpstreamKeyHeader; {
	case name == "":
		return nil
	case !isToken(name) || reveals(name, c.UpstreamKey) && len(c.UpstreamKey) >= longSecret:
		text = "must be a header name only, " + examples
	case strings.EqualFold(name, "Bearer"):
		text = "must be a header name: use Authorization to send the key as a Bearer token"
	case reservedHeaders.has(plainName(name)):
		text = "this header is reserved by HTTP or by the gateway: use the header in which the upstream expects its key, " + examples
	case c.UpstreamKey == "":
		text = "has no effect without upstream_key_file: add upstream_key_file, or remove this field"
	default:
		return nil
	}
	return []problem{{Field: "upstream_key_header", Text: text}}
}

// swapKey removes the client's credentials and its choice of account from out, the request for the
// upstream, and adds the upstream's key. A request without a key gets none, and neither does TRACE,
// which servers answer with its headers. If the client has a key, out loses its trailer.
// x.rules.UpstreamKey must not be empty.
func (x *exchange) swapKey(out *http.Request) {
	key, h := x.caller.key, out.Header
	names := x.keyHeaders(h)
	x.removeAccountChoices(h)
	x.removeAccountChoices(out.Trailer)
	if x.caller.address {
		return
	}
	removeSecret(h, key)
	out.Trailer = nil
	params := slices.DeleteFunc(strings.Split(out.URL.RawQuery, "&"), func(p string) bool { return reveals(p, key) })
	out.URL.RawQuery = strings.Join(params, "&")
	if out.Method == http.MethodTrace {
		return
	}
	for _, name := range names {
		if strings.EqualFold(name, "Authorization") {
			h.Set(name, "Bearer "+x.rules.UpstreamKey)
		} else {
			h.Set(name, x.rules.UpstreamKey)
		}
	}
}

// keyHeaders returns the headers in which the upstream gets its key: upstream_key_header, or else
// those of h that have the client's key.
func (x *exchange) keyHeaders(h http.Header) []string {
	switch key := x.caller.key; {
	case x.rules.UpstreamKeyHeader != "":
		return []string{x.rules.UpstreamKeyHeader}
	case !strings.Contains(h.Get("Authorization"), key):
		return []string{"X-Api-Key"}
	case strings.Contains(h.Get("X-Api-Key"), key):
		return []string{"Authorization", "X-Api-Key"}
	}
	return []string{"Authorization"}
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
