package httptext

import (
	"iter"
	"net/http"
	"strings"
)

// SameName reports whether an upstream may take two names of headers or query parameters for the same.
// It compares their [PlainName].
func SameName(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range len(a) {
		if plainRune(rune(a[i])) != plainRune(rune(b[i])) {
			return false
		}
	}
	return true
}

// HeaderValues yields the values of a header in all spellings of its name, without surrounding space.
func HeaderValues(h http.Header, name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for spelling, values := range h {
			if !SameName(spelling, name) {
				continue
			}
			for _, value := range values {
				if !yield(strings.TrimSpace(value)) {
					return
				}
			}
		}
	}
}

// CopyHeader copies a header in all spellings of its name.
func CopyHeader(to, from http.Header, name string) {
	for spelling, values := range from {
		if SameName(spelling, name) {
			to[spelling] = values
		}
	}
}

// DeleteHeader removes a header in all spellings of its name.
func DeleteHeader(h http.Header, name string) {
	for spelling := range h {
		if SameName(spelling, name) {
			delete(h, spelling)
		}
	}
}
