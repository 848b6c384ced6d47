package httpauth

import (
	"bytes"
	"strings"
	"time"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/internal/decide"
)

// A rawRequest has what a rejection needs to know about a request for /v1/auth.
type rawRequest struct {
	head   bool
	key    string // without its scope
	id     string
	token  string
	wait   time.Duration
	scoped bool
	lease  bool
}

// isOneAuthHeader reports whether data is the complete header of a request for /v1/auth, with nothing
// after it.
func isOneAuthHeader(data []byte) bool {
	if !isForAuth(data) {
		return false
	}
	for {
		switch end := bytes.IndexByte(data, '\n'); {
		case end <= 0: // an incomplete line, or an empty one without "\r"
			return false
		case end == 1 && data[0] == '\r':
			return len(data) == 2
		default:
			data = data[end+1:]
		}
	}
}

func isForAuth(data []byte) bool {
	return bytes.HasPrefix(data, []byte("GET "+authPath)) || bytes.HasPrefix(data, []byte("HEAD "+authPath)) ||
		bytes.HasPrefix(data, []byte("GET "+idempotentAuthPath)) || bytes.HasPrefix(data, []byte("HEAD "+idempotentAuthPath))
}

// scanRequest reads a header that isOneAuthHeader has accepted. It returns false for anything but an
// ordinary keep-alive request with one valid key and no body, so that net/http handles all the rest.
func scanRequest(header string) (r rawRequest, ok bool) {
	line, fields, _ := strings.Cut(header, "\n")
	method, rest, _ := strings.Cut(line, " ")
	target, version, _ := strings.Cut(rest, " ")
	path, query, _ := strings.Cut(target, "?")
	r.head = method == "HEAD"
	ok = isAuthPath(path) && version == "HTTP/1.1\r" && r.scanQuery(query) && r.scanFields(fields)
	return r, ok
}

func (r *rawRequest) scanQuery(query string) bool {
	if strings.ContainsAny(query, "%+;") {
		return false
	}
	r.wait, _ = parseWait(parameter(query, "wait"))
	r.scoped = parameter(query, "scoped") == "1"
	r.lease = parameter(query, "lease") == "1"
	return true
}

// parameter returns the first value for name in a query that has no escapes.
func parameter(query, name string) string {
	for pair := range strings.SplitSeq(query, "&") {
		if found, value, _ := strings.Cut(pair, "="); found == name {
			return value
		}
	}
	return ""
}

func (r *rawRequest) scanFields(fields string) bool {
	var authorization, apiKey, scope string
	var hasToken bool
	for line := range strings.Lines(strings.TrimSuffix(fields, "\r\n")) {
		name, value, ok := strings.Cut(line, ":")
		value = strings.Trim(value, " \t\r\n")
		switch {
		case !ok || strings.ContainsAny(name, " \t") || isNamed(name, "Transfer-Encoding"):
			return false
		case isNamed(name, "Content-Length"):
			ok = value == "0"
		case isNamed(name, "Connection"):
			ok = strings.EqualFold(value, "keep-alive")
		case isNamed(name, "Authorization"):
			ok = setOnce(&authorization, value)
		case isNamed(name, "X-Api-Key"):
			ok = setOnce(&apiKey, value)
		case strings.EqualFold(name, ScopeHeader):
			ok = setOnce(&scope, value)
		case strings.EqualFold(name, contract.HeaderRequestID):
			ok = setOnce(&r.id, value)
		case strings.EqualFold(name, TokenHeader): // a gateway without a token may send it empty
			ok, hasToken, r.token = !hasToken, true, value
		}
		if !ok {
			return false
		}
	}
	whole := contract.APIKey(authorization, apiKey)
	if r.key = whole; r.scoped {
		r.key, _ = decide.CutScope(whole, scope)
	}
	r.id = usableID(r.id, whole, r.key)
	return r.key != ""
}

// setOnce returns false if the field is repeated or empty.
func setOnce(field *string, value string) bool {
	first := *field == ""
	*field = value
	return first && value != ""
}
