// Package override finds the methods that a request names in place of its own.
//
// Browsers can't send a form with PUT or DELETE, so frameworks such as Rails, Laravel and Express take
// the method from a header, or from the field _method of the query or the form. Their parsers differ
// in what they accept. This package finds a method wherever one of them would, and if a request is
// too irregular to tell, it reports that the method could be any.
package override

import (
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/web/httptext"
)

// maxNames limits the methods that are kept apart. No real client names more than one.
const maxNames = 8

// Methods is a set of methods. The zero value is empty.
type Methods struct {
	Names []string // in uppercase
	Any   bool     // the set has every method
}

// IsEmpty reports whether m has no method.
func (m Methods) IsEmpty() bool { return !m.Any && len(m.Names) == 0 }

// Equal reports whether both sets list the same methods in the same order.
func (m Methods) Equal(other Methods) bool {
	return m.Any == other.Any && slices.Equal(m.Names, other.Names)
}

// Union returns the methods that are in either set.
func (m Methods) Union(other Methods) Methods {
	m.Any, m.Names = m.Any || other.Any, slices.Clip(m.Names)
	for _, name := range other.Names {
		m.add(name)
	}
	return m
}

// add adds text if it can be a method.
func (m *Methods) add(text string) {
	name := strings.ToUpper(strings.TrimSpace(text))
	switch {
	case !httptext.IsToken(name) || slices.Contains(m.Names, name):
	case len(m.Names) == maxNames:
		m.Any = true
	default:
		m.Names = append(m.Names, name)
	}
}

// InHead returns the methods that r names in its headers and its query.
func InHead(r *http.Request) (m Methods) {
	for name, values := range r.Header {
		if !isOverrideHeader(name) {
			continue
		}
		for method := range strings.SplitSeq(strings.Join(values, ","), ",") {
			m.add(method)
		}
	}
	if mayHaveField(r.URL.RawQuery) {
		var query urlencoded
		query.scan([]byte(r.URL.RawQuery), &m)
		query.end(&m)
	}
	return m
}

func isOverrideHeader(name string) bool {
	return httptext.SameName(name, "X-HTTP-Method-Override") || httptext.SameName(name, "X-HTTP-Method") ||
		httptext.SameName(name, "X-Method-Override")
}

// mayHaveField reports whether the name of some parameter begins with punctuation or an escape. That
// spares most queries the scan.
func mayHaveField(query string) bool {
	for query != "" {
		if !isAlphanumeric(query[0]) {
			return true
		}
		end := strings.IndexAny(query, separators)
		if end < 0 {
			break
		}
		query = query[end+1:]
	}
	return false
}
