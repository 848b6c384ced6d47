package config_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/overten/sluice/gateway/route"
)

// lastRoute returns the last of the routes, without the notes about its inheritance.
func lastRoute(t *testing.T, routes string) route.Rule {
	t.Helper()
	c, err := loadRules(t, "anonymous: {tier: item}\nmodels: {m: {input: 1, output: 1}}\nroutes: ["+routes+"]")
	if err != nil {
		t.Fatal(err)
	}
	r := c.Routes[len(c.Routes)-1]
	r.Inherited, r.Dropped = nil, nil
	return r
}

func TestRouteInheritsWhatItOmits(t *testing.T) {
	const (
		also    = "also: [{tier: item, by: [customer, route]}]"
		counts  = "meters: {calls: 1}, cost: 5, cost_header: X-Cost, " + also
		forward = "api: openai, errors: pass, host: keep"
		all     = "{pattern: /a/, tiers: [free], run: true, " + counts + ", " + forward + "}"
		model   = "{pattern: /, api: openai, usage: tokens, plain_usage: calls, max_answer_reservation: 7}"
	)
	// Each case has the other routes, a route among them, and the same route with all its fields spelled out.
	for _, c := range []struct{ around, route, want string }{
		{all, "/a/b", "tiers: [free], run: true, " + counts + ", " + forward},
		{all, "GET /a", "tiers: [free], run: true, " + counts + ", " + forward},
		{all, "/ab", ""},
		{all, "/a/b, tiers: any, run: false, meters: {}, cost: 1, cost_header: none, also: [], api: none, errors: replace, host: upstream",
			"meters: {}, cost: 1, errors: replace, host: upstream"},
		{all, "/a/b, public: true", "public: true, " + counts + ", " + forward},
		{all, "/a/b, unlimited: true", "unlimited: true, tiers: [free], " + forward},
		{all, "GET /a/b, show: usage", "show: usage, tiers: [free], api: openai"},

		{"{pattern: /, meters: {calls: 1}}", "/a, meters: {tokens: 2}", "meters: {tokens: 2}"},
		{"{pattern: /, meters: {calls: 1}}", "/a, cost: 0", "cost: 0, meters: {calls: 1}"},
		{"{pattern: /, meters: {calls: 1}, cost: 0}", "/a", "cost: 0, meters: {calls: 1}"},
		{"{pattern: /, meters: {calls: 1}, cost: 0}", "/a, meters: {}", "meters: {}"},
		{"{pattern: /, cost: 2, run: true}, {pattern: /a/, cost: 3}", "/a/b", "cost: 3, run: true"},
		{"{pattern: /a/, cost: 3}, {pattern: /, cost: 2, run: true}", "/a/b", "cost: 3, run: true"},
		{"{pattern: /, run: true}, {pattern: /a/, run: false}", "/a/b", ""},
		{"{pattern: GET /, cost: 2}, {pattern: /, cost: 3}", "HEAD /a", "cost: 2"},
		{"{pattern: GET /, cost: 2}, {pattern: /, cost: 3}", "PUT /a", "cost: 3"},

		{"{pattern: /, public: true, unlimited: true}", "/a", ""},
		{"{pattern: GET /a/, show: usage}", "GET /a/b", ""},
		{"{pattern: /, tiers: [free]}", "/a", ""},
		{"{pattern: '/{rest...}', tiers: [free]}", "/a", ""},
		{"{pattern: POST /, tiers: [free]}", "POST /a", "tiers: [free]"},
		// An exemption ends with its own pattern.
		{"{pattern: /, meters: {calls: 1}}, {pattern: /a/, unlimited: true}", "/a/b", "meters: {calls: 1}"},
		{"{pattern: /a/, tiers: [free], run: true}, {pattern: /a/b/, public: true}", "/a/b/c", "tiers: [free], run: true"},

		{model, "/a, usage: tokens", "api: openai, usage: tokens, plain_usage: calls, max_answer_reservation: 7"},
		{model, "/a, usage: tokens, plain_usage: none", "api: openai, usage: tokens, max_answer_reservation: 7"},
		{model, "/a, usage: none", "api: openai"},
		{model, "/a, unlimited: true", "api: openai, unlimited: true"},
		{model, "GET /a, show: usage", "api: openai, show: usage"},
		{model + ", {pattern: /a/, usage: none}", "/a/b", "api: openai"},
	} {
		pattern, _, _ := strings.Cut(c.route, ",")
		got, want := lastRoute(t, c.around+", {pattern: "+c.route+"}"), lastRoute(t, "{pattern: /}, {pattern: "+pattern+", "+c.want+"}")
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s under %s:\n%+v, want\n%+v", c.route, c.around, got, want)
		}
	}
}

func TestInheritedLimitKeepsItsPathVariable(t *testing.T) {
	const parent = `{pattern: "/projects/{id}/", also: [{tier: item, by: [{path: id}]}]}`
	for pattern, path := range map[string]string{"/projects/{name}/files": "/projects/7/files", "/projects/7/{id}": "/projects/7/8"} {
		r := lastRoute(t, parent+`, {pattern: "`+pattern+`"}`)
		if got := r.Also[0].By[0].Variable.In(path); got != "7" {
			t.Errorf("%s: the project is %q", pattern, got)
		}
	}
}

func TestProblemsOfInheritance(t *testing.T) {
	const model = "{pattern: /, api: openai, usage: tokens}"
	for routes, want := range map[string]string{
		model + ", {pattern: GET /v1/models}": `routes[1]: the route "/" covers this one and counts tokens, ` +
			"so say whether this route does too: add usage: tokens, or usage: none",
		model + ", {pattern: /a/, unlimited: true}, {pattern: /a/b}":              `routes[2]: the route "/" covers this one`,
		"{pattern: /v1/, api: openai, usage: tokens}":                             `routes: a file with usage needs a route for "/"`,
		"{pattern: /a, cost: 0}":                                                  "routes[0].cost: can be 0 only on a route with meters",
		"{pattern: /a, tiers: free}":                                              "routes[0].tiers: must be a list such as [pro], or any",
		"{pattern: /a/, tiers: [free, gold]}, {pattern: /a/b}":                    `routes[0].tiers[1]: the policy has no tier "gold"`,
		"{pattern: /, also: [{tier: item, by: []}]}, {pattern: /a, public: true}": `This route inherits also from "/"`,
	} {
		_, err := loadRules(t, "routes: ["+routes+"]")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Count(err.Error(), "line 2: ") != 1 {
			t.Errorf("%s: %v, want only %q", routes, err, want)
		}
	}
}
