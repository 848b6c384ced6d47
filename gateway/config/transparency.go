package config

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/overten/sluice/gateway/route"
)

// This file reads the settings "errors" and "host", and chooses their defaults.

// errors returns the value of a field errors, or "" if f is absent.
func (d *decoder) errors(f field) route.Errors {
	var word string
	if f.Given() && f.Value.Tag == "!!bool" {
		word = f.Value.Value
	} else if !d.text(f, &word) {
		return ""
	}
	if !slices.Contains([]route.Errors{route.PassErrors, route.Replace5xx, route.ReplaceErrors}, route.Errors(word)) {
		d.Report(f, "must be pass, replace_5xx or replace, is %q", word)
	}
	return route.Errors(word)
}

// host returns the value of a route's field host, or "" if f is absent.
func (d routeDecoder) host(f field) route.Host {
	switch {
	case !f.Given():
		return ""
	case d.choice(f, string(route.UpstreamHost), string(route.KeepHost)):
		return route.KeepHost
	}
	return route.UpstreamHost
}

// ErrorsOn returns what clients get of the upstream's errors on the route r. Without a policy file,
// the gateway enforces the sample API's contract, which has its own errors.
func (c *Config) ErrorsOn(r *route.Rule) route.Errors {
	if c.Policy.BuiltIn() {
		return cmp.Or(r.Errors, c.Errors, route.ReplaceErrors)
	}
	return cmp.Or(r.Errors, c.Errors, route.Replace5xx)
}

// DefaultHost returns the header Host for the upstream on routes that don't choose one.
//
// An API that builds links needs the client's. But a server that is called by its name or with TLS may
// serve several sites, and a provider or a model server may reject a name that isn't its own.
func (c *Config) DefaultHost(upstream *url.URL) route.Host {
	_, err := netip.ParseAddr(upstream.Hostname())
	isNameless := upstream.Scheme == "http" && (err == nil || strings.EqualFold(upstream.Hostname(), "localhost"))
	if isNameless && c.UpstreamKey == "" && !slices.ContainsFunc(c.Routes, func(r route.Rule) bool { return r.API != "" }) {
		return route.KeepHost
	}
	return route.UpstreamHost
}
