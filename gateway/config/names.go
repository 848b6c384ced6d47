package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/contract"
)

// This file checks the names of tiers and meters against the policy.

// needsPolicy is the fix for a name that the built-in policy lacks.
const needsPolicy = "set policy to the nodes' policy file"

// unknownTier returns a problem for the field at if the policy has no tier with this name.
func (c validator) unknownTier(at, name string) []problem {
	if _, ok := c.Policy.Tier(name); ok {
		return nil
	}
	fix := needsPolicy
	if !c.Policy.BuiltIn() {
		var names []string
		for _, t := range c.Policy.Tiers() {
			names = append(names, t.Name())
		}
		fix = "add it to the policy" + orUse(names)
	}
	return []problem{{Field: at, Text: fmt.Sprintf("the policy has no tier %q: %s", name, fix)}}
}

// unknownMeter returns a problem for the field at if name is set, and can't be a meter of the nodes.
func (c validator) unknownMeter(at, name string) []problem {
	if name == "" {
		return nil
	}
	if err := contract.CheckMeterName(name); err != nil {
		return []problem{{Field: at, Text: err.Error()}}
	}
	if _, ok := c.Policy.Meter(name); ok || c.mayHaveOtherMeters() {
		return nil
	}
	return []problem{{Field: at, Text: fmt.Sprintf("the policy has no meter %q: add it to the meters of a tier%s", name, orUse(c.Policy.Meters()))}}
}

// mayHaveOtherMeters reports whether the nodes may know meters that the gateway's policy doesn't have:
// from their own policy file, or from the limits that a key lookup returns.
func (c validator) mayHaveOtherMeters() bool {
	_, hasCallLimits := c.Policy.CallLimits()
	return c.Policy.BuiltIn() || hasCallLimits && c.Policy.MeterBounds() == nil && c.Policy.KeyLookup() != nil
}

// unverifiedMeters returns a mistake for each of the meters that unknownMeter has let pass although the
// policy lacks it. user is the setting that names them, and details say which one, as in [Mistake].
func (c advisor) unverifiedMeters(user string, names []string, details ...any) (all []Mistake) {
	fix := "Check its spelling, or add it to a tier"
	if c.Policy.BuiltIn() {
		fix = "Add the meter to a tier, and " + needsPolicy
	}
	for _, name := range names {
		if _, ok := c.Policy.Meter(name); !ok && validator(c).mayHaveOtherMeters() {
			all = append(all, Mistake{user + " uses a meter that this policy does not define. If the nodes don't know it either, " +
				"requests get 500. " + fix, slices.Concat(details, []any{"meter", name})})
		}
	}
	return all
}

// orUse returns the end of a fix that lists some of the names that exist, or "" if there are none.
// It leaves out those that could be API keys.
func orUse(names []string) string {
	return orUseAny(slices.DeleteFunc(names, func(name string) bool { return !policy.Showable(name) }))
}

// orUseAny is orUse for names that aren't the user's own text.
func orUseAny(names []string) string {
	const most = 12
	if len(names) == 0 {
		return ""
	}
	if len(names) > most {
		names = append(names[:most], "…")
	}
	return ", or use one of these: " + strings.Join(names, ", ")
}
