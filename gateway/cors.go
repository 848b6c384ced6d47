package gateway

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/client/admit/reply"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/override"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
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

// isPreflight reports whether req is a browser's CORS preflight, which no API would take for another method.
func isPreflight(req *http.Request) bool {
	return keysource.IsPreflight(req) && override.InHead(req).IsEmpty()
}

// listsOrigin reports whether cors.origins has the page that has sent req.
func (r *rules) listsOrigin(req *http.Request) bool {
	return slices.Contains(r.CORS.Origins, config.AnyOrigin) || slices.Contains(r.CORS.Origins, req.Header.Get("Origin"))
}

// countsAsPreflight reports whether the request counts against its address's limit of preflights, and
// against no other. rule is its route. A preflight from a listed origin needs no key. Any other needs
// what each request to its route needs, and a browser can send a key only in the query.
func (in *request) countsAsPreflight(rule *route.Rule) bool {
	r, req := in.rules, in.http
	switch {
	case !isPreflight(req):
		return false
	case in.key.Text == "":
		return r.listsOrigin(req) || rule.Public && !rule.Unlimited
	}
	return !rule.Unlimited && (in.key.IsID || r.KeyFrom.Find(keysource.Request{Header: req.Header}, r.KeyPrefixes).Text == "" &&
		len(contract.Credentials(req.Header)) == 0)
}

// countPreflight returns the verdict about a preflight, which takes nothing from the limits of its key.
func (q *inquiry) countPreflight(req *admit.Request) admit.Verdict {
	if q.needsNodesStatus() {
		if v := q.askForStatus(req); !v.Allowed {
			return v
		}
	}
	if q.in.rules.LimitingOff {
		return admit.Local(req, client.Decision{Allowed: true})
	}
	q.caller.judgedByAddress = true
	return admit.Local(&admit.Request{}, q.in.rules.preflights.check(q.in.addressKey(), time.Now()))
}

// dropPreflightBody removes the body from the response to a preflight whose origin isn't listed. Nobody
// pays for a preflight, and without that setting the API may well serve OPTIONS like GET. Browsers
// don't read the body.
func (f *forwarding) dropPreflightBody(res *http.Response) {
	if !f.match.preflight || f.in.rules.listsOrigin(f.in.http) || res.Body == http.NoBody {
		return
	}
	_ = res.Body.Close()
	res.Body, res.ContentLength, res.Trailer = http.NoBody, 0, nil
	res.Header.Set("Content-Length", "0")
	res.Header.Del("Content-Encoding")
}

// preflightRoute returns the route for a preflight. It has none of the limits of the request that
// the browser asks about, but it must reach the same virtual host.
func (r *rules) preflightRoute(req *http.Request) *route.Rule {
	asked, _ := r.routes.Match(&http.Request{Method: req.Header.Get("Access-Control-Request-Method"), URL: req.URL}, override.Methods{})
	switch {
	case asked.Respond != nil:
		return asked
	case asked.Host != "" || asked.Errors != "":
		return &route.Rule{Host: asked.Host, Errors: asked.Errors}
	}
	return route.Default
}
