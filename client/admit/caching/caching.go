// Package caching keeps one caller's response from reaching another caller through an HTTP cache.
// The gateway and package httplimit apply it to the final header of a response.
//
// Caches treat only Authorization as a credential, and even then store a response that says public
// or s-maxage. They know nothing of X-Api-Key, a query parameter or a proxy's header.
package caching

import (
	"iter"
	"net/http"
	"slices"
	"strings"
)

const (
	cacheControl = "Cache-Control"
	vary         = "Vary"
	accelExpires = "X-Accel-Expires"
)

// Private makes one response private. Keep it in a value that the request has anyway: it has room
// for the usual header values, so that Apply allocates nothing for them.
type Private struct {
	// Vary lists the request headers that may have the key, so that a client's own cache keeps the
	// responses for different keys apart. It is empty if the request has no key.
	Vary string

	room [2]string
}

// Apply forbids shared caches to store the response, and leaves the client's own caching as it is.
// Calling it again changes nothing.
//
// The headers of a 304 replace those that a cache has stored, so Apply adds none to it. It returns
// false if such a response has no Cache-Control, and therefore isn't marked as private.
func (p *Private) Apply(status int, h http.Header) (marked bool) {
	for name := range h {
		if value := forbidding(name); value != "" {
			h[name] = []string{value}
		}
	}
	complete := status != http.StatusNotModified
	if p.Vary != "" && (complete || len(h[vary]) > 0) {
		p.room[0] = withNames(h[vary], p.Vary)
		h[vary] = p.room[0:1:1]
	}
	if !complete && len(h[cacheControl]) == 0 {
		return false
	}
	p.room[1] = privateDirectives(h[cacheControl])
	h[cacheControl] = p.room[1:2:2]
	return true
}

// IsShared reports whether the API has chosen to let shared caches store a response with the header
// h. If that is a response for everyone, leave it so, and remove the caller's limit headers instead.
func IsShared(h http.Header) bool {
	for name, values := range h {
		if value := forbidding(name); value != "" && (name == accelExpires && !slices.Contains(values, value) || allowsStoring(values, false)) {
			return true
		}
	}
	return allowsStoring(h[cacheControl], len(h["Expires"]) > 0)
}

// allowsStoring reports whether the directives in values invite shared caches to store a response.
// otherwise is the result if they say nothing about that.
func allowsStoring(values []string, otherwise bool) bool {
	allows := otherwise
	for directive := range elements(values) {
		switch {
		case strings.EqualFold(directive, "private"), isNamed(directive, "no-store"):
			return false
		case isNamed(directive, "public"), isNamed(directive, "s-maxage"), isNamed(directive, "max-age"):
			allows = true
		}
	}
	return allows
}

// forbidding returns the value that forbids storing, if name is a header that some CDN or proxy
// obeys instead of Cache-Control. For other headers it returns "".
func forbidding(name string) string {
	switch {
	case name == accelExpires:
		return "0"
	case name == "Surrogate-Control", name == "Edge-Control", strings.HasSuffix(name, "-"+cacheControl):
		return "no-store"
	}
	return ""
}

// privateDirectives returns the Cache-Control in values, changed so that only the client may store
// the response.
func privateDirectives(values []string) string {
	if len(values) == 1 && values[0] == "no-store" {
		return values[0]
	}
	result := "private" // first, so that a malformed directive can't hide it
	for directive := range elements(values) {
		// With a list of headers, private would let shared caches store the rest of the response.
		if !isNamed(directive, "public") && !isNamed(directive, "s-maxage") && !isNamed(directive, "private") {
			result += ", " + directive
		}
	}
	return result
}

// withNames returns the Vary in values with the names in list. It is one line, because some caches
// read only one.
func withNames(values []string, list string) string {
	if len(values) == 0 {
		return list
	}
	result := strings.Join(values, ", ")
	for name := range elements([]string{list}) {
		if !hasName(values, name) {
			result += ", " + name
		}
	}
	return result
}

func hasName(values []string, name string) bool {
	for listed := range elements(values) {
		if listed == "*" || strings.EqualFold(listed, name) {
			return true
		}
	}
	return false
}

func isNamed(directive, name string) bool {
	actual, _, _ := strings.Cut(directive, "=")
	return strings.EqualFold(strings.TrimSpace(actual), name)
}

// elements yields the elements of a header's comma-separated lists. A quoted comma separates nothing.
func elements(values []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, rest := range values {
			for rest != "" {
				var element string
				if element, rest = cutElement(rest); element != "" && !yield(element) {
					return
				}
			}
		}
	}
}

func cutElement(list string) (element, rest string) {
	quoted := false
	for i := 0; i < len(list); i++ {
		switch c := list[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\' && quoted:
			i++
		case c == ',' && !quoted:
			return strings.TrimSpace(list[:i]), list[i+1:]
		}
	}
	return strings.TrimSpace(list), ""
}
