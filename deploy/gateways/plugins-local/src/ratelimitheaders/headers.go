// Package ratelimitheaders is a plugin for Traefik, which interprets it. Of a request that may pass, Traefik's forwardAuth
// puts the headers of the node's answer on the request only. This middleware, behind it, puts them on the response too.
package ratelimitheaders

import (
	"context"
	"net/http"
	"strings"
)

// names are the headers that the client gets. Traefik removes what a client sends under these names, if
// authResponseHeaders has them. They are in lower case so that a middleware behind this one can remove the API's own, which Go
// writes X-Ratelimit-Limit, and leave these.
var names = []string{"x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset", "ratelimit-policy", "ratelimit", "x-request-id"}

// Config has no settings.
type Config struct{}

// CreateConfig returns the settings that Traefik fills.
func CreateConfig() *Config { return new(Config) }

// New returns a handler that sets the headers and then calls next.
func New(_ context.Context, next http.Handler, _ *Config, _ string) (http.Handler, error) {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		dropAliases(r.Header)
		header := w.Header()
		for _, name := range names {
			if v := r.Header.Get(name); v != "" {
				header[name] = []string{v}
			}
		}
		if strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
			next.ServeHTTP(w, r) // the proxy needs the connection, which a keeper can't hand over
			return
		}
		r.Header.Del("Upgrade") // an h2c upgrade would open a tunnel that bypasses the rate limit
		next.ServeHTTP(&keeper{next: w, kept: header.Clone()}, r)
	}), nil
}

// dropAliases removes headers with names such as X_Api_Key or X.Api.Key. WSGI, CGI and PHP read them as X-Api-Key, so a client
// could otherwise send the API a key that was not counted.
func dropAliases(h http.Header) {
	for name := range h {
		if strings.ContainsAny(name, "_.!#$%&'*+^`|~") {
			delete(h, name)
		}
	}
}

// makePrivate keeps a shared cache from serving a response to anybody else.
func makePrivate(h http.Header) {
	h.Add("Cache-Control", "private")
	h.Add("Vary", "Authorization, X-Api-Key")
	for _, name := range cdnHeaders {
		delete(h, name)
	}
}

// cdnHeaders are those that CDNs obey instead of Cache-Control.
var cdnHeaders = []string{"Cdn-Cache-Control", "Cloudflare-Cdn-Cache-Control", "Surrogate-Control", "Edge-Control"}

// A keeper restores the response headers after a 1xx response, such as 100 Continue, because Go's reverse proxy clears them then.
//
// The interpreter hides a Flush method from the proxy, so a keeper flushes by itself to keep streams moving.
type keeper struct {
	next    http.ResponseWriter
	kept    http.Header
	cleared bool
}

func (k *keeper) Header() http.Header { return k.next.Header() }

func (k *keeper) WriteHeader(status int) {
	if status < http.StatusOK {
		k.cleared = true
		k.next.WriteHeader(status)
		return
	}
	header := k.next.Header()
	if k.cleared {
		for name, values := range k.kept {
			if len(header[name]) == 0 {
				header[name] = values
			}
		}
	}
	makePrivate(header)
	// A gRPC error without a body must end with its headers, which a flush would prevent.
	isStream := header.Get("Content-Length") == "" && header.Get("Grpc-Status") == ""
	k.next.WriteHeader(status)
	if isStream {
		k.flush()
	}
}

func (k *keeper) Write(data []byte) (int, error) {
	n, err := k.next.Write(data)
	k.flush()
	return n, err
}

func (k *keeper) flush() {
	_ = http.NewResponseController(k.next).Flush() // the next Write reports a broken connection
}
