// Package routes is an HTTP mux that lists its routes, so that a test can call all of them without
// credentials.
package routes

import "net/http"

// A Mux is an [http.ServeMux] that remembers its patterns. The zero value is ready to use.
type Mux struct {
	http.ServeMux
	Patterns []string
}

// Handle is [http.ServeMux.Handle].
func (m *Mux) Handle(pattern string, handler http.Handler) {
	m.ServeMux.Handle(pattern, handler)
	m.Patterns = append(m.Patterns, pattern)
}

// HandleFunc is [http.ServeMux.HandleFunc].
func (m *Mux) HandleFunc(pattern string, handler http.HandlerFunc) { m.Handle(pattern, handler) }
