package gateway

import (
	"maps"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/web/httptext"
)

// Proxies send these request headers to tell an upstream who the client is and what it asked for. From a client
// they are forged. The names have the form that httptext.PlainName returns.
var (
	proxyHeaders = httptext.HeaderSet{
		Names: []string{
			"forwarded", "x-forwarded", "x-rewrite-url", "x-host", "x-scheme", "x-url-scheme", "x-https", "front-end-https", "fastly-ssl",
			"remote-addr", "x-remote-addr", "x-remote-ip", "x-real-port", "x-originating-ip", "x-proxyuser-ip",
			"x-appengine-user-ip", "x-azure-clientip", "x-azure-socketip",
			"client-cert", "client-cert-chain", "x-client-cert", "remote-user", "x-remote-user", "x-webauth-user",
		},
		Prefixes: []string{
			"x-forwarded-", "x-original-", "x-ssl-", "ssl-client-", "x-auth-request-", "x-envoy-", "x-arr-", "cf-", "cloudfront-",
		},
	}
	// Such as those of True-Client-IP and X-Vercel-Forwarded-For.
	proxyHeaderSuffixes = []string{"client-ip", "real-ip", "connecting-ip", "forwarded-for", "forwarded-host", "forwarded-proto"}
)

// fromProxy reports whether only a proxy may set the request header name. name must have the form that httptext.PlainName
// returns.
func fromProxy(name string) bool {
	return proxyHeaders.Has(name) ||
		slices.ContainsFunc(proxyHeaderSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

// removeForged removes from h all headers that an upstream would believe to come from the gateway or another proxy.
// It also removes Proxy, which CGI programs take for the address of a proxy to use.
func removeForged(h http.Header) {
	for name := range h {
		plain := httptext.PlainName(name)
		if plain == "proxy" || plain == "x-request-id" || strings.HasPrefix(plain, "x-ratelimit-") || fromProxy(plain) {
			delete(h, name)
		}
	}
}

// forwardedHeaders sets the headers of pr.Out that describe the client, such as X-Forwarded-For. First it removes from the
// header and trailer all that only a proxy or the gateway may set, so set the request id and the lease afterwards. trusted
// says that the peer is a trusted proxy. Then that proxy's headers pass, but only in their usual spelling: a client may have
// sent other spellings through the proxy.
func forwardedHeaders(pr *httputil.ProxyRequest, trusted bool) {
	removeForged(pr.Out.Header)
	removeForged(pr.Out.Trailer)
	if !trusted {
		pr.SetXForwarded()
		return
	}
	said := http.Header{}
	for name, values := range pr.In.Header { // those that Connection names are gone from pr.Out
		if plain := httptext.PlainName(name); fromProxy(plain) && strings.EqualFold(plain, name) {
			said[name] = values
		}
	}
	pr.Out.Header["X-Forwarded-For"] = said["X-Forwarded-For"] // to be appended to
	pr.SetXForwarded()
	delete(said, "X-Forwarded-For")
	maps.Copy(pr.Out.Header, said)
}
