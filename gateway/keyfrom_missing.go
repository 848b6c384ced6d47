package gateway

import (
	"slices"

	"github.com/overten/sluice/client/admit/keysource"
)

// lacksKey reports whether every place in key_from is empty.
func (in *request) lacksKey() bool {
	sources := in.rules.KeyFrom
	if len(sources) == 0 {
		sources = keysource.List{keysource.Bearer(), {Kind: keysource.Header, Name: "X-Api-Key"}}
	}
	hasID := func(s keysource.Source) bool {
		return s.Kind == keysource.TrustedHeader && in.rules.trusts(in.http) && in.http.Header.Get(s.Name) != ""
	}
	return len(sources.Secrets(keysource.Request{Header: in.http.Header, RawQuery: in.http.URL.RawQuery})) == 0 &&
		!slices.ContainsFunc(sources, hasID)
}
