package gateway

import (
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/client/admit/reply"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

// The headers of CORS that the gateway writes.
const (
	headerAllowOrigin      = "Access-Control-Allow-Origin"
	headerAllowCredentials = "Access-Control-Allow-Credentials"
	headerExpose           = "Access-Control-Expose-Headers"
)

// exposed are the headers that scripts may read on any answer.
var exposed = strings.Split(reply.Exposed, ", ")

// allowPage sets the headers in h that let a page read a response, if c allows the page. h is the response's header, and origin
// the Origin of the request, or "". Without c.Origins all pages are allowed. The gateway must have written the body of the
// response: such a body does not depend on cookies, so the page may send cookies too.
func allowPage(c config.CORS, h http.Header, origin string) {
	if len(c.Origins) == 0 || slices.Contains(c.Origins, config.AnyOrigin) {
		h[headerAllowOrigin] = []string{config.AnyOrigin}
		exposeHeaders(h)
		return
	}
	h.Add("Vary", "Origin")
	if slices.Contains(c.Origins, origin) {
		h.Set(headerAllowOrigin, origin)
		h.Set(headerAllowCredentials, "true")
		exposeHeaders(h)
	}
}

// exposeHeaders adds the contract's headers, and the names in more, to Access-Control-Expose-Headers in h, the header of a
// response. Names that are there stay, and are not added again.
func exposeHeaders(h http.Header, more ...string) {
	if len(more) == 0 && h[headerExpose] == nil { // as with every rejection
		h[headerExpose] = []string{reply.Exposed}
		return
	}
	var names []string
	for _, value := range h.Values(headerExpose) {
		for name := range strings.SplitSeq(value, ",") {
			if name = strings.TrimSpace(name); name != "" {
				names = append(names, name)
			}
		}
	}
	for _, name := range slices.Concat(exposed, more) {
		if !slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) }) {
			names = append(names, name)
		}
	}
	h.Set(headerExpose, strings.Join(names, ", "))
}

// preflight reports whether req is a preflight from an allowed page. With a preflight a browser asks whether the page
// may send another request. It has no key, no body and no headers of the page.
func (r *rules) preflight(req *http.Request) bool {
	origin := req.Header.Get("Origin")
	if req.Method != http.MethodOptions || origin == "" || req.Header.Get("Access-Control-Request-Method") == "" ||
		req.ContentLength != 0 || req.Header.Get("Upgrade") != "" || len(route.MethodOverrides(req.Header)) > 0 {
		return false
	}
	return slices.Contains(r.CORS.Origins, config.AnyOrigin) || slices.Contains(r.CORS.Origins, origin)
}

// preflightRoute returns the route for a preflight. It has none of the limits of the request that
// the browser asks about, but it must reach the same virtual host.
func (r *rules) preflightRoute(req *http.Request) *route.Rule {
	asked, _ := r.routes.Match(&http.Request{Method: req.Header.Get("Access-Control-Request-Method"), URL: req.URL})
	switch {
	case asked.ShowUsage:
		return asked
	case asked.Host != "" || asked.Errors != "":
		return &route.Rule{Host: asked.Host, Errors: asked.Errors}
	}
	return route.Default
}
