package route

import (
	"strings"

	"github.com/overten/sluice/gateway/internal/override"
	"github.com/overten/sluice/gateway/route/pathmatch"
)

// KeysIn returns the different values that an upstream may take for the API key in a path, which has
// its escapes. They come from every route that a request matches or resembles.
func (t *Table) KeysIn(method, path string) (keys []string) {
	if !t.hasKeys {
		return nil
	}
	var room [2]string
	paths, ok := pathmatch.Readings(room[:0], path)
	if !ok { // the request is rejected, but its key must still stay out of the logs
		paths = append(room[:0], path)
	}
	for _, reading := range paths {
		keys = t.patterns.Keys(keys, method, reading)
	}
	return keys
}

// KeyBounds returns where a path has its API key. It returns false unless every reading of the request
// has the key there, with its own method and with each of overrides.
func (t *Table) KeyBounds(method, path string, overrides override.Methods) (start, end int, ok bool) {
	start, end, ok = t.patterns.KeyBounds(method, path)
	paths, wellFormed := pathmatch.Readings(nil, path)
	for _, method := range append(t.tellApart(overrides), method) {
		for _, reading := range paths {
			from, to, found := t.patterns.KeyBounds(method, reading)
			ok = ok && found && from == start && to == end && strings.HasPrefix(reading, path[:end])
		}
	}
	return start, end, ok && wellFormed
}
