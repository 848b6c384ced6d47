//go:build gateways

package gateways_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// pathSpellings are paths that some application serves as /api/name/ or as a path below it. The tests
// replace "name", "NAME" and "%name", which has its first letter encoded.
var pathSpellings = []string{
	"/api/name", "/api/name?a=b", "/api/name#a", "/api/name.json", "/api/name.json/", "/api/name%2Ejson",
	"/api/NAME/", "/API/name/", "/API/NAME",
	"//api//name/", "/api//name/", "/api/" + strings.Repeat("/", 6000) + "name/",
	"/%61pi/name/", "/%41pi/name/", "/api/%name/",
	"/api%2Fname/", "/api%2fname", "/api/name%2F1", "/%2Fapi/name/", "/api/%2Fname/",
	"/api;v=1/name/", "/api/name;v=1/", "/api/name;v=1", "/;v=1/api/name/", "/api/;v=1/name/",
	"/api%3Bv=1/name/", "/api;v=a%2Fb/name/", `/api;v=a\b/name/`, "/api/;v=a%2Fb/name/",
	"/api/" + strings.Repeat(";/", 3000) + "name/",
	`/api\name/`, `/api/name\1`, `/\api/name/`, `/api/\name/`, "/api%5Cname/", "/api/name%5c1",
	"/./api/name/", "/api/./name/", "/api/%2e/name/", "/api/.;/name/", "/api/.%2Fname/",
	"/x/../api/name/", "/x/%2e%2e/api/name/", "/x/.%2E/api/name/", "/x/..;/api/name/",
	"/x%2F..%2Fapi/name/", `/x\..\api/name/`, "/api/x/../name/", "/api/x/%2e%2e;/name/",
	"/api/partners/../name/", "/api/partners/..;/name/", "/api/partners/..%2Fname/",
	"/api/partners/..%5Cname/", "http://127.0.0.1/api/NAME/",
	// An application that doesn't resolve dot segments takes the rest for an ID.
	"/api/name/..%2Fitems", "/api/name/%2e%2e%2f%2e%2e%2fpage",
}

// dottedIDs are below /api/name/ if the gateway forwards them without resolving the dots.
var dottedIDs = []string{"/api/name/../items", "/api/name/%2e%2e/%2e%2e/page"}

// lookalikes are ordinary paths. They count as one request, and reach the API unchanged.
var lookalikes = []string{
	"/api/reportsfoo", "/api/reports-old/1", "/api/runsfoo", "/api/items/runs/1", "/api/items/reports/",
	"/api/items/AbC", "/api/items/a%2Fb", "/api/items/a%2Fb/c", "/api/items/a;b/c", "/api/items/a%5Cb",
	"/api/items/.hidden", "/api/items/a..b", "/api/items/...", "/api/items/caf%C3%A9", "/api/items/%FF",
	"/api/items?next=/../reports/%2F", "/api/items/1/2/3/4/5/6/7/8/9",
}

// nearPartners are paths that some application doesn't serve as /api/partners/.
var nearPartners = []string{"/api/PARTNERS/1", "/api/partners%2F1", "/api/partners.json", "/api/items/partners/1"}

// A treatment is what a gateway did with a request.
type treatment string

const (
	rejected     treatment = "rejected"
	uncounted    treatment = "uncounted"
	countedOnce  treatment = "counted once"
	expensive    treatment = "cost of 5"
	startedRun   treatment = "run"
	higherTier   treatment = "tier enterprise"
	failedClosed treatment = "failed closed"
)

// A request never gets milder rules by respelling its path.
func TestPathSpellings(t *testing.T) {
	t.Parallel()
	inBothVersions(t, slices.Concat(programs, simplePrograms(t)), func(t *testing.T, p *program) {
		node := startNode(t)
		s := before(node.Addr(), node.HTTPAddr(), startPathAPI(t))
		t.Run("existing site", func(t *testing.T) { limitsSpellingsInASite(t, p, s) })
		if p.sluice != "" {
			p.start(t, s).treatsSpellings(t, "items", countedOnce)
			return
		}
		t.Run("routes", func(t *testing.T) {
			guarded := startNode(t, withToken(t))
			appliesRoutesToSpellings(t, p, before(guarded.Addr(), guarded.HTTPAddr(), s.api))
		})
		t.Run("exemptions", func(t *testing.T) { exemptsOnlyExactSpellings(t, p, s) })
		if p.name == "nginx" {
			t.Run("fail closed", func(t *testing.T) { failsClosedForSpellings(t, p, s.api) })
		}
	})
}

func appliesRoutesToSpellings(t *testing.T, p *program, s setup) {
	s.edits = []edit{p.byRoute}
	g := p.start(t, s)
	g.treatsSpellings(t, "items", countedOnce)
	g.treatsSpellings(t, "reports", expensive)
	g.treatsSpellings(t, "runs", startedRun)
	g.treats(t, "/api/partners/1", higherTier)
	for _, path := range nearPartners {
		g.treats(t, path, countedOnce)
	}
	for _, path := range lookalikes {
		if got := g.treats(t, path, countedOnce); got != path {
			t.Errorf("%s: the API got %s", path, got)
		}
	}
	const respelledRun = "/api/Runs;v=1/AbC%2Fd"
	if got := g.treats(t, respelledRun, startedRun); got != respelledRun {
		t.Errorf("%s: the API got %s", respelledRun, got)
	}
}

// The site sends all other paths to the same application, without a limit.
func limitsSpellingsInASite(t *testing.T, p *program, s setup) {
	if p.isTraefik2() {
		t.Skip("the manual has no routers that reject other spellings in Traefik 2")
	}
	site := newSite(t)
	site.Sample, site.Simple = p.sluice == "", p.sluice != ""
	g := site.servedBy(t, *p).start(t, s)
	g.treatsSpellings(t, "items", countedOnce)
	for _, path := range []string{"/api", "/api.json", "/api;v=1"} {
		g.treats(t, path, countedOnce, rejected)
	}
	for _, path := range []string{"/apiary", "/api-docs/", "/docs/api/", "/page;v=1", "/page/a%2Fb"} {
		g.treats(t, path, uncounted)
	}
}

// exemption returns the edit that lets /api/health pass without a limit. Where the manual has no
// recipe, the rule is for the whole prefix, which is easier to abuse.
func exemption(t *testing.T, p *program) edit {
	t.Helper()
	if p.name == "nginx" {
		return inServer(recipe(t, "../../docs/gateways/nginx.md", "/api/health"))
	}
	above := func(text, lines string) edit { return edit{text, lines + text} }
	return above("- match: {prefix: /api/}\n", "- {match: {prefix: /api/health}, route: {cluster: app}, typed_per_filter_config: "+
		`{envoy.filters.http.ext_authz: {"@type": type.googleapis.com/envoy.config.route.v3.FilterConfig, disabled: true}}}`+
		"\n"+strings.Repeat(" ", 24))
}

func exemptsOnlyExactSpellings(t *testing.T, p *program, s setup) {
	s.edits = []edit{exemption(t, p)}
	g := p.start(t, s)
	g.treats(t, "/api/health", uncounted)
	for _, path := range []string{
		"/api/HEALTH", "/api%2Fhealth", "/api/items/health", "/api/items/..%2Fhealth", "/api/items?/api/health",
		"/api/health/../items", "/api/health/%2e%2e/items", "/api/health/..;/items", "/api/health%2F..%2Fitems",
		`/api/health\..\items`,
	} {
		g.treats(t, path, countedOnce, rejected)
	}
}

// The manual shows how nginx fails open, except for /api/payments/.
func failsClosedForSpellings(t *testing.T, p *program, api string) {
	const location = "location /api/ {"
	s := before(freeAddress(t), freeAddress(t), api)
	s.edits = []edit{{location, recipe(t, "../../docs/gateways/nginx.md", "payments") + location}}
	g := p.start(t, s)
	g.treats(t, "/api/paymentsfoo", uncounted)
	g.treatsSpellings(t, "payments", failedClosed)
}

// treatsSpellings checks that /api/name/ gets a treatment, and that each other spelling gets the
// same or doesn't reach the API.
func (g *gateway) treatsSpellings(t *testing.T, name string, want treatment) {
	t.Helper()
	encoded := fmt.Sprintf("%%%x%s", name[0], name[1:])
	names := strings.NewReplacer("%name", encoded, "name", name, "NAME", strings.ToUpper(name))
	g.treats(t, names.Replace("/api/name/"), want)
	for _, path := range pathSpellings {
		g.treats(t, names.Replace(path), want, rejected)
	}
	for _, path := range dottedIDs {
		path = names.Replace(path)
		if got, forwarded := g.treatmentOf(t, path); got != want && strings.HasPrefix(forwarded, "/api/"+name+"/") {
			t.Errorf("%s: %s, and the API got %s", path, got, forwarded)
		}
	}
}

// treats checks that a path gets one of the treatments. It returns the path that the API got.
func (g *gateway) treats(t *testing.T, path string, want ...treatment) string {
	t.Helper()
	got, forwarded := g.treatmentOf(t, path)
	if !slices.Contains(want, got) {
		t.Errorf("%.60s: %s, want %q", path, got, want)
	}
	return forwarded
}

// treatmentOf sends a request with a new key, whose limit is 2. Go's client would change the path.
func (g *gateway) treatmentOf(t *testing.T, path string) (_ treatment, forwarded string) {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(g.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Api-Key: %s\r\n\r\n", path, newKey())
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatalf("%.60s: %v", path, err)
	}
	defer resp.Body.Close()
	forwarded = resp.Header.Get("Api-Path")
	if forwarded == "" {
		return treatmentByGateway(resp.StatusCode), ""
	}
	return treatmentByHeaders(resp.Header), forwarded
}

// treatmentByGateway describes a request that didn't reach the API.
func treatmentByGateway(status int) treatment {
	switch status {
	case http.StatusBadRequest, http.StatusNotFound, http.StatusMovedPermanently, http.StatusTemporaryRedirect:
		return rejected
	case http.StatusUnprocessableEntity: // the cost is above the key's limit
		return expensive
	case http.StatusServiceUnavailable:
		return failedClosed
	}
	return treatment(fmt.Sprint("status ", status))
}

// treatmentByHeaders describes a request that reached the API.
func treatmentByHeaders(header http.Header) treatment {
	switch {
	case header.Get("Api-Lease") != "":
		return startedRun
	case header.Get("X-RateLimit-Limit") == "100":
		return higherTier
	case header.Get("X-RateLimit-Remaining") == "1":
		return countedOnce
	}
	return uncounted
}

// startPathAPI starts an API that serves every path, and responds with the path and the lease that
// it got. It returns the API's address.
func startPathAPI(t *testing.T) string {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Path", fmt.Sprintf("%.200s", r.RequestURI))
		w.Header().Set("Api-Lease", r.Header.Get("X-RateLimit-Lease"))
	}))
	t.Cleanup(api.Close)
	return api.Listener.Addr().String()
}
