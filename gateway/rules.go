package gateway

import (
	"net/http"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/internal/tokens"
	"github.com/overten/sluice/gateway/route"
)

// rules are a valid Config and what is computed from it. They never change. A request keeps the rules that it began
// with.
type rules struct {
	config.Config
	keys       *apikey.Form
	routes     *route.Table
	prices     *tokens.PriceList // nil: the configuration has no models
	anonymous  config.AnonymousTier
	addresses  *addressCounter // counts addresses if the node cannot
	preflights *addressCounter // counts preflights, of which each request of a page may need one
	usageReads *addressCounter // counts reads of usage by key; nil: no route has Respond
	wrongKeys  *addressCounter // counts wrong keys if the nodes can't: see wrongkey.go

	templates    template.Needs // of Responses
	keyHeaders   string         // that may have a key, as a list for Vary
	defaultHost  route.Host
	hasCustomers bool
}

// newRules returns the rules for cfg, or an error with the problems of cfg. It does not put them in force. old are the present
// rules, or &rules{} at the start; never nil. The new rules share the counts of addresses with old.
func newRules(cfg config.Config, old *rules) (*rules, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if old.Policy != nil {
		cfg.Policy = cfg.Policy.KeepingTiersOf(old.Policy)
	}
	r := &rules{Config: cfg, keys: apikey.NewForm(cfg.KeyPrefixes), prices: tokens.NewPriceList(cfg.Models)}
	r.routes, _ = cfg.Table()            // validate found no problems
	r.anonymous, _ = cfg.AnonymousTier() // validate found it
	var err error
	if r.addresses, err = old.addresses.withTier(r.anonymous.Local); err != nil {
		return nil, err
	}
	rateLimits, err := rateLimitsOf(r.anonymous.Local)
	if err != nil {
		return nil, err
	}
	if r.wrongKeys, err = old.wrongKeys.withTier(rateLimits); err != nil {
		return nil, err
	}
	r.keyHeaders, r.hasCustomers = cfg.KeyFrom.Vary(), cfg.Policy.HasCustomers()
	r.templates = cfg.Responses.Needs()
	if r.usageReads, err = newUsageReads(cfg.Routes, old.usageReads); err != nil {
		return nil, err
	}
	preflightLimits, err := cfg.PreflightLimits()
	if err != nil {
		return nil, err
	}
	r.preflights, err = old.preflights.withTier(preflightLimits)
	return r, err
}

// trusts reports whether the peer that sent req is a trusted proxy.
func (r *rules) trusts(req *http.Request) bool { return route.IsTrusted(req, r.TrustedProxies) }

// addressKeyOf returns the key under which the client that sent req is counted by its address.
func (r *rules) addressKeyOf(req *http.Request) string {
	return route.AddressKey(req, r.TrustedProxies)
}

func (r *rules) routeSettings() route.Settings {
	return route.Settings{Policy: r.Policy, AddressTier: r.anonymous.Local, TrustedProxies: r.TrustedProxies, LimitingOff: r.LimitingOff}
}
