package upstream

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpproxy"
)

// proxyFromEnvironment is the value of upstream_proxy that selects HTTPS_PROXY or HTTP_PROXY.
const proxyFromEnvironment = "environment"

// tunnelTimeout is how long a proxy may take to open a tunnel.
const tunnelTimeout = 10 * time.Second

// proxyPorts has the supported schemes of proxies, with their default ports.
var proxyPorts = map[string]string{"http": "80", "https": "443", "socks5": "1080", "socks5h": "1080"}

func isSOCKS(proxy *url.URL) bool { return strings.HasPrefix(proxy.Scheme, "socks") }

// parseProxy returns the URL of a proxy. The error quotes nothing of text, which may have a password.
func parseProxy(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err == nil && proxyPorts[u.Scheme] != "" && u.Hostname() != "" && !strings.Contains(u.Host, ",") &&
		strings.Trim(u.Path, "/") == "" && u.RawQuery == "" && u.Fragment == "" {
		if port, err := strconv.ParseUint(cmp.Or(u.Port(), "1"), 10, 16); err == nil && port > 0 {
			return u, nil
		}
	}
	return nil, errors.New("must be one http, https or socks5 URL without a path, such as http://proxy.internal:3128 or " +
		"http://USER:PASSWORD@proxy.internal:3128 (percent-encode special characters in the password, such as %2F for /)")
}

// proxyName returns the URL of proxy without its user and password.
func proxyName(proxy *url.URL) string { return proxy.Scheme + "://" + proxy.Host }

// ProxyName returns setting, a value of upstream_proxy, without its user and password. It returns ""
// if the setting is empty or invalid.
func ProxyName(setting string) string {
	if setting == proxyFromEnvironment {
		return setting
	}
	if proxy, err := parseProxy(setting); err == nil {
		return proxyName(proxy)
	}
	return ""
}

// CheckProxy returns an error if setting is not a valid value of upstream_proxy. The error quotes
// nothing of the setting.
func CheckProxy(setting string) error {
	if setting == "" || setting == proxyFromEnvironment {
		return nil
	}
	if _, err := parseProxy(setting); err != nil {
		return fmt.Errorf("%w, or the word environment", err)
	}
	return nil
}

// chooseProxy returns the proxy that setting, the value of upstream_proxy, selects for upstream,
// or nil for none. It logs the choice.
func chooseProxy(setting string, upstream *url.URL, log *slog.Logger) (proxy *url.URL, err error) {
	switch setting {
	case "":
	case proxyFromEnvironment:
		proxy, err = environmentProxy(upstream, log)
	default:
		proxy, err = parseProxy(setting)
	}
	if proxy != nil {
		log.Info("connecting to the upstream through a proxy", "proxy", proxyName(proxy))
	}
	return proxy, err
}

func environmentProxy(upstream *url.URL, log *slog.Logger) (*url.URL, error) {
	env := httpproxy.FromEnvironment()
	variable, text := "HTTP_PROXY", env.HTTPProxy
	if upstream.Scheme == "https" {
		variable, text = "HTTPS_PROXY", env.HTTPSProxy
	}
	const unused = "upstream_proxy is set to environment, but the gateway is connecting to the upstream directly"
	if text == "" {
		log.Warn(unused, "cause", variable+" is not set")
		return nil, nil
	}
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	proxy, err := parseProxy(text)
	if err != nil {
		return nil, fmt.Errorf("%s %w", variable, err)
	}
	exceptions := httpproxy.Config{HTTPProxy: text, HTTPSProxy: text, NoProxy: env.NoProxy}
	if chosen, _ := exceptions.ProxyFunc()(upstream); chosen == nil { // it fails only in CGI programs
		log.Warn(unused, "cause", "the upstream is in NO_PROXY, or is a loopback address")
		return nil, nil
	}
	return proxy, nil
}

// needsTunnel reports whether r cannot be handed to a proxy as a plain request. The proxy would
// take a kept Host for the destination, so that clients could choose it. It would drop an Upgrade,
// and may answer TRACE with the request's headers, which include its password.
func needsTunnel(r *http.Request) bool {
	return r.Host != "" && r.Host != r.URL.Host || r.Header.Get("Upgrade") != "" || r.Method == http.MethodTrace
}

// tunnelThrough returns a DialFunc whose connections are CONNECT tunnels through an HTTP proxy.
// http.Transport has such tunnels only for https upstreams.
func tunnelThrough(proxy *url.URL, dial DialFunc) DialFunc {
	proxyAddress := net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), proxyPorts[proxy.Scheme]))
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, proxyAddress)
		if err != nil {
			return nil, unreachableProxy(proxy, err)
		}
		if proxy.Scheme == "https" {
			conn = tls.Client(conn, &tls.Config{ServerName: proxy.Hostname(), MinVersion: tls.VersionTLS12})
		}
		if err := openTunnel(conn, proxy, address); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return conn, nil
	}
}

// openTunnel asks the proxy at the other end of conn for a tunnel to address.
func openTunnel(conn net.Conn, proxy *url.URL, address string) error {
	_ = conn.SetDeadline(time.Now().Add(tunnelTimeout)) // on a broken connection the write fails too
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if user := proxy.User; user != nil {
		password, _ := user.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := req.Write(conn); err != nil {
		return unreachableProxy(proxy, err)
	}
	// The buffer takes no bytes of the upstream, which is silent until it gets a request.
	res, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxResponseHeader)), req) //nolint:bodyclose // the body is the tunnel
	if _, ok := errors.AsType[net.Error](err); ok {
		return unreachableProxy(proxy, err)
	} else if err != nil { // it may quote the response, and that may echo the password
		return &ProxyError{proxy, "sent no HTTP response to CONNECT: check the scheme and the port in upstream_proxy"}
	}
	if res.StatusCode/100 != 2 {
		return refusedByProxy(proxy, "a tunnel (CONNECT) to "+address, res.StatusCode)
	}
	return conn.SetDeadline(time.Time{})
}

// isProxyRefusal reports whether res, the response to a relayed request, is recognizably the
// proxy's own error. Proxy-Status is defined by RFC 9209.
// Without a tunnel, the proxy's other errors look like errors of the upstream.
func isProxyRefusal(res *http.Response) bool {
	if res.StatusCode == http.StatusUnauthorized && strings.Contains(res.Header.Get("Www-Authenticate"), `realm="Tinyproxy"`) {
		return true // that is how Tinyproxy rejects a wrong password
	}
	return res.StatusCode == http.StatusProxyAuthRequired || res.StatusCode >= 400 &&
		(res.Header.Get("X-Squid-Error") != "" || strings.Contains(strings.Join(res.Header["Proxy-Status"], ","), "error="))
}

// keptFromUpstream reports whether res, an error of the proxy, shows that the proxy has not sent the request
// on. After other errors, such as a timeout of the response, it may have.
func keptFromUpstream(res *http.Response) bool {
	if res.StatusCode == http.StatusProxyAuthRequired || res.StatusCode == http.StatusUnauthorized {
		return true
	}
	said := res.Header.Get("X-Squid-Error") + strings.Join(res.Header["Proxy-Status"], ",")
	return slices.ContainsFunc([]string{
		"ERR_ACCESS_DENIED", "ERR_CONNECT_FAIL", "ERR_DNS_FAIL",
		"error=dns_", "error=destination_", "error=connection_refused", "error=connection_timeout", "error=http_request_denied",
	}, func(cause string) bool { return strings.Contains(said, cause) })
}

// A ProxyError says why the proxy did not take a request to the upstream.
type ProxyError struct {
	proxy *url.URL
	cause string // continues a sentence that begins with the proxy
}

func (e *ProxyError) Error() string { return "the proxy " + proxyName(e.proxy) + " " + e.cause }

func unreachableProxy(proxy *url.URL, err error) error {
	return &ProxyError{proxy, fmt.Sprintf("cannot be used: %v (check upstream_proxy)", err)}
}

func refusedByProxy(proxy *url.URL, what string, status int) error {
	fix := "check that the proxy allows the upstream's host and port, and can reach them"
	if status == http.StatusProxyAuthRequired || status == http.StatusUnauthorized {
		fix = "add a valid user and password to the proxy URL, as in http://USER:PASSWORD@" + proxy.Host
	}
	return &ProxyError{proxy, fmt.Sprintf("rejected %s with status %d: %s", what, status, fix)}
}

// blameProxy returns a *ProxyError if err says that http.Transport failed to connect through proxy.
// Otherwise it returns err, which may be nil.
func blameProxy(proxy *url.URL, err error) error {
	if proxy == nil || err == nil {
		return err
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && (op.Op == "proxyconnect" || strings.HasPrefix(op.Op, "socks")) {
		return unreachableProxy(proxy, op.Err)
	}
	return err
}
