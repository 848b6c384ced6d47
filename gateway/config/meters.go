package config

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/overten/sluice/gateway/internal/override"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// namesIn returns the names of the fields of the mapping f.
func namesIn(f field) (names []string) {
	for i := 0; i < len(f.Value.Content); i += 2 {
		names = append(names, f.Value.Content[i].Value)
	}
	return names
}

// routeMeters returns the name of each meter that a route or a model uses, once.
func (c *Config) routeMeters() (names []string) {
	for i := range c.Routes {
		names = append(names, c.Routes[i].MeterNames()...)
	}
	for i := range c.Models {
		names = append(names, c.Models[i].Meters.Names()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// addedMeterProblems returns the problems of the meters that on_denial and models add to the requests of
// r. at is the path of r in the file.
func (c validator) addedMeterProblems(at string, r *route.Rule) []problem {
	own, added := r.MeterNames(), 0
	for i := 0; r.Usage != "" && i < len(c.Models); i++ {
		m := &c.Models[i]
		names := m.Meters.Names()
		if j := slices.IndexFunc(names, func(name string) bool { return slices.Contains(own, name) }); j >= 0 {
			return []problem{{Field: yamlfile.Join("models", m.Name) + ".meters", Text: fmt.Sprintf(
				"the route %q already counts the meter %s: choose a separate meter for the model", r.Pattern, names[j])}}
		}
		added = max(added, len(names))
	}
	if c.OnDenial.Meter != "" {
		added++
	}
	if len(own) <= contract.MaxMeters && len(own)+added > contract.MaxMeters {
		return []problem{{Field: at + ".meters", Text: fmt.Sprintf(
			"a request can use %d meters, but this route has %d, and on_denial and models add %d: remove %d",
			contract.MaxMeters, len(own), added, len(own)+added-contract.MaxMeters)}}
	}
	return nil
}

// modelPaths are the usual paths at which a POST uses tokens.
var modelPaths = []string{"/v1/chat/completions", "/v1/completions", "/v1/responses", "/v1/embeddings", "/v1/messages"}

// usageMistakes returns one mistake, which lists the paths, if a POST to some of modelPaths counts tokens, and a tier that
// limits those tokens may use others that count none. Otherwise it returns nil. c must be valid.
func (c advisor) usageMistakes() []Mistake {
	table, _ := c.Table()
	routeOf := func(path string) *route.Rule {
		rule, _ := table.Match(&http.Request{Method: http.MethodPost, URL: &url.URL{Path: path}}, override.Methods{})
		return rule
	}
	var meter string
	for _, path := range modelPaths {
		meter = cmp.Or(meter, routeOf(path).Usage)
	}
	// A plan with none for the meter could use these paths too.
	limitsTokens := func(t *limiter.Tier) bool { return t.Meter(meter) != nil || t.Excludes(meter) }
	var uncounted []string
	for _, path := range modelPaths {
		r := routeOf(path)
		if r.Usage == "" && slices.ContainsFunc(c.Policy.KeyTiers(), func(t *limiter.Tier) bool { return r.IsFor(t) && limitsTokens(t) }) {
			uncounted = append(uncounted, path)
		}
	}
	if meter == "" || len(uncounted) == 0 {
		return nil
	}
	return []Mistake{{"tokens are not counted on some model API paths: add a route with usage for these paths, or restrict their route with tiers",
		[]any{"paths", strings.Join(uncounted, " ")}}}
}
