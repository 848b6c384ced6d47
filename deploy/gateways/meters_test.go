//go:build gateways

package gateways_test

import "testing"

// A route's cost names a meter, and clients get the header of it that the files show.
func TestNginxMetersByRoute(t *testing.T) {
	t.Parallel()
	node := startNode(t, withToken(t))
	s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
	meter := edit{"$sluice_cost 5", `$sluice_cost "0;search=1"`, "# auth_request_set", "auth_request_set", "# add_header", "add_header"}
	s.edits = []edit{nginx.byRoute, meter}
	g, key := nginx.start(t, s), newKey()
	g.send(t, "GET", "/api/reports/1", key, "").wants(t, 200, "X-RateLimit-Remaining", "2", "X-RateLimit-Remaining-Search", "0")
	g.send(t, "GET", "/api/reports/1", key, "").wants(t, 429, "X-RateLimit-Remaining", "0", "X-RateLimit-Remaining-Search", "0")
	g.send(t, "GET", "/api/items", key, "").wants(t, 200, "X-RateLimit-Remaining", "1")
}
