package ratelimitanswers

import (
	"bytes"
	"crypto/rand"
	"encoding/base32"
	"hash/maphash"
	"net/http"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

var (
	notInKey       = regexp.MustCompile(`[,\p{Z}\p{Cc}]`) // commas, white space and control characters
	validRequestID = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)
)

// A request has what a node's decision depends on.
type request struct {
	header  http.Header
	key     string // "" if there is no valid one
	keyHash uint64
	route   string // the address of forwardAuth, which says whether it is a run, and the tier, cost and token
}

// readRequest reads a client's request, or forwardAuth's call for it. target is forwardAuth's address, without the scheme.
func readRequest(r *http.Request, target string) *request {
	h := r.Header
	key := parseKey(strings.Join(h["Authorization"], ","), strings.Join(h["X-Api-Key"], ","))
	route := target + "\n" + h.Get("X-Sluice-Tier") + "\n" + h.Get("X-Sluice-Cost") + "\n" + h.Get("X-Sluice-Token")
	return &request{header: h, key: key, keyHash: maphash.String(seed, key), route: route}
}

// isPreflight reports whether forwardAuth's call is for a CORS preflight, which has no key and passes uncounted.
func isPreflight(h http.Header) bool {
	return h.Get("X-Forwarded-Method") == http.MethodOptions && h.Get("Access-Control-Request-Method") != "" &&
		len(h["Authorization"])+len(h["X-Api-Key"]) == 0
}

// maxHeaderBytes is below the 16 KiB that a node accepts.
const maxHeaderBytes = 15 << 10

// isTooLarge reports whether a node might close the connection on reading the headers, which would look like an outage.
func isTooLarge(h http.Header) bool {
	text := new(bytes.Buffer)
	_ = h.Write(text) // a buffer never fails
	return text.Len() > maxHeaderBytes
}

// parseKey returns the API key that a node finds in the two headers, or "" if there is no valid one. A plugin cannot import
// package contract, so a test compares the two.
func parseKey(authorization, apiKey string) string {
	key := bearerToken(authorization)
	if key == "" {
		key = apiKey
	} else if apiKey != "" && apiKey != key {
		return ""
	}
	if len(key) > 256 || !utf8.ValidString(key) || notInKey.MatchString(key) {
		return ""
	}
	return key
}

func bearerToken(authorization string) string {
	const n = len("Bearer")
	text := strings.TrimSpace(authorization)
	if len(text) <= n || !strings.EqualFold(text[:n], "Bearer") {
		return ""
	}
	if separator, _ := utf8.DecodeRuneInString(text[n:]); !unicode.IsSpace(separator) {
		return ""
	}
	return strings.TrimSpace(text[n:])
}

// id returns the request id that a node would respond with: the client's, unless it is invalid or reveals the key.
func (req *request) id() string {
	id := req.header.Get("X-Request-Id")
	if id != "" && len(id) <= 128 && validRequestID.MatchString(id) {
		revealsKey := id == req.key || len(req.key) >= 16 && strings.Contains(id, req.key)
		if !revealsKey {
			return id
		}
	}
	random := make([]byte, 20)
	_, _ = rand.Read(random) // never fails
	return base32.StdEncoding.EncodeToString(random)[:26]
}
