//go:build gateways

package gateways_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"text/template"
)

// testdata/site has the same site for each gateway, as a template. It has password-protected and
// forbidden paths, static files, rewrites, an error page and CORS. A template adds Sluice to /api/
// and /v1/ as the manual says, by copying parts of the gateway's files.
type site struct {
	Sample, Simple bool   // how Sluice is added; with neither, the site runs as it did before
	Spellings      bool   // whether Traefik's site has the routers that reject other spellings
	Root           string // the folder with the site's files
	FileServer     string // a URL that serves Root
	Exposed        string // the headers that its CORS settings expose
}

// API returns where the site sends the requests for its API.
func (s site) API() string {
	if s.Simple {
		return "127.0.0.1:8081"
	}
	return "127.0.0.1:9000"
}

const (
	siteOrigin   = "https://shop.example"
	sitePassword = "Basic YWRtaW46c2VjcmV0" // admin:secret
)

func newSite(t *testing.T) site {
	t.Helper()
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{
		"passwords":         {Data: []byte("admin:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n")},
		"static/hello.txt":  {Data: []byte("hello")},
		"static/error.html": {Data: []byte("the site's error page")},
	}); err != nil {
		t.Fatal(err)
	}
	files := httptest.NewServer(http.FileServer(http.Dir(root)))
	t.Cleanup(files.Close)
	// Unlike an IP address, a host name is left as it is when the gateway's files are written.
	return site{Root: root, Exposed: "X-Total", FileServer: strings.Replace(files.URL, "127.0.0.1", "localhost", 1)}
}

// partOf returns a function that cuts a part out of one of the texts.
func partOf(texts map[string]string) func(file, from, until string) (string, error) {
	return func(file, from, until string) (string, error) {
		_, part, found := strings.Cut(texts[file], from)
		if found && until != "" {
			part, _, found = strings.Cut(part, until)
		}
		if !found {
			return "", fmt.Errorf("%s has no part from %q to %q", file, from, until)
		}
		return from + part, nil
	}
}

// recipe returns the first code block of a page that contains the text.
func recipe(t *testing.T, page, text string) string {
	t.Helper()
	content := (&program{files: []string{page}}).read(t)[page]
	for _, block := range regexp.MustCompile("(?s)```\\w*\n(.+?)```\n").FindAllStringSubmatch(content, -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("%s has no code block with %q", page, text)
	return ""
}

// servedBy returns the program with the site's configuration in place of its own.
func (s site) servedBy(t *testing.T, p program) *program {
	t.Helper()
	const traefikPage = "../../docs/gateways/traefik.md"
	manual := partOf((&program{files: []string{traefikPage}}).read(t))
	funcs := template.FuncMap{
		"traefikPage": func(from, until string) (string, error) { return manual(traefikPage, from, until) },
		"copy":        partOf(p.read(t)),
		"recipe":      func(page, text string) string { return recipe(t, page, text) },
	}
	s.Spellings = s.Simple && !p.isTraefik2()
	templates := template.Must(template.New("").Funcs(funcs).ParseGlob("testdata/site/*"))
	p.texts = p.read(t)
	for name := range p.texts {
		if file := templates.Lookup(name); file != nil {
			var text strings.Builder
			if err := file.Execute(&text, s); err != nil {
				t.Fatal(err)
			}
			p.texts[name] = text.String()
		}
	}
	return &p
}

// Sluice changes nothing on the routes that it doesn't limit, admits nothing that the site rejects,
// and counts each request once. The same site without Sluice gives the expected responses.
func TestExistingSite(t *testing.T) {
	t.Parallel()
	inBothVersions(t, slices.Concat(programs, simplePrograms(t)), func(t *testing.T, p *program) {
		s, api, node, frozen := newSite(t), startAPI(t), startNode(t), listen(t)
		defer frozen.Close()
		if p.sluice != "" {
			s.Exposed += ", X-RateLimit-Remaining, Retry-After" // sluice gateway can't add to the list of a proxy in front of it
		}
		up := before(node.Addr(), node.HTTPAddr(), api.at)
		original := s.servedBy(t, *p).start(t, up)

		s.Sample, s.Simple = p.sluice == "", p.sluice != ""
		for state, nodes := range map[string]setup{
			"up":   up,
			"hung": before(frozen.Addr().String(), frozen.Addr().String(), api.at),
			"down": before(freeAddress(t), freeAddress(t), api.at),
		} {
			t.Run("nodes "+state, func(t *testing.T) {
				g := s.servedBy(t, *p).start(t, nodes)
				leavesOtherRoutesAlone(t, g, original)
				if state == "up" {
					rejectsWhatTheSiteRejects(t, g, original)
					keepsRewritesAndCORS(t, g)
					countsOnce(t, g)
					return
				}
				g.send(t, "GET", "/api/admin/", "", "", "X-Api-Key", newKey()).wants(t, 401)
				g.send(t, "GET", "/v1/items", newKey(), "", "Origin", siteOrigin).
					wants(t, 503, "Access-Control-Allow-Origin", siteOrigin)

				nodes.edits, nodes.sluiceEdits = []edit{p.failOpen}, []edit{sluiceFailsOpen}
				g = s.servedBy(t, *p).start(t, nodes)
				leavesOtherRoutesAlone(t, g, original)
				rejectsWhatTheSiteRejects(t, g, original)
				keepsRewritesAndCORS(t, g)
			})
		}
	})
}

func leavesOtherRoutesAlone(t *testing.T, g, original *gateway) {
	// The samples change or remove these headers on limited routes.
	headers := []string{
		"Origin", siteOrigin, "X-Request-Id", "not a valid ID", "X_Theme", "dark",
		"X-Forwarded-For", "203.0.113.7", "X-RateLimit-Lease", "the client's",
	}
	for _, c := range []struct {
		path    string
		status  int // 0 if the gateways differ
		headers []string
	}{
		{"/page", 200, nil},
		{"/page", 200, []string{"Cookie", strings.Repeat("c", 7000), "X-Long", strings.Repeat("l", 7000)}},
		{"/page?status=500", 500, nil},
		{"/docs/api/", 200, nil},
		{"/old", 200, nil},
		{"/static/hello.txt", 200, nil},
		{"/static/missing", 404, nil},
		{"/broken/", 0, nil},
		{"/internal/", 403, nil},
		{"/admin/", 401, nil},
		{"/admin/", 200, []string{"Authorization", sitePassword}},
	} {
		sent := slices.Concat(headers, c.headers)
		want, got := original.send(t, "GET", c.path, "", "", sent...), g.send(t, "GET", c.path, "", "", sent...)
		if c.status != 0 {
			want.wants(t, c.status)
		}
		if g.describe(got) != original.describe(want) {
			t.Errorf("%s:\nwith Sluice: %.1000s\nwithout:     %.1000s", c.path, g.describe(got), original.describe(want))
		}
	}
}

// describe returns a response as text, without the times and the gateway's port.
func (g *gateway) describe(a answer) string {
	a.header.Del("Date")
	a.header.Del("X-Envoy-Upstream-Service-Time")
	port := strings.TrimPrefix(g.url, "http://127.0.0.1:")
	return strings.NewReplacer(":"+port, ":PORT", `["`+port+`"]`, "PORT").Replace(fmt.Sprint(a.status, a.header, a.body))
}

func rejectsWhatTheSiteRejects(t *testing.T, g, original *gateway) {
	for path, status := range map[string]int{"/api/admin/": 401, "/api/internal/": 403} {
		for method, headers := range map[string][]string{
			"GET":     {"X-Api-Key", newKey()},
			"OPTIONS": {"Access-Control-Request-Method", "GET"},
		} {
			original.send(t, method, path, "", "", headers...).wants(t, status)
			g.send(t, method, path, "", "", headers...).wants(t, status)
		}
	}
}

func keepsRewritesAndCORS(t *testing.T, g *gateway) {
	a := g.send(t, "POST", "/v1/items", newKey(), "some body", "Origin", siteOrigin)
	a.wants(t, 200, "Access-Control-Allow-Origin", siteOrigin)
	a.exposes(t, "X-Total")
	if r := a.received(t); r.Method != "POST" || r.URL != "/api/items" || r.Body != "some body" {
		t.Errorf("the API got %+v", r)
	}
}

func countsOnce(t *testing.T, g *gateway) {
	g.countPassed(t, "/%61pi/items", newKey())
	for _, path := range []string{"/api/items", "/v1/items"} {
		key := newKey()
		g.send(t, "GET", "/page", key, "").wants(t, 200)
		g.send(t, "GET", "/api/admin/", key, "").wants(t, 401)
		for _, want := range []struct {
			status          int
			remaining, wait string
		}{{200, "1", ""}, {200, "0", ""}, {429, "0", "60"}} {
			a := g.send(t, "GET", path, key, "", "Origin", siteOrigin)
			a.wants(t, want.status, "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", want.remaining, "Retry-After", want.wait,
				"Access-Control-Allow-Origin", siteOrigin)
			a.exposes(t, "X-Total", "X-RateLimit-Remaining", "Retry-After")
		}
	}
	g.send(t, "GET", "/api/admin/", "", "", "Authorization", sitePassword, "X-Api-Key", newKey()).wants(t, 200, "X-RateLimit-Remaining", "1")
}
