package config

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/gateway/internal/upstream"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
)

// Bounds of a Config.
const (
	minTimeout, maxTimeout = time.Millisecond, 10 * time.Second
	minCeiling, maxCeiling = 10 * time.Millisecond, 24 * time.Hour
	maxRoutes              = 1000
	maxAllowance           = 1_000_000
)

// A Config says how a gateway works. Begin with [DefaultConfig].
type Config struct {
	// Limiter is the node's address, host:port, or another target of gRPC such as dns:///sluice-nodes:7070, or several of
	// them separated by commas. Fail says what happens to requests that no node decides, Allowance how many of them
	// may fail open (nil: all), and Timeout (1 ms to 10 s) how long a call waits for the nodes. The limiter's client
	// applies these, so create it with [Config.ClientOptions].
	Limiter   string
	Fail      client.Policy
	Allowance *client.Allowance
	Timeout   time.Duration
	// TargetOnly keeps the client from connecting to other nodes than those of Limiter.
	TargetOnly bool
	// HasTimeout says that the user has set Timeout. Otherwise the client's default applies, with which
	// requests that would fail closed wait for a slow cluster.
	HasTimeout bool
	// LookupTimeout (1 ms to 10 s) is how long a request waits for the lookup of a key that isn't cached.
	LookupTimeout time.Duration

	// LimitingOff is the emergency switch: no request is counted or limited, and no node is called.
	// What the gateway rejects by its own Policy and Routes is still rejected.
	LimitingOff bool

	// Policy should be the same as the node's. The gateway looks up in it which tier a key has, how much the tier
	// may upload, and the limit for the headers while there is no decision. The built-in policy means that the
	// gateway doesn't know the nodes' policy, so none of its limits apply.
	Policy *policy.Policy
	// KeyPrefixes are what API keys begin with, up to 20. Empty: a key may begin with anything.
	KeyPrefixes []string
	// KeyFrom has the places in which a request may have its key. Empty: a bearer token and X-Api-Key.
	KeyFrom keysource.List
	// OnDenial locks a key out after a rate limit has denied it. It is zero without on_denial.
	OnDenial admit.Lockout
	// Charge says for which responses some meters are given back. nil: for none.
	Charge *admit.ChargeRule
	// Anonymous is for requests without a key.
	Anonymous Anonymous
	// TrustedProxies are the networks of proxies whose headers about the client, such as X-Forwarded-For, are believed.
	TrustedProxies []netip.Prefix
	// CORS is for pages in browsers.
	CORS CORS
	// Refusals replace the contract's texts for errors, by the contract's codes.
	Refusals map[contract.Code]Refusal
	// PassErrors forwards the upstream's errors in any format, except on routes with ReplaceErrors.
	// It also applies to requests that match no route.
	PassErrors bool
	// SyncCeiling is how long a request may take at the upstream, until the last byte of its response: 10 ms to 24 h.
	SyncCeiling time.Duration
	// Memory limits the memory that clients can hold.
	Memory Memory
	// MaxCachedKeys limits the cache of key lookups. 0: lookup.DefaultMaxKeys. It is not in the
	// configuration file, and only [New] reads it.
	MaxCachedKeys int
	// UpstreamKey is what the upstream gets in place of the client's key. Empty: it gets the client's.
	UpstreamKey string
	// UpstreamKeyHeader is the header in which the upstream gets UpstreamKey: as a Bearer token in
	// Authorization, and alone in any other. Empty: the header that the client used.
	UpstreamKeyHeader string
	// UpstreamProxy is the URL of the proxy through which the upstream is reached, or "environment"
	// for that of HTTPS_PROXY or HTTP_PROXY. Empty: none. It may have a password, so show ProxyName.
	UpstreamProxy string
	// Models is the price list for routes with Usage, with up to 1000 entries. Empty: each token is
	// one unit, and any model passes.
	Models []Model
	// Routes are the exceptions, up to 1000. A request that matches none of them needs a key, is open to all tiers,
	// takes one unit and is no run.
	Routes []Route
}

// A Route has the rules for requests that match its pattern.
type Route struct {
	// Pattern is a pattern of net/http.ServeMux without a host: an optional method and a path, such as
	// "POST /excel/generate" or "/files/{id}". If several routes match a request, the most specific one applies.
	Pattern string
	// Run: the request is a concurrent run, which holds a slot while it is served.
	Run bool
	// Tiers that may use the route. Empty: all.
	Tiers []string
	// Public: no key is needed. It excludes Run and Tiers.
	Public bool
	// Unlimited: requests take nothing from a limit, and no node is asked. It excludes Run, Cost and CostHeader.
	Unlimited bool
	// Cost is how many units a request takes, up to 1,000,000,000. 0: one.
	Cost uint32
	// CostHeader names the header or trailer in which the upstream says what the request has really cost, in units. Cost
	// is reserved until the response ends. Clients do not see the header. Empty: the cost is Cost.
	CostHeader string
	// Meters are the units that a request takes of the key's meters, by their names.
	Meters map[string]uint32
	// MetersOnly: a request that takes from a meter leaves the tier's windows out.
	MetersOnly bool
	// Also has further limits that a request must fit, up to MaxAlso.
	Also []Also
	// API is that of a model server, in whose form the route has errors and headers. Empty: the contract's.
	API modelapi.API
	// Usage names the meter that counts the tokens of a POST: see package tokens. It needs API.
	// With Config.Models, the tokens are weighted by the model's price.
	Usage string
	// PlainUsage names a second meter, which counts the same tokens without weights. It needs Usage.
	PlainUsage string
	// MaxAnswerReservation caps the tokens that are reserved for each answer, up to 1,000,000,000.
	// 0: no cap. It needs Usage.
	MaxAnswerReservation uint32
	// ShowUsage: the gateway itself answers, with the usage of the key and its organization. The
	// pattern's method must be GET, and only API and Tiers may be set too.
	ShowUsage bool
	// PassErrors and ReplaceErrors override Config.PassErrors for this route. Set at most one.
	PassErrors, ReplaceErrors bool
	// KeepHost: the upstream gets the client's header Host.
	KeepHost bool
}

// Default returns the configuration of a gateway without a file. It asks a node on this machine, has the
// built-in policy, and refuses requests that no node decides. The sync ceiling is 300 s, and there are no routes.
func Default() Config {
	return Config{
		Limiter:       "127.0.0.1:7070",
		Fail:          client.FailClosed,
		Timeout:       client.DefaultTimeout,
		LookupTimeout: time.Second,
		Policy:        policy.Default(),
		KeyPrefixes:   []string{defaultKeyPrefix},
		SyncCeiling:   300 * time.Second,
	}
}

// ClientOptions returns the options for the limiter's client that follow from c.
func (c *Config) ClientOptions() []client.Option {
	options := []client.Option{
		client.WithPolicy(c.Fail),
		client.WithDialOptions(grpc.WithPerRPCCredentials(lookedUpMetadata{gatewayv1.LookedUp: "1"})),
	}
	if c.TargetOnly {
		options = append(options, client.WithTargetOnly())
	}
	if c.HasTimeout {
		options = append(options, client.WithTimeout(c.Timeout))
	}
	if c.Allowance != nil {
		options = append(options, client.WithAllowance(*c.Allowance))
	}
	return options
}

// ProxyName returns UpstreamProxy without its user and password, or "" if there is none.
func (c *Config) ProxyName() string { return upstream.ProxyName(c.UpstreamProxy) }

// PassesErrors reports whether the upstream's errors are forwarded in any format on route.
func (c *Config) PassesErrors(route *Route) bool {
	return route.PassErrors || c.PassErrors && !route.ReplaceErrors
}

// Validate returns an error with one line for each problem of c, or nil. Texts that look like API keys are masked in it.
func (c *Config) Validate() error {
	var errs []error
	found := c.problems()
	c.redact(found)
	for _, p := range found {
		errs = append(errs, fmt.Errorf("gateway: %v", p))
	}
	return errors.Join(errs...)
}

// redact replaces what looks like an API key in the fields and texts of found, because a configuration may have one
// by mistake. It changes found in place.
func (c *Config) redact(found []problem) {
	prefixes := []string{defaultKeyPrefix}
	if len(c.keyProblems()) == 0 {
		prefixes = append(prefixes, c.KeyPrefixes...)
	}
	keys := apikey.NewForm(prefixes)
	for i, p := range found {
		if strings.Contains(p.Field, "@") { // after a typo, the URL of upstream_proxy can be read as a field's name
			p.Field = address.Redact(p.Field)
		}
		found[i].Field, found[i].Text = keys.Redact(p.Field), keys.Redact(p.Text)
	}
}

// problems returns the problems of c, or nil. Without a Policy it does not check the anonymous tier and the routes. The
// problems have no Line, and may quote an API key: pass them to redact before they are shown.
func (c *Config) problems() []problem {
	var found []problem
	report := func(field, format string, args ...any) {
		found = append(found, problem{Field: field, Text: fmt.Sprintf(format, args...)})
	}
	// With TLS the port may be missing. Only the code that makes the client knows whether it speaks TLS.
	if _, err := address.Targets(c.Limiter, address.TargetOptions{UsualPort: "7070", AnyPort: true}); err != nil {
		report("limiter", "%v", err)
	}
	if c.Fail != client.FailOpen && c.Fail != client.FailClosed {
		report("fail", "must be open or closed")
	}
	checkRange := func(field string, d, least, most time.Duration) {
		if d < least || d > most {
			report(field, "must be from %v to %v, is %v", limiter.FormatPeriod(least), limiter.FormatPeriod(most), limiter.FormatPeriod(d))
		}
	}
	checkRange("timeout", c.Timeout, minTimeout, maxTimeout)
	checkRange("lookup_timeout", c.LookupTimeout, minTimeout, maxTimeout)
	checkRange("sync_ceiling", c.SyncCeiling, minCeiling, maxCeiling)
	for i, p := range c.TrustedProxies {
		if !p.IsValid() {
			report(yamlfile.Index("trusted_proxies", i), "must be a network such as 10.0.0.0/8")
		}
	}
	found = append(found, c.keyProblems()...)
	found = append(found, c.keyFromProblems()...)
	found = append(found, c.keyHeaderProblems()...)
	if err := upstream.CheckProxy(c.UpstreamProxy); err != nil {
		report("upstream_proxy", "%v", err)
	}
	found = append(found, c.Memory.problems()...)
	found = append(found, c.CORS.problems()...)
	found = append(found, c.refusalProblems()...)
	if c.Policy == nil {
		report("policy", "is required")
		return found
	}
	switch {
	case c.Policy.DefaultTier() != nil || c.rejectsUnknownKeys():
	case c.Policy.KeyLookup() != nil && c.KeyFrom.Has(keysource.TrustedHeader):
		report("policy", "IDs in a trusted_header that don't match key_lookup.prefixes would have no tier: "+
			"remove the prefixes, or set default_tier or require_known_keys in the policy")
	case c.Policy.KeyLookup() != nil:
		report("policy", "keys that don't match key_lookup.prefixes would have no tier: set default_tier or require_known_keys in the policy, "+
			"or set key_prefixes to the same prefixes")
	default:
		report("policy", "keys that are not listed in the policy would have no tier: set default_tier or require_known_keys in the policy")
	}
	switch _, err := c.AnonymousTier(); {
	case errors.Is(err, policy.ErrUnknownTier):
		report("anonymous.tier", "the policy has no tier %q", c.Anonymous.Tier)
	case err != nil:
		report("anonymous.tier", "%v", err)
	}
	return slices.Concat(found, c.modelProblems(), c.routeProblems(), c.lockoutProblems(), c.chargeProblems())
}

// How many prefixes of keys there may be, and how short and long each.
const maxKeyPrefixes, minKeyPrefix, maxKeyPrefix = 20, 2, 64

// keyProblems returns the problems of c.KeyPrefixes, or nil: there are too many, or one has a wrong length or a character that no
// key has.
func (c *Config) keyProblems() []problem {
	if len(c.KeyPrefixes) > maxKeyPrefixes {
		return []problem{{Field: "key_prefixes", Text: fmt.Sprintf("must have at most %d entries, has %d", maxKeyPrefixes, len(c.KeyPrefixes))}}
	}
	var found []problem
	for i, p := range c.KeyPrefixes {
		if len(p) < minKeyPrefix || len(p) > maxKeyPrefix || contract.KeyOf(http.Header{"X-Api-Key": {p}}) != p {
			found = append(found, problem{
				Field: yamlfile.Index("key_prefixes", i),
				Text:  fmt.Sprintf("must be %d to %d characters long, and contain only letters, digits and -._~+/=", minKeyPrefix, maxKeyPrefix),
			})
		}
	}
	return found
}

// routeProblems returns the problems of c.Routes, also of their patterns and meters, or nil. They have no Line, and may quote an
// API key. c.Policy must not be nil.
func (c *Config) routeProblems() []problem {
	var found []problem
	report := func(field, format string, args ...any) {
		found = append(found, problem{Field: field, Text: fmt.Sprintf(format, args...)})
	}
	if len(c.Routes) > maxRoutes {
		report("routes", "must have at most %d entries, has %d", maxRoutes, len(c.Routes))
		return found
	}
	for i, r := range c.Routes {
		at := yamlfile.Index("routes", i)
		found = append(found, r.meterProblems(at)...)
		found = append(found, r.showProblems(at)...)
		found = append(found, c.alsoProblems(at+".also", &r)...)
		found = append(found, c.addedMeterProblems(at, &r)...)
		if r.Unlimited && r.Run {
			report(at+".unlimited", "a route with run cannot be unlimited, because the nodes enforce the concurrency limit")
		}
		if r.Cost > uint32(limiter.MaxCost) {
			report(at+".cost", "must be from 1 to %d, is %d", limiter.MaxCost, r.Cost)
		}
		if r.MaxAnswerReservation > uint32(limiter.MaxCost) {
			report(at+".max_answer_reservation", "must be from 1 to %d, is %d", limiter.MaxCost, r.MaxAnswerReservation)
		}
		if r.MaxAnswerReservation > 0 && r.Usage == "" {
			report(at+".max_answer_reservation", "has no effect without usage, because it caps the tokens that usage reserves: "+
				"add usage to this route, or remove this field")
		}
		if r.CostHeader != "" && !httptext.IsToken(r.CostHeader) {
			report(at+".cost_header", "must be the name of a header, such as X-Request-Cost")
		}
		if r.Unlimited && (r.Cost > 0 || r.CostHeader != "") {
			report(at+".unlimited", "an unlimited route is not counted, so it cannot have cost or cost_header")
		}
		switch {
		case r.Public && r.Run:
			report(at+".public", "a route with run cannot be public, because a run needs an API key")
		case r.Public && len(r.Tiers) > 0:
			report(at+".public", "a route with tiers cannot be public, because the tier comes from the API key")
		}
		if r.PlainUsage != "" && len(c.Models) == 0 {
			report(at+".plain_usage", "would count the same tokens as usage, because no model has weights: add models, or remove this field")
		}
		found = append(found, c.tierProblems(at+".tiers", "route", r.Tiers)...)
	}
	if _, bad := NewRouteTable(c.Routes); len(bad) > 0 {
		found = append(found, bad...)
	}
	return found
}

// tierProblems returns the problems of the tiers that may use a route or a model. at is their field.
func (c *Config) tierProblems(at, what string, tiers []string) (found []problem) {
	var fix string
	if c.Policy.BuiltIn() {
		fix = ": set policy to the nodes' policy file"
	}
	for i, name := range tiers {
		found = append(found, c.unknownTier(yamlfile.Index(at, i), name)...)
	}
	if d := c.Policy.DefaultTier(); len(tiers) > 0 && c.Policy.Keys() == 0 && c.Policy.KeyLookup() == nil && d != nil && !slices.Contains(tiers, d.Name()) {
		found = append(found, problem{Field: at, Text: fmt.Sprintf(
			"no key could use this %s: the policy lists no keys, so every key has the default tier, %s%s", what, d.Name(), fix)})
	}
	return found
}

// defaultKeyPrefix is what API keys begin with, unless the configuration says otherwise.
const defaultKeyPrefix = "sk_live_"

// showProblems returns the problems of a route with ShowUsage. at is its path in the file.
func (r *Route) showProblems(at string) []problem {
	switch fields := strings.Fields(r.Pattern); {
	case !r.ShowUsage:
	case len(fields) > 0 && fields[0] != http.MethodGet:
		return []problem{{Field: at + ".pattern", Text: "must start with GET on a route with show, such as GET /v1/usage"}}
	case r.Public:
		return []problem{{Field: at + ".public", Text: "a route with show cannot be public, because it shows the usage of an API key: remove public"}}
	case r.Run || r.Unlimited || r.Cost > 0 || r.CostHeader != "" || len(r.meterNames()) > 0 || len(r.Also) > 0 || r.PassErrors || r.KeepHost:
		return []problem{{Field: at + ".show", Text: "the gateway serves this route itself and does not count it: " +
			"remove all fields except pattern, api and tiers"}}
	}
	return nil
}
