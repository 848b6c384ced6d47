// Package httptext checks the text of HTTP headers, and finds headers as upstreams do.
package httptext

import (
	"slices"
	"strings"
)

// A HeaderSet has names of headers, in the form that PlainName returns.
type HeaderSet struct{ Names, Prefixes []string }

// Has reports whether name, a result of PlainName, is in the set.
func (s *HeaderSet) Has(name string) bool {
	return slices.Contains(s.Names, name) ||
		slices.ContainsFunc(s.Prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// Unprintable reports whether c is not of printable ASCII.
func Unprintable(c rune) bool { return c < ' ' || c > '~' }

// IsToken reports whether name can be that of a header.
func IsToken(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(c rune) bool {
		return c <= ' ' || c > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, c)
	})
}

// PlainName returns the name of a header in lower case, with a hyphen for each character that is neither a letter nor
// a digit. Servers of CGI and similar ones change names like this, so to them X_Real.IP is X-Real-IP.
func PlainName(name string) string { return strings.Map(plainRune, name) }

func plainRune(c rune) rune {
	switch {
	case 'A' <= c && c <= 'Z':
		return c + 'a' - 'A'
	case 'a' <= c && c <= 'z', '0' <= c && c <= '9':
		return c
	}
	return '-'
}
