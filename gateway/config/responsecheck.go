package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// This file compares templates with the policy and the routes.

// respondProblems returns the problems of a route with Respond. at is its path in the file.
func (c validator) respondProblems(at string, r *route.Rule) []problem {
	switch {
	case r.Respond == nil:
		return nil
	case r.Public:
		return []problem{{Field: at + ".public", Text: "a route with respond or show cannot be public, because it shows the usage of an API key: remove public"}}
	case r.Run || r.Unlimited || !r.CostFrom.IsFixed() || len(r.MeterNames()) > 0 || len(r.Also) > 0 || r.Errors == route.PassErrors || r.Host == route.KeepHost:
		return []problem{{Field: at, Text: "the gateway serves a route with respond or show itself: " +
			"remove all other fields except pattern, api, tiers and a cost that is a number"}}
	}
	return nil
}

// staleTemplates returns the names in templates that can never have a value or match. They don't make c
// invalid. If they did, a change to a plan could keep a gateway from loading the policy's new and revoked keys.
func (c *Config) staleTemplates() (found []problem) {
	check := templateChecker{validator{c}, map[string][]policyWindow{}}
	for i := range c.Responses {
		found = append(found, check.entryProblems(&c.Responses[i], false)...)
	}
	for i := range c.Routes {
		for j := range c.Routes[i].Respond {
			found = append(found, check.entryProblems(&c.Routes[i].Respond[j], true)...)
		}
	}
	check.redact(found)
	return found
}

// A templateChecker finds the problems of entries.
type templateChecker struct {
	validator
	windows map[string][]policyWindow // see windowsOf
}

// A policyWindow is a window that some tier has.
type policyWindow struct {
	meter string // or contract.Requests
	per   time.Duration
}

func (c *templateChecker) entryProblems(e *template.Entry, isRespond bool) []problem {
	found := c.conditionProblems(yamlfile.Join(e.Field, "when"), &e.When)
	checked := map[string]bool{}
	for field, p := range e.Placeholders() {
		if checked[p.Source] {
			continue
		}
		checked[p.Source] = true
		text := c.placeholderProblem(&p, isRespond)
		if text == "" {
			continue
		}
		wrong := problem{Field: e.Field + "." + field, Text: fmt.Sprintf("%s can't have a value: %s", p.Source, text)}
		if field == "body" {
			wrong.Line = bodyLineOf(e, &p)
		}
		found = append(found, wrong)
	}
	return found
}

// placeholderProblem returns why p can never have a value, or "".
func (c *templateChecker) placeholderProblem(p *template.Placeholder, isRespond bool) string {
	switch {
	case (p.Name == template.Tier || p.Name == template.RenewsOn) && c.Policy.BuiltIn():
		return "the gateway doesn't know the plan of any key: " + needsPolicy
	case p.Meter == "":
		return ""
	case p.Also != "" && isRespond && c.alsoProblem(p.Also) == "" && !slices.Contains(c.alsoTiers(true), p.Also):
		return "respond can show only the also entries that have nothing but customer or key in by"
	}
	var windows []time.Duration
	if p.Window != 0 {
		windows = append(windows, p.Window)
	}
	return cmp.Or(c.alsoProblem(p.Also), c.meterProblem([]string{p.Also}, p.Meter), c.windowProblem([]string{p.Also}, []string{p.Meter}, windows))
}

func (c *templateChecker) conditionProblems(at string, w *template.When) (found []problem) {
	report := func(field, text string) {
		if text != "" {
			found = append(found, problem{Field: yamlfile.Join(at, field), Text: text})
		}
	}
	for _, tier := range w.Tiers {
		if c.Policy.BuiltIn() {
			report("tier", "the gateway doesn't know the plan of any key: "+needsPolicy)
		} else {
			found = append(found, c.unknownTier(yamlfile.Join(at, "tier"), tier)...)
		}
	}
	for _, tier := range w.Also {
		report("also", c.alsoProblem(tier))
	}
	for _, meter := range w.Meters {
		report("meter", c.meterProblem(w.Also, meter))
	}
	if len(found) == 0 {
		report("window", c.windowProblem(w.Also, w.Meters, w.Windows))
	}
	return found
}

// alsoProblem returns an error message if no route lists this tier under "also", or else "".
func (c *templateChecker) alsoProblem(tier string) string {
	if tier == "" {
		return ""
	}
	if tiers := c.alsoTiers(false); !slices.Contains(tiers, tier) {
		return fmt.Sprintf("no route has the tier %q in its also: add it to a route%s", tier, orUse(tiers))
	}
	return ""
}

// alsoTiers returns the tiers that the routes' also entries name, or only those with one count for each customer.
func (c *Config) alsoTiers(byCustomer bool) []string {
	tiers := map[string]bool{}
	for i := range c.Routes {
		for j := range c.Routes[i].Also {
			if a := &c.Routes[i].Also[j]; !byCustomer || a.IsByCustomer() {
				tiers[a.Tier] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(tiers))
}

// meterProblem returns a text if the policy lacks the meter, or if these tiers of also entries do.
func (c *templateChecker) meterProblem(also []string, meter string) string {
	if _, ok := c.Policy.Meter(meter); !ok && meter == "concurrent" {
		return "no placeholder has the concurrency limit: write the number in an entry for each tier"
	}
	if meter != contract.Requests {
		if found := c.unknownMeter("", meter); found != nil {
			return found[0].Text + ". The meter " + contract.Requests + " stands for a tier's windows"
		}
	}
	hasMeter := func(name string) bool {
		tier, ok := c.Policy.Tier(name)
		return !ok || tier.Excludes(meter) || slices.ContainsFunc(c.windowsOf(name), func(w policyWindow) bool { return w.meter == meter })
	}
	if len(also) > 0 && !slices.ContainsFunc(also, hasMeter) {
		return fmt.Sprintf("the tier %q has no limit for %s: add one to the policy, or name another meter", also[0], meter)
	}
	return ""
}

// windowProblem returns a text if there is no window for one of the periods. also and meters restrict
// the windows, unless they are empty.
func (c *templateChecker) windowProblem(also, meters []string, periods []time.Duration) string {
	if len(also) == 0 {
		also = []string{""}
	}
	// The nodes' own policy and the custom limits of a lookup can have any window.
	if _, hasCallLimits := c.Policy.CallLimits(); len(periods) == 0 || also[0] == "" && (c.Policy.BuiltIn() || hasCallLimits && c.Policy.KeyLookup() != nil) {
		return ""
	}
	var known []string
	for _, tier := range also {
		for _, w := range c.windowsOf(tier) {
			if len(meters) == 0 || slices.Contains(meters, w.meter) {
				known = append(known, limiter.FormatPeriod(w.per))
			}
		}
	}
	for _, per := range periods {
		if name := limiter.FormatPeriod(per); !slices.Contains(known, name) {
			slices.Sort(known)
			return fmt.Sprintf("the policy has no window of %s%s: add one%s", name, forMeters(meters), orUseAny(slices.Compact(known)))
		}
	}
	return ""
}

func forMeters(meters []string) string {
	if len(meters) == 0 {
		return ""
	}
	return " for " + strings.Join(meters, " or ")
}

// windowsOf returns the windows of the tier with this name. For "" it returns those of all tiers,
// organizations and listed keys.
func (c *templateChecker) windowsOf(name string) []policyWindow {
	if windows, ok := c.windows[name]; ok {
		return windows
	}
	set := map[policyWindow]bool{}
	add := func(meter string, t *limiter.Tier) {
		for _, w := range t.ShownWindows() {
			set[policyWindow{meter, cmp.Or(t.KindOf(w).Refill.Per, w.Per)}] = true
		}
	}
	for _, t := range c.tiersNamed(name) {
		add(contract.Requests, t)
		for _, m := range t.Meters() {
			add(m.MeterName(), m)
		}
	}
	c.windows[name] = slices.Collect(maps.Keys(set))
	return c.windows[name]
}

// tiersNamed returns the tiers for windowsOf.
func (c *templateChecker) tiersNamed(name string) []*limiter.Tier {
	tiers := c.Policy.Tiers()
	if name != "" {
		return slices.DeleteFunc(tiers, func(t *limiter.Tier) bool { return t.Name() != name })
	}
	for o := range c.Policy.AllOrganizations() {
		tiers = append(tiers, o.Tier)
	}
	for hash := range c.Policy.AllKeys() {
		if r := c.Policy.Listed(hash); r.OwnLimits() {
			tiers = append(tiers, r.Tier)
		}
	}
	if anonymous, err := c.AnonymousTier(); err == nil {
		tiers = append(tiers, anonymous.Local)
	}
	return slices.DeleteFunc(tiers, func(t *limiter.Tier) bool { return t == nil })
}

// responseMistakes returns a mistake for each condition that no response can meet.
func (c advisor) responseMistakes() (all []Mistake) {
	for i := range c.Responses {
		e := &c.Responses[i]
		for _, code := range e.When.Errors {
			if why := c.whyNever(code); why != "" {
				all = append(all, Mistake{"the gateway never sends this error, so a template for it has no effect. " + why,
					[]any{"entry", e.Field, "error", code}})
			}
		}
		if _, ok := e.When.Example(); !ok {
			all = append(all, Mistake{"no response has everything that a template's when asks for, so the template has no effect: " +
				"remove a field from when, or write an entry for each cause", []any{"entry", e.Field}})
		}
	}
	return all
}

// whyNever explains why the gateway writes no error with this code, or returns "" if it may.
func (c advisor) whyNever(code contract.Code) string {
	replaces := func(r route.Rule) bool { return c.ErrorsOn(&r) == route.ReplaceErrors }
	switch {
	case code == contract.PreflightFailed:
		return "Remove the entry"
	case !slices.Contains([]contract.Code{contract.InsufficientCredits, contract.NotFound, contract.Gone, contract.Conflict}, code):
		return ""
	case replaces(*route.Default) || slices.ContainsFunc(c.Routes, replaces):
		return ""
	case code == contract.InsufficientCredits:
		return "A used-up quota gets rate_limit_exceeded: select it under responses, as in when: {window: calendar_month} or when: {meter: credits}"
	}
	return "Only the upstream does, and its body reaches the client: remove the entry, or set errors: replace"
}
