package config_test

import (
	"reflect"
	"strings"
	"testing"
)

func TestProblemsOfValuesHaveTheirLineAndFix(t *testing.T) {
	cost := func(text string) string { return "routes: [{pattern: /, cost: " + text + "}]" }
	const pathKey = "key_from: [{path: key}]\n"
	for text, want := range map[string]string{
		cost("{header: X-Cost}"):                         "cost: an amount can't come from the request's header: use a number, {query",
		cost("{path: n, count: items}"):                  "can't come from the request's path",
		cost("{}"):                                       "must have exactly one of query, body and response_header",
		cost("{query: a, body: a, count: items}"):        "must have exactly one of",
		cost("{query: a}"):                               "add count: items",
		cost("{query: a, count: bytes}"):                 "cost.count: must be items",
		cost("{query: a, count: items, times: 0}"):       "cost.times: must be from 1 to",
		cost("{query: a, count: items, reserve: 2}"):     "cost.reserve: applies only to response_header",
		cost("{query: a, count: items, per: 2}"):         "the fields here are query, body",
		cost("{body: 'a b', count: items}"):              "cost.body: must be the name of a parameter or a top-level field",
		cost("{response_header: X-A, times: 2}"):         "cost.times: applies only to query and body",
		cost("{response_header: 'X A'}"):                 "cost.response_header: must be the name of a header",
		cost("{response_header: X-A, reserve: 0}"):       "can be 0 only on a route with meters",
		cost("{response_header: X-A}, cost_header: X-B"): "cost_header: can be combined only with a number",
		cost("{response_header: X-A}, unlimited: true"):  "an unlimited route is not counted",

		"routes: [{pattern: /, meters: {calls: {response_header: X-A, reserve: 0}}}]": "meters.calls.reserve: must be from 1 to",
		"routes: [{pattern: /, also: [{tier: item, by: [{response_header: X-A}]}]}]":  "the fields here are header, query, path, body",
		"routes: [{pattern: /, also: [{tier: item, by: [{body: 'a=b'}]}]}]":           "name of a top-level field",
		"on_denial: {lockout: {response_header: X-A}}":                                "on_denial.lockout: must be",
		"key_from: [{response_header: X-A}]":                                          "the fields here are basic, scheme",
		"key_from: [{body: 'a b'}]":                                                   "name of a form field",

		pathKey + `routes: [{pattern: "/v1/{id}/"}]`:                           "key_from[0]: no route's pattern has this variable",
		pathKey + `routes: [{pattern: "/v1/{key...}"}]`:                        "write {key}/ instead of {key...}",
		pathKey + `routes: [{pattern: "/{key}/a/"}, {pattern: "/{id}/{x}/b"}]`: "neither pattern is more specific",
		`routes: [{pattern: "/v1/{key}/export/"}, {pattern: /v1/maps/}]`:       "neither pattern is more specific",
	} {
		if _, err := loadRules(t, text); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), ": line ") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestAmountsAreInheritedAsAWhole(t *testing.T) {
	const (
		reported = "{pattern: /, cost: 5, cost_header: X-Cost}"
		items    = "cost: {query: q, count: items, times: 2}, meters: {calls: {response_header: X-Calls}}"
	)
	for _, c := range []struct{ parent, fields, want string }{
		{reported, "", "cost: {response_header: X-Cost, reserve: 5}"},
		{reported, "cost: 3", "cost: 3"},
		{reported, "cost_header: X-Other", "cost: {response_header: X-Other}"},
		{reported, "cost_header: none", ""},
		{reported, "cost: 0, cost_header: X-Other, meters: {calls: 1}", "cost: {response_header: X-Other, reserve: 0}, meters: {calls: 1}"},
		{"{pattern: /, " + items + "}", "", items},
		{"{pattern: /, " + items + "}", "cost: 1, meters: {calls: 2}", "cost: 1, meters: {calls: 2}"},
	} {
		got, want := lastRoute(t, c.parent+", {pattern: /a, "+c.fields+"}"), lastRoute(t, "{pattern: /a, "+c.want+"}")
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s under %s:\n%+v, want\n%+v", c.fields, c.parent, got, want)
		}
	}
}

func TestRouteIsUnusableOnlyIfOneItemCostsTooMuch(t *testing.T) {
	for times, want := range map[string]int{"5": 0, "6": 1} {
		c, err := loadRules(t, "routes: [{pattern: /, cost: {query: q, count: items, times: "+times+"}}]")
		if err != nil || len(c.Unusable()) != want {
			t.Errorf("times: %s: %v, %v", times, err, c.Unusable())
		}
	}
}
