package route

import (
	"fmt"
	"maps"
	"slices"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A Rule is one route of the gateway: a pattern, and what applies to the requests that match it.
//
// A new field must also be read in config/route.go, inherited in config/inherit.go, and combined in strictest.go.
type Rule struct {
	// Pattern is a pattern of net/http.ServeMux without a host: an optional method and a path, such as
	// "POST /excel/generate" or "/files/{id}". If several routes match a request, the most specific one applies.
	Pattern string
	// Run: the request is a concurrent run, which holds a slot while it is served.
	Run bool
	// Tiers that may use the route. Empty: all.
	Tiers []string
	// Public: no key is needed. It excludes Run and Tiers.
	Public bool
	// Unlimited: requests take nothing from a limit, and no node is asked. It excludes Run, Cost and CostFrom.
	Unlimited bool
	// Cost is how many units a request takes, up to 1,000,000,000. 0: one. With CostFrom it is the
	// cost of one item, or what is reserved.
	Cost     uint32
	CostFrom Measure
	// Meters and MetersFrom are the same for the key's meters, by their names. MetersFrom has only those
	// of Meters that aren't fixed.
	Meters     map[string]uint32
	MetersFrom map[string]Measure
	// MetersOnly: a request that takes from a meter leaves the tier's windows out.
	MetersOnly bool
	// Also has further limits that a request must fit, up to MaxAlso.
	Also []Also
	// API is that of a model server, in whose form the route has errors and headers. Empty: the contract's.
	API modelapi.API
	// Usage names the meter that counts the tokens of a POST: see package tokens. It needs API.
	// With a price list, the tokens are weighted by the model's price.
	Usage string
	// PlainUsage names a second meter, which counts the same tokens without weights. It needs Usage.
	PlainUsage string
	// MaxAnswerReservation caps the tokens that are reserved for each answer, up to 1,000,000,000.
	// 0: no cap. It needs Usage.
	MaxAnswerReservation uint32
	// Respond, unless it is nil, is the response that the gateway itself sends in place of the upstream's.
	// Only API, Tiers and Cost may be set too, and a Cost of 0 then counts nothing.
	Respond template.List
	// Errors overrides the gateway's setting for this route, unless it is empty.
	Errors Errors
	// Host is the header Host that the upstream gets. If it is empty, the gateway chooses.
	Host Host

	// Inherited has the pattern of the route from which a field has its value, by the field's name in
	// the file. It only explains the fields above, which have those values already.
	Inherited map[string]string
	// Dropped names the meters and the tiers of also that the route would inherit, but has replaced.
	Dropped []string
}

// Errors says what clients get of the upstream's error responses.
type Errors string

// The values of Errors, as the file has them.
const (
	PassErrors    Errors = "pass"        // the status and the body
	Replace5xx    Errors = "replace_5xx" // the status, and the body of a 4xx response
	ReplaceErrors Errors = "replace"     // the contract's nearest status and its body
)

// Host says which header Host the upstream gets.
type Host string

// The values of Host, as the file has them.
const (
	KeepHost     Host = "keep"     // the client's
	UpstreamHost Host = "upstream" // that of the upstream's URL
)

// Default is the rule for requests that no pattern matches.
var Default = &Rule{}

// Patterns returns the pattern of each route.
func Patterns(routes []Rule) []string {
	patterns := make([]string, len(routes))
	for i := range routes {
		patterns[i] = routes[i].Pattern
	}
	return patterns
}

// IsFor reports whether keys of tier t may use the route.
func (r *Rule) IsFor(t *limiter.Tier) bool {
	return len(r.Tiers) == 0 || slices.Contains(r.Tiers, t.Name())
}

// MeterNames returns the names of the meters that requests of r take from, with those for tokens last.
func (r *Rule) MeterNames() []string {
	names := slices.Sorted(maps.Keys(r.Meters))
	if r.Usage != "" {
		names = append(names, r.Usage)
	}
	if r.PlainUsage != "" {
		names = append(names, r.PlainUsage)
	}
	return names
}

// A Problem is an invalid setting. Field is relative to the rule or the list of rules, as in ".meters".
type Problem struct{ Field, Text string }

// MeterProblems returns the problems of Meters, Usage and API. It does not look at the policy.
func (r *Rule) MeterProblems() (found []Problem) {
	report := func(field, format string, args ...any) {
		found = append(found, Problem{field, fmt.Sprintf(format, args...)})
	}
	names := r.MeterNames()
	for i, name := range names {
		if err := contract.CheckMeterName(name); err != nil && i < len(r.Meters) {
			report(".meters", "%v", err)
		} else if err != nil && name == r.Usage {
			report(".usage", "%v", err)
		} else if err != nil {
			report(".plain_usage", "%v", err)
		}
	}
	switch _, twice := r.Meters[r.Usage]; {
	case r.API != "" && r.API != modelapi.OpenAI && r.API != modelapi.Anthropic:
		report(".api", "must be openai or anthropic, is %q", r.API)
	case r.Usage != "" && r.API == "":
		report(".usage", "needs api, because token usage is read from the model's responses: add api: openai or api: anthropic")
	case r.Usage != "" && twice:
		report(".usage", "this meter is also listed in meters: remove it from meters")
	case r.PlainUsage != "" && r.Usage == "":
		report(".plain_usage", "needs usage as well: add usage, and set it to the meter for weighted tokens")
	case r.PlainUsage != "" && slices.Index(names, r.PlainUsage) < len(names)-1:
		report(".plain_usage", "this meter is already used in usage or meters: choose a separate meter")
	case len(names) > contract.MaxMeters:
		report(".meters", "must have at most %d meters, including the meter in usage", contract.MaxMeters)
	case len(names) > 0 && r.Unlimited:
		report(".unlimited", "an unlimited route is not counted, so it cannot have meters or usage")
	}
	return found
}
