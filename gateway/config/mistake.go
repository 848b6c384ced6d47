package config

import (
	"slices"

	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/gateway/route"
)

// A Mistake is a setting of a Config that is valid but probably wrong.
type Mistake struct {
	Text    string
	Details []any // names and values in turn, as for slog.Logger.Warn
}

// Mistakes returns the probable mistakes in c, or nil. Among them are a route whose method no client uses, a route that costs
// more than a tier's limit or names a meter that the policy lacks, and a short upstream key. c must be valid.
func (c *Config) Mistakes() []Mistake { return advisor{c}.mistakes() }

// An advisor finds the probable mistakes in a valid Config.
type advisor struct{ *Config }

func (c advisor) mistakes() (all []Mistake) {
	warn := func(text string, details ...any) { all = append(all, Mistake{text, details}) }
	if c.LimitingOff {
		warn(LimitingOffWarning)
	}
	if a := c.Allowance; a != nil && a.PerKey >= a.Total {
		warn("a single key can use up the whole fail-open allowance: make allowance.total larger than allowance.per_key",
			"per_key", a.PerKey, "total", a.Total)
	}
	audience := newAudience(c.Config)
	for _, r := range c.Routes {
		if method := route.UnusualMethod(r.Pattern); method != "" {
			warn("a route has an unusual HTTP method: check the spelling, because a misspelled method matches no requests",
				"pattern", r.Pattern, "method", method)
		}
		if len(r.Tiers) > 0 && c.Policy.BuiltIn() {
			warn("tiers does not restrict a route, because the gateway doesn't know the tier of any key: set policy to the nodes' policy file",
				"pattern", r.Pattern)
		}
		all = append(all, c.unverifiedMeters("a route", r.MeterNames(), "pattern", r.Pattern)...)
		all = append(all, audience.costMistakes(&r)...)
		all = append(all, audience.publicMistakes(&r)...)
	}
	switch {
	case c.UpstreamKey == "" || len(c.UpstreamKey) >= apikey.LongSecret:
	case c.UpstreamSecret() == "":
		warn("the key in upstream_key_file looks like a short placeholder, so the gateway does not keep it secret. " +
			"Put the upstream's real key in the file. If the upstream needs no key, remove upstream_key_file, and the upstream will get the clients' keys")
	default:
		warn("the key in upstream_key_file is short, and the gateway hides every upstream error or header that contains the key as a word: "+
			"use a longer key, or remove upstream_key_file if the upstream needs no key", "recommended_length", apikey.LongSecret)
	}
	return slices.Concat(all, c.lookupMistakes(), c.usageMistakes(), c.modelMistakes(),
		c.keyFromMistakes(), c.lockoutMistakes(), c.chargeMistakes(), c.responseMistakes())
}

// LimitingOffWarning is logged while limiting is switched off.
const LimitingOffWarning = `limiting is off, so no requests are counted or limited: to turn it back on, remove "limiting: off" from the configuration`
