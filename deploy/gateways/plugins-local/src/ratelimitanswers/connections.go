package ratelimitanswers

import "net/http"

// forwardAuth uses Go's default transport, which keeps only two idle connections for each host, and has no setting for that. Under
// load it would open a connection for most calls. This runs when Traefik loads the plugin, before it serves requests.
func init() {
	if t, ok := http.DefaultTransport.(*http.Transport); ok && t.MaxIdleConnsPerHost == 0 {
		t.MaxIdleConnsPerHost = t.MaxIdleConns
	}
}
