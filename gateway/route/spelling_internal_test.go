package route

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/internal/override"
	"github.com/overten/sluice/gateway/internal/template"
)

func TestRulesOfRespelledPaths(t *testing.T) {
	pro := []string{"pro"}
	table, problems := NewTable([]Rule{
		{Pattern: "/admin/", Tiers: pro}, {Pattern: "GET /admin/status"},
		{Pattern: "GET /reports", Cost: 5}, {Pattern: "/reports/", Cost: 2}, {Pattern: "GET /reports.pdf", Cost: 3},
		{Pattern: "GET /health", Public: true, Unlimited: true}, {Pattern: "/docs/", Public: true},
		{Pattern: "/a", Cost: 2}, {Pattern: "/A", Cost: 7}, {Pattern: "/b", Cost: 7}, {Pattern: "/b/{$}", Cost: 2},
		{Pattern: "/files/{id}", Public: true}, {Pattern: "/files/secret", Tiers: pro},
		{Pattern: "/café/v1.0", Cost: 4, Public: true},
		{Pattern: "/search", MetersOnly: true, Meters: map[string]uint32{"search": 1}},
		{Pattern: "GET /usage", Respond: template.UsageDocument, Tiers: pro},
	})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	for want, paths := range map[*Rule][]string{
		{}:                              {"/Admin/status", "/administrator", "/reportsx", "/admin.json/users", "/.json"},
		{Tiers: pro}:                    {"/admin", "/Admin/users", "/ADMIN", "//host/admin/users", "/admin.json", "/admin/Status", "/admin/status/"},
		{Cost: 5}:                       {"/reports", "/REPORTS", "/reports/", "//reports//", "/%72eports", "/report%C5%BF", "/reports%20", "/reports.a.b"},
		{Cost: 3}:                       {"/reports.pdf", "/Reports.PDF"},
		{Cost: 2}:                       {"/a", "/a/", "/b/", "/reports/7"},
		{Cost: 7}:                       {"/A", "/b", "/B"},
		{Public: true, Unlimited: true}: {"/health"},
		{}:                              {"/Health", "/health/", "//health", "/%68ealth", "/health.json", "/Docs/x", "/docs", "/Files/x"},
		{Public: true}:                  {"/docs/", "/docs//X.html", "/files/AbC", "/files/%41.json"},
		{Tiers: pro}:                    {"/files/Secret", "/files/secret.json", "/files/s%65cret", "/Usage", "/usage.csv"},
		{Cost: 4, Public: true}:         {"/caf%C3%A9/v1.0", "/caf%c3%a9/v1.0"},
		{Cost: 4}:                       {"/CAF%C3%89/v1.0", "/caf%C3%A9/v1.0.json"},
		{Respond: template.UsageDocument, Tiers: pro}: {"/usage", "/usage/"},

		{Meters: map[string]uint32{"search": 1}}: {"/Search"},
	} {
		for _, path := range paths {
			route, plain := match(t, table, "GET "+path)
			got := *route
			got.Pattern = ""
			if !plain || !reflect.DeepEqual(&got, want) {
				t.Errorf("%s: %+v, %v; want %+v", path, got, plain, *want)
			}
		}
	}
}

func TestRootOfAnUnlimitedSubtreeKeepsItsTiers(t *testing.T) {
	table, _ := NewTable([]Rule{{Pattern: "/admin/"}, {Pattern: "GET /admin/", Unlimited: true, Tiers: []string{"pro"}}})
	if route, plain := match(t, table, "GET /admin"); !plain || route.Unlimited || len(route.Tiers) != 1 {
		t.Errorf("%+v, %v", route, plain)
	}
}

func TestContradictoryRoutesRejectOnlyRespelledPaths(t *testing.T) {
	reported := Measure{Header: "X-Cost"}
	for name, routes := range map[string][2]Rule{
		"tiers":         {{Tiers: []string{"free"}}, {Tiers: []string{"pro"}}},
		"usage":         {{API: modelapi.OpenAI, Usage: "tokens"}, {API: modelapi.OpenAI, Usage: "credits"}},
		"cost headers":  {{CostFrom: reported}, {CostFrom: Measure{Header: "X-Price"}}},
		"a fixed cost":  {{CostFrom: reported}, {Cost: 5}},
		"items":         {{CostFrom: reported}, {CostFrom: Measure{Counts: []Count{{Name: "q", Times: 1}}}}},
		"a fixed meter": {{Meters: map[string]uint32{"m": 1}, MetersFrom: map[string]Measure{"m": reported}}, {Meters: map[string]uint32{"m": 2}}},
		"a fixed use":   {{Meters: map[string]uint32{"tokens": 9}}, {API: modelapi.OpenAI, Usage: "tokens"}},
	} {
		routes[0].Pattern, routes[1].Pattern = "/", "/a"
		table, _ := NewTable(routes[:])
		for path, want := range map[string]bool{"/a": true, "/b/": true, "/A": false, "/a/": false} {
			if _, plain := match(t, table, "POST "+path); plain != want {
				t.Errorf("%s: %s is accepted: %v, want %v", name, path, plain, want)
			}
		}
	}
}

// An api is a generated table of routes, with an http.ServeMux as the oracle for paths as they are written.
type api struct {
	table  *Table
	mux    *http.ServeMux
	routes map[string]*Rule // by pattern
}

// drawAPI generates routes whose patterns are made of words, and have one of these endings.
func drawAPI(t *rapid.T, words, endings []string) *api {
	a := &api{mux: http.NewServeMux(), routes: map[string]*Rule{}}
	var routes []Rule
	for range rapid.IntRange(0, 10).Draw(t, "routes") {
		route := drawRules(t)
		route.Pattern = rapid.SampledFrom([]string{"", "", "GET ", "HEAD ", "POST "}).Draw(t, "method")
		for i, word := range rapid.SliceOfN(rapid.SampledFrom(append(words, "*")), 0, 3).Draw(t, "pattern") {
			route.Pattern += "/" + strings.Replace(word, "*", fmt.Sprintf("{id%d}", i), 1)
		}
		route.Pattern += rapid.SampledFrom(endings).Draw(t, "ending")
		if registers(a.mux, route.Pattern) {
			routes, a.routes[route.Pattern] = append(routes, route), &route
		}
	}
	var problems []Problem
	if a.table, problems = NewTable(routes); len(problems) > 0 {
		t.Fatal(problems)
	}
	return a
}

func drawRules(t *rapid.T) Rule {
	units := rapid.Uint32Range(1, 9)
	r := Rule{Public: rapid.Bool().Draw(t, "public")}
	if !r.Public {
		r.Tiers = rapid.SampledFrom([][]string{nil, nil, {"pro"}, {"pro", "free"}, {"free"}}).Draw(t, "tiers")
	}
	if r.Unlimited = rapid.IntRange(0, 3).Draw(t, "unlimited") == 0; r.Unlimited {
		return r
	}
	r.Run = !r.Public && rapid.Bool().Draw(t, "run")
	r.Meters = rapid.MapOfN(rapid.SampledFrom([]string{"search", "export"}), units, 0, 2).Draw(t, "meters")
	if r.MetersOnly = len(r.Meters) > 0 && rapid.Bool().Draw(t, "meters only"); !r.MetersOnly {
		r.Cost = units.Draw(t, "cost")
	}
	measure := rapid.SampledFrom([]Measure{{}, {}, {}, {Header: "X-Cost"}, {Counts: []Count{{Name: "a", Times: 1}}}, {Counts: []Count{{Name: "b", Times: 1}}}})
	if r.CostFrom = measure.Draw(t, "cost from"); r.Meters["search"] > 0 {
		r.MetersFrom = map[string]Measure{"search": measure.Draw(t, "meter from")}
	}
	if r.Usage = rapid.SampledFrom([]string{"", "", "tokens", "tokens", "credits"}).Draw(t, "usage"); r.Usage != "" {
		r.API, r.MaxAnswerReservation = modelapi.OpenAI, rapid.Uint32Range(0, 2).Draw(t, "cap")
	}
	return r
}

// routeOf returns the route that http.ServeMux has for a request.
func (a *api) routeOf(method, path string) *Rule {
	_, pattern := a.mux.Handler(httptest.NewRequest(method, path, nil))
	return cmp.Or(a.routes[pattern], Default)
}

// exempts reports whether a public or unlimited pattern matches a request without a redirect.
func (a *api) exempts(method, path string) bool {
	for pattern, route := range a.routes {
		mux, w := http.NewServeMux(), httptest.NewRecorder()
		mux.HandleFunc(pattern, func(http.ResponseWriter, *http.Request) {})
		mux.ServeHTTP(w, httptest.NewRequest(method, path, nil))
		if w.Code == http.StatusOK && (route.Public || route.Unlimited) {
			return true
		}
	}
	return false
}

// measuresLess reports whether a request can pay less by got than by want, whose amount has these units.
func measuresLess(got, want Measure, units uint32) bool {
	return got.Header != want.Header && (!want.IsFixed() || units > 1) ||
		slices.ContainsFunc(want.Counts, func(c Count) bool { return !slices.Contains(got.Counts, c) })
}

// milder returns a rule in which got is milder than want, or "".
func milder(got, want *Rule) string {
	allows := func(r *Rule, tier string) bool { return len(r.Tiers) == 0 || slices.Contains(r.Tiers, tier) }
	cost := func(r *Rule) uint32 {
		if r.Unlimited || r.MetersOnly {
			return 0
		}
		return max(r.Cost, 1)
	}
	reserved := func(r *Rule) uint32 { return cmp.Or(r.MaxAnswerReservation, modelapi.MaxTokens) }
	for rule, isMilder := range map[string]bool{
		"public":          got.Public && !want.Public,
		"unlimited":       got.Unlimited && !want.Unlimited,
		"run":             want.Run && !got.Run,
		"tiers":           slices.ContainsFunc([]string{"free", "pro", "other"}, func(tier string) bool { return allows(got, tier) && !allows(want, tier) }),
		"cost":            cost(got) < cost(want),
		"cost's measure":  measuresLess(got.CostFrom, want.CostFrom, cost(want)),
		"meter's measure": measuresLess(got.MetersFrom["search"], want.MetersFrom["search"], want.Meters["search"]),
		"meters":          got.Meters["search"] < want.Meters["search"] || got.Meters["export"] < want.Meters["export"],
		"usage":           want.Usage != "" && (got.Usage != want.Usage || reserved(got) < reserved(want)),
	} {
		if isMilder {
			return rule
		}
	}
	return ""
}

var methods = rapid.SampledFrom([]string{"GET", "HEAD", "POST"})

// respell returns a path for segments that some upstream takes for the same endpoint. If literally is
// true, it makes only changes that http.ServeMux doesn't undo.
func respell(t *rapid.T, segments []string, literally bool) (path string) {
	if !literally {
		path = rapid.SampledFrom([]string{"", "", "", "//host", "//admin"}).Draw(t, "host")
	}
	for _, s := range segments {
		spellings := []string{s, s, strings.ToUpper(s), strings.ToUpper(s[:1]) + s[1:], s + "%20"}
		if !literally {
			spellings = append(spellings, "/"+s, fmt.Sprintf("%%%x%s", s[0], s[1:]), s+";v=1", "./"+s, "x/%2e%2e/"+s)
		}
		separators := []string{"/"}
		if !literally && path != "" && !strings.Contains(path, ";") {
			separators = append(separators, "/", "%2F", "%2f", "%5C")
		}
		path += rapid.SampledFrom(separators).Draw(t, "separator") + rapid.SampledFrom(spellings).Draw(t, "spelling")
	}
	return path + rapid.SampledFrom([]string{"", "", "/", ".json", ".JSON/", ".tar.gz"}).Draw(t, "end")
}

func TestNoSpellingGetsMilderRules(t *testing.T) {
	words := []string{"admin", "users"}
	rapid.Check(t, func(t *rapid.T) {
		a := drawAPI(t, words, []string{"", "", "/", "/{rest...}"})
		for range 30 {
			method, literally := methods.Draw(t, "method"), rapid.Bool().Draw(t, "literally")
			segments := rapid.SliceOfN(rapid.SampledFrom(append(words, "x7")), 1, 4).Draw(t, "path")
			path, respelled := "/"+strings.Join(segments, "/"), respell(t, segments, literally)
			got, plain := match(t, a.table, method+" "+respelled)
			if rule := milder(got, a.routeOf(method, path)); plain && rule != "" {
				t.Fatalf("%s %s has a milder %s than %s: %+v", method, respelled, rule, path, got)
			}
			if (got.Public || got.Unlimited) && plain && literally && !a.exempts(method, respelled) {
				t.Fatalf("%s %s has gained an exemption: %+v", method, respelled, got)
			}
			if rule := milder(got, a.routeOf(method, respelled)); plain && literally && rule != "" {
				t.Fatalf("%s %s has a milder %s than its route as written: %+v", method, respelled, rule, got)
			}
		}
	})
}

// overridden returns a POST that names another method in one of the places where upstreams look for it.
func overridden(t *rapid.T, method, path string) (*http.Request, override.Methods) {
	r, spelled := httptest.NewRequest(http.MethodPost, path, nil), rapid.SampledFrom([]string{method, strings.ToLower(method)}).Draw(t, "case")
	switch place := rapid.SampledFrom([]string{"form", "_method", "%5Fmethod", "X-HTTP-Method-Override", "X-Method-Override"}).Draw(t, "place"); {
	case place == "form":
		return r, override.Methods{Names: []string{method}, Any: rapid.Bool().Draw(t, "irregular")}
	case strings.HasPrefix(place, "X-"):
		r.Header.Set(place, spelled)
	default:
		r.URL.RawQuery = "a=1&" + place + "=" + spelled + rapid.SampledFrom([]string{"", "&b=2", "#1"}).Draw(t, "rest")
	}
	return r, override.Methods{}
}

func TestNoOverrideGetsMilderRules(t *testing.T) {
	words := []string{"admin", "users"}
	rapid.Check(t, func(t *rapid.T) {
		a := drawAPI(t, words, []string{"", "", "/", "/{rest...}"})
		for range 30 {
			method := rapid.SampledFrom([]string{"GET", "HEAD", "PUT"}).Draw(t, "override")
			segments := rapid.SliceOfN(rapid.SampledFrom(append(words, "x7")), 1, 3).Draw(t, "path")
			path := "/" + strings.Join(segments, "/")
			r, inForm := overridden(t, method, rapid.SampledFrom([]string{path, respell(t, segments, false)}).Draw(t, "spelling"))
			got, ok := a.table.Match(r, inForm)
			for _, reading := range []string{http.MethodPost, method} {
				if rule := milder(got, a.routeOf(reading, path)); ok && rule != "" {
					t.Fatalf("%s with %v %v has a milder %s than %s %s: %+v", r.URL, r.Header, inForm, rule, reading, path, got)
				}
			}
			// The gateway reads a form only if Diverts says so.
			plain := httptest.NewRequest(http.MethodPost, path, nil)
			written, ok := a.table.Match(plain, override.Methods{})
			if rule := milder(written, a.routeOf(method, path)); ok && rule != "" && !a.table.Diverts(plain, override.Methods{Names: []string{method}}) {
				t.Fatalf("%s %s has a stricter %s than a POST, but doesn't divert it", method, path, rule)
			}
		}
	})
}

func TestOnlyAPostCanUseTokens(t *testing.T) {
	table, _ := NewTable([]Rule{{Pattern: "POST /chat", API: modelapi.OpenAI, Usage: "tokens"}})
	for request, want := range map[string]bool{"GET /chat?_method=POST": false, "GET /other?_method=POST": true, "POST /chat?_method=GET": true} {
		if _, ok := match(t, table, request); ok != want {
			t.Errorf("%s: %t, want %t", request, ok, want)
		}
	}
}

// A request for a listed endpoint gets exactly its route, whatever other spellings are listed and
// however its IDs are spelled.
func TestListedSpellingsKeepTheirRoutes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		words := []string{"a", "A", "a.json"}
		a := drawAPI(t, words, []string{"", "/{$}"})
		id := rapid.SampledFrom([]string{"x7", "AbC", "%41b", "b.json"}).Draw(t, "id")
		ids := strings.NewReplacer("{id0}", id, "{id1}", id, "{id2}", id, "{$}", "")
		method := methods.Draw(t, "method")
		for pattern := range a.routes {
			path := ids.Replace(strings.TrimLeftFunc(pattern, func(c rune) bool { return c != '/' }))
			want := a.routeOf(method, path)
			if want.Pattern != pattern {
				continue
			}
			if got, plain := match(t, a.table, method+" "+path); !plain || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s %s has the route %+v, want %+v", method, path, got, want)
			}
		}
	})
}

func TestMatchingAPlainPathAllocatesNothing(t *testing.T) {
	table, _ := NewTable([]Rule{{Pattern: "/"}, {Pattern: "/files/"}, {Pattern: "GET /files/{id}"}})
	r := httptest.NewRequest("GET", "/files/AbC.json?Q=a%20b&method=c", nil)
	if allocations := testing.AllocsPerRun(100, func() { table.Match(r, override.Methods{}) }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}
