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
	// http2 is like direct, but speaks only HTTP/2, even without TLS.
	http2 *http.Transport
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
	t.http2.TLSClientConfig = t.direct.TLSClientConfig.Clone()
}

// newTransport returns the transport for an upstream with this scheme, http or https. proxy may
// be nil.
func newTransport(scheme string, proxy *url.URL, dial DialFunc) *Transport {
	t := &Transport{scheme: scheme, proxy: proxy}
	plain := scheme == "http"
	wrapped := withUpstreamConn(dial)
	t.direct = newDirectPool(wrapped, proxy)
	t.direct.ForceAttemptHTTP2 = true
	if plain && proxy != nil && !isSOCKS(proxy) {
		t.relayed = newPool(wrapped, proxy)
	}
	t.http2 = newDirectPool(dial, proxy) // an upstreamConn would be taken for a connection of HTTP/1
	t.http2.Protocols = new(http.Protocols)
	t.http2.Protocols.SetHTTP2(true)
	t.http2.Protocols.SetUnencryptedHTTP2(plain)
	return t
}

// newDirectPool returns a pool whose connections end at the upstream. proxy may be nil.
func newDirectPool(dial DialFunc, proxy *url.URL) *http.Transport {
	if proxy == nil || isSOCKS(proxy) {
		return newPool(dial, proxy)
	}
	return newPool(tunnelThrough(proxy, dial), nil)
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
		if connected := connectedOf(r); connected != nil && keptFromUpstream(res) {
			connected.Store(false)
		}
		return nil, refusedByProxy(t.proxy, "the request", res.StatusCode)
	}
	return res, blameProxy(t.proxy, err)
}

// RoundTripHTTP2 is RoundTrip for a request that needs HTTP/2, such as a gRPC call.
func (t *Transport) RoundTripHTTP2(r *http.Request) (*http.Response, error) {
	res, err := deliver(t.http2, r)
	return res, blameProxy(t.proxy, err)
}

// CloseIdleConnections closes the connections that no request is using.
func (t *Transport) CloseIdleConnections() {
	t.direct.CloseIdleConnections()
	t.http2.CloseIdleConnections()
	if t.relayed != nil {
		t.relayed.CloseIdleConnections()
	}
}
