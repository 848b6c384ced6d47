package gateway

import (
	"slices"
	"strings"

	"github.com/overten/sluice/client"
)

// A Mistake is a setting of a Config that is valid but probably wrong.
type Mistake struct {
	Text    string
	Details []any // names and values in turn, as for slog.Logger.Warn
}

// Mistakes returns the probable mistakes in c, or nil. Among them are a route whose method no client uses, a route that costs
// more than a tier's limit or names a meter that the policy lacks, and settings by which any token is an API key. c must be
// valid.
func (c *Config) Mistakes() (all []Mistake) {
	warn := func(text string, details ...any) { all = append(all, Mistake{text, details}) }
	if c.LimitingOff {
		warn(limitingOffWarning)
	}
	if c.Allowance != nil && c.Fail == client.FailClosed {
		warn("allowance has no effect, because no request passes without a decision: set fail: open, or remove allowance")
	}
	if a := c.Allowance; a != nil && a.PerKey >= a.Total {
		warn("one key can use up the allowance of all keys: make allowance.total larger than allowance.per_key",
			"per_key", a.PerKey, "total", a.Total)
	}
	for _, route := range c.Routes {
		if method := unusualMethod(route.Pattern); method != "" {
			warn("the method of a route is unusual: if it is misspelled, the route matches no request",
				"pattern", route.Pattern, "method", method)
		}
		all = append(all, c.meterMistakes(&route)...)
		if tiers := c.tiersBelowCost(&route); len(tiers) > 0 {
			warn("a route costs more than a tier's smallest limit, so all its requests get 422: "+
				"lower the cost, raise the limit, or name in the route's tiers who may use it",
				"pattern", route.Pattern, "cost", route.Cost, "tiers", strings.Join(tiers, ", "))
		}
	}
	if len(c.KeyPrefixes) == 0 && !c.rejectsUnknownKeys() {
		warn("any token counts as an API key, and each has a limit of its own: " +
			"set key_prefixes, or require_known_keys in the policy")
	}
	if c.UpstreamKey != "" && !c.rejectsUnknownKeys() {
		warn("anybody can make up a key, and use the upstream with that of upstream_key_file: " +
			"list the keys in the policy, and set require_known_keys")
	}
	switch {
	case c.UpstreamKey == "" || len(c.UpstreamKey) >= longSecret:
	case c.upstreamSecret() == "":
		warn("the key in upstream_key_file is a short placeholder, and is not kept secret: if the upstream needs no key, " +
			"remove upstream_key_file (the upstream then gets the clients' keys); otherwise put its key into the file")
	default:
		warn("the key in upstream_key_file is short, and the upstream's errors and headers are hidden whenever they contain it as a word: "+
			"use a longer key, or remove upstream_key_file if the upstream needs none", "recommended_length", longSecret)
	}
	return slices.Concat(all, c.lookupMistakes(), c.misspelledMeters(), c.usageMistakes(), c.modelMistakes())
}
