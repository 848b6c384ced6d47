package config

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/internal/tokens"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/configfile/yamlfile"
)

const maxModels = 1000

// A Model is an entry of the price list.
type Model = tokens.Model

// models returns the entries of the mapping f in the order of the file, or nil if f is absent.
func (d *decoder) models(f field) []Model {
	if !d.Is(f, yaml.MappingNode, "a mapping such as {large: {input: 10, output: 40}}") {
		return nil
	}
	names := namesIn(f)
	if len(names) == 0 || len(names) > maxModels {
		d.Report(f, "must have 1 to %d models, has %d: omit the field to count unweighted tokens", maxModels, len(names))
		return nil
	}
	byName, _ := d.Mapping(f, names...)
	var all []Model
	for i, name := range names {
		if slices.Index(names, name) == i { // Mapping has reported a repeated name
			all = append(all, d.model(name, byName.Get(name)))
		}
	}
	return all
}

func (d *decoder) model(name string, f field) Model {
	m, ok := d.Mapping(f, "input", "cached_input", "cache_write", "output", "tiers", "meters",
		"service_tier", "speed", "inference_geo", modelapi.CacheWrite1h, modelapi.Tools)
	if !ok {
		return Model{Name: name}
	}
	for _, required := range []string{"input", "output"} {
		if !m.Get(required).Given() {
			d.Report(f, "%s is required: set it to the number of units that one %[1]s token costs, or to 0 if such tokens are free", required)
		}
	}
	input := d.weight(m.Get("input"), 0)
	return Model{
		Name: name,
		Price: modelapi.Price{
			Input: input, CachedInput: d.weight(m.Get("cached_input"), input), CacheWrite: d.weight(m.Get("cache_write"), input),
			Output: d.weight(m.Get("output"), 0),
		},
		Surcharges: d.surcharges(m),
		Tiers:      d.texts(m.Get("tiers"), "must list at least one tier: omit the field to allow all tiers"),
		Meters:     d.modelMeters(m.Get("meters")),
	}
}

// surcharges returns the prices of surcharges in m, the entry of a model.
func (d *decoder) surcharges(m yamlfile.Mapping) modelapi.SurchargePrices {
	prices := modelapi.SurchargePrices{}
	if f := m.Get(modelapi.CacheWrite1h); f.Given() {
		prices[modelapi.Surcharge{Field: modelapi.CacheWrite1h}] = d.weight(f, 0)
	}
	tools, _ := d.Mapping(m.Get(modelapi.Tools), modelapi.ToolNames[:]...)
	for _, name := range modelapi.ToolNames {
		if f := tools.Get(name); f.Given() {
			prices[modelapi.Surcharge{Field: modelapi.Tools, Value: name}] = d.weight(f, 0)
		}
	}
	for _, option := range modelapi.Options {
		f := m.Get(option)
		if !d.Is(f, yaml.MappingNode, "a mapping from the option's values to price factors, such as {priority: 2} or {fast: 6}") {
			continue
		}
		factors, _ := d.Mapping(f, namesIn(f)...)
		for _, value := range namesIn(f) {
			prices[modelapi.Surcharge{Field: option, Value: value}] = d.factor(factors.Get(value))
		}
	}
	return prices
}

// factor returns the factor in f, or 1 if f is absent.
func (d *decoder) factor(f field) modelapi.Weight {
	if !f.Given() {
		return modelapi.UnitWeight
	}
	factor, err := modelapi.ParseWeight(f.Value.Value)
	if err != nil || factor == 0 {
		d.Report(f, "must be a factor above 0, such as 2 or 0.5: write 1 if it doesn't change the price")
	}
	return factor
}

func (d *decoder) modelMeters(f field) (meters tokens.ModelMeters) {
	m, _ := d.Mapping(f, "requests", "tokens")
	d.text(m.Get("requests"), &meters.Requests)
	d.text(m.Get("tokens"), &meters.Tokens)
	if meters.Tokens != "" && meters.Tokens == meters.Requests {
		d.Report(m.Get("tokens"), "is also the meter for requests: choose a separate meter")
	}
	return meters
}

// weight returns the weight in f, or fallback if f is absent. It reads the digits as they are
// written, because YAML would make a float of them.
func (d *decoder) weight(f field, fallback modelapi.Weight) modelapi.Weight {
	if !f.Given() {
		return fallback
	}
	w, err := modelapi.ParseWeight(f.Value.Value)
	if err != nil {
		d.Report(f, "%v", err)
	}
	return w
}

// modelProblems returns the problems of c.Models. c.Policy must not be nil.
func (c validator) modelProblems() (found []problem) {
	byLowerName := map[string]string{}
	for _, m := range c.Models {
		at, lower := yamlfile.Join("models", m.Name), strings.ToLower(m.Name)
		report := func(format string, args ...any) {
			found = append(found, problem{Field: at, Text: fmt.Sprintf(format, args...)})
		}
		if err := m.CheckName(); err != nil {
			report("%v", err)
		} else if other, twice := byLowerName[lower]; twice {
			report("differs from %q only in case, and some servers ignore case: remove one of the two", other)
		}
		byLowerName[lower] = m.Name
		found = append(found, c.tierProblems(at+".tiers", "model", m.Tiers)...)
		found = append(found, c.unknownMeter(at+".meters.requests", m.Meters.Requests)...)
		found = append(found, c.unknownMeter(at+".meters.tokens", m.Meters.Tokens)...)
	}
	return found
}

// modelMistakes returns the probable mistakes in c.Models.
func (c advisor) modelMistakes() (all []Mistake) {
	if len(c.Models) > 0 && !slices.ContainsFunc(c.Routes, func(r route.Rule) bool { return r.Usage != "" }) {
		all = append(all, Mistake{Text: "models has no effect, because it applies only to routes with usage: add usage to the routes of your models"})
	}
	for _, m := range c.Models {
		all = append(all, c.unverifiedMeters("a model", m.Meters.Names())...)
	}
	i := slices.IndexFunc(c.Models, func(m Model) bool { return m.Name == "*" })
	if i < 0 {
		return all
	}
	others := c.Models[i]
	for _, m := range c.Models {
		restricted := len(m.Tiers) > 0 && (len(others.Tiers) == 0 || slices.ContainsFunc(others.Tiers, func(t string) bool { return !m.IsFor(t) }))
		if restricted || m.Price.Input > others.Price.Input || m.Price.Output > others.Price.Output {
			return append(all, Mistake{`the entry "*" is cheaper than a listed model or is open to more tiers, ` +
				"so clients could get that model on those terms under another name that the upstream accepts: " +
				`give "*" the highest price and the fewest tiers, or remove it`, []any{"model", m.Name}})
		}
	}
	return all
}
