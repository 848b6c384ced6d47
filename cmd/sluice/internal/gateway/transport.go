package gateway

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"time"
)

const (
	dialTimeout      = 5 * time.Second
	handshakeTimeout = 5 * time.Second
)

var upstreamDialer = net.Dialer{Timeout: dialTimeout}

// A dialFunc opens a connection, like net.Dialer.DialContext.
type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// An upstreamTransport sends requests to the upstream, through upstream_proxy if there is one.
// It is safe for concurrent use.
type upstreamTransport struct {
	proxy *url.URL // nil: none
	// direct has connections that end at the upstream. With a proxy they are tunnels.
	direct *http.Transport
	// relayed hands plain HTTP requests to the proxy, because many proxies allow tunnels only to
	// port 443. It is nil unless an http upstream is behind an HTTP proxy.
	relayed *http.Transport
}

// newTransport returns the transport for an upstream with this scheme, http or https. proxy may
// be nil.
func newTransport(scheme string, proxy *url.URL, dial dialFunc) *upstreamTransport {
	t := &upstreamTransport{proxy: proxy}
	plain := scheme == "http"
	dial = withUpstreamConn(dial, plain)
	switch {
	case proxy == nil:
		t.direct = newPool(dial, nil)
	case isSOCKS(proxy):
		t.direct = newPool(dial, proxy)
	default:
		t.direct = newPool(tunnelThrough(proxy, dial), nil)
		if plain {
			t.relayed = newPool(dial, proxy)
		}
	}
	t.direct.ForceAttemptHTTP2 = true
	return t
}

func newPool(dial dialFunc, proxy *url.URL) *http.Transport {
	return &http.Transport{
		Proxy:                  http.ProxyURL(proxy),
		DialContext:            dial,
		TLSHandshakeTimeout:    handshakeTimeout,
		MaxIdleConnsPerHost:    256,
		IdleConnTimeout:        90 * time.Second,
		ExpectContinueTimeout:  time.Second,
		MaxResponseHeaderBytes: maxResponseHeader,
		DisableCompression:     true, // bodies pass as they are
	}
}

const maxResponseHeader = 1 << 20

// RoundTrip sends r and returns when the response's header has arrived. If the proxy is the cause
// of a failure, the error is a *proxyError.
func (t *upstreamTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.relayed == nil || needsTunnel(r) {
		res, err := deliver(t.direct, r)
		return res, blameProxy(t.proxy, err)
	}
	res, err := deliver(t.relayed, r)
	if err == nil && isProxyRefusal(res) {
		_ = res.Body.Close()
		return nil, refusedByProxy(t.proxy, "the request", res.StatusCode)
	}
	return res, blameProxy(t.proxy, err)
}

// CloseIdleConnections closes the connections that no request is using.
func (t *upstreamTransport) CloseIdleConnections() {
	t.direct.CloseIdleConnections()
	if t.relayed != nil {
		t.relayed.CloseIdleConnections()
	}
}
