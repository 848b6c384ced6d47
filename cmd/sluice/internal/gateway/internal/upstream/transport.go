package upstream

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"time"
)

const (
	dialTimeout      = 5 * time.Second
	handshakeTimeout = 5 * time.Second
)

// A DialFunc opens a connection, like net.Dialer.DialContext.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// A Transport sends requests to the upstream, through upstream_proxy if there is one.
// It is safe for concurrent use.
type Transport struct {
	scheme string   // of the upstream
	proxy  *url.URL // nil: none
	// direct has connections that end at the upstream. With a proxy they are tunnels.
	direct *http.Transport
	// relayed hands plain HTTP requests to the proxy, because many proxies allow tunnels only to
	// port 443. It is nil unless an http upstream is behind an HTTP proxy.
	relayed *http.Transport
}

// New returns a Transport for the upstream at target, an http or https URL. proxySetting is the value
// of upstream_proxy: empty, the URL of a proxy, or "environment". New logs which proxy it uses, and
// returns an error if that proxy's URL is invalid.
func New(target *url.URL, proxySetting string, log *slog.Logger) (*Transport, error) {
	proxy, err := chooseProxy(proxySetting, target, log)
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	return newTransport(target.Scheme, proxy, dialer.DialContext), nil
}

// WithDial returns a new Transport for the same upstream and proxy that opens its connections with
// dial. It is for tests.
func (t *Transport) WithDial(dial DialFunc) *Transport { return newTransport(t.scheme, t.proxy, dial) }

// SetRootCAs makes t trust these CAs for the upstream's certificate, instead of the system's. It is
// for tests, which must call it before the first request.
func (t *Transport) SetRootCAs(roots *x509.CertPool) {
	t.direct.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
}

// newTransport returns the transport for an upstream with this scheme, http or https. proxy may
// be nil.
func newTransport(scheme string, proxy *url.URL, dial DialFunc) *Transport {
	t := &Transport{scheme: scheme, proxy: proxy}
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

func newPool(dial DialFunc, proxy *url.URL) *http.Transport {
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
// of a failure, the error is a *ProxyError.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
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
func (t *Transport) CloseIdleConnections() {
	t.direct.CloseIdleConnections()
	if t.relayed != nil {
		t.relayed.CloseIdleConnections()
	}
}
