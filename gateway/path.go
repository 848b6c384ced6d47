package gateway

import (
	"net/url"
	"strings"
)

// keepEscapes escapes the characters of u's path that the client should have escaped, such as "|".
// With one of those, package url would encode the whole path again, and turn %2F into a slash.
func keepEscapes(u *url.URL) {
	if u.RawPath == "" || u.EscapedPath() == u.RawPath {
		return
	}
	parts := strings.Split(u.RawPath, "%")
	for i, part := range parts {
		parts[i] = (&url.URL{Path: part}).EscapedPath()
	}
	u.RawPath = strings.Join(parts, "%")
}
