package gateway_test

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

const proxyUser = "me:hush%2F1@"

// startProxy returns the host and port of a proxy that needs the password of proxyUser, and a
// channel with the method and destination of each request that it accepts. It answers plain
// requests itself, with "relayed".
func startProxy(t *testing.T, n network) (string, <-chan string) {
	seen := make(chan string, 10)
	proxy := newUpstream(t, n, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("me:hush/1")) {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		if seen <- r.Method + " " + r.URL.Host; r.Method != http.MethodConnect {
			io.WriteString(w, "relayed")
			return
		}
		upstream, err := n.DialContext(r.Context(), "tcp", r.Host)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer upstream.Close()
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			defer upstream.Close()
			io.Copy(upstream, conn)
		}()
		io.Copy(conn, upstream)
	})
	proxy.Start()
	return proxy.Listener.Addr().String(), seen
}

func TestRequestsGoThroughTheProxy(t *testing.T) {
	for _, c := range []struct{ protocol, method, path, proxyGets, want string }{
		{"http", "GET", "/", "GET", "relayed"},
		{"http", "GET", "/keep", "CONNECT", "HTTP/1.1 customer.example"},
		{"http", "TRACE", "/", "CONNECT", "HTTP/1.1 UPSTREAM"},
		{"https", "GET", "/", "CONNECT", "HTTP/1.1 UPSTREAM"},
		{"h2", "GET", "/keep", "CONNECT", "HTTP/2.0 customer.example"},
	} {
		runInBubble(t, fmt.Sprint(c), func(t *testing.T) {
			network := newMemoryNetwork(t)
			proxy, seen := startProxy(t, network)
			upstream := newUpstream(t, network, func(w http.ResponseWriter, r *http.Request) {
				io.WriteString(w, r.Proto+" "+r.Host+r.Header.Get("Proxy-Authorization"))
			})
			startOver(upstream, c.protocol)
			r := newRig(t, setup{network: network, at: upstream.URL, config: func(c *config.Config) {
				c.UpstreamProxy = "http://" + proxyUser + proxy
				c.Routes = []route.Rule{{Pattern: "/", Host: route.UpstreamHost}, {Pattern: "/keep", Host: route.KeepHost}}
			}})
			if c.protocol != "http" {
				r.gateway.TrustUpstream(upstream.Certificate())
			}
			req, _ := http.NewRequestWithContext(t.Context(), c.method, r.url+c.path, nil)
			req.Host, req.Header = "customer.example", http.Header{"X-Api-Key": {free}}
			address := upstream.Listener.Addr().String()
			if got := r.do(t, req).body; string(got) != strings.ReplaceAll(c.want, "UPSTREAM", address) {
				t.Fatalf("got %s, want %s", got, c.want)
			}
			if got, want := <-seen, c.proxyGets+" "+address; got != want {
				t.Errorf("the proxy got %s, want %s", got, want)
			}
		})
	}
}

func TestWebSocketThroughTheProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newMemoryNetwork(t)
		proxy, seen := startProxy(t, network)
		r := newRig(t, setup{
			network: network, raw: "HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhello\n",
			config: func(c *config.Config) { c.UpstreamProxy = "http://" + proxyUser + proxy },
		})
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: a\r\nX-Api-Key: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", free)
		in := bufio.NewReader(conn)
		if res, err := http.ReadResponse(in, nil); err != nil || res.StatusCode != 101 {
			t.Fatal(res, err)
		}
		if line, _ := in.ReadString('\n'); line != "hello\n" || !strings.HasPrefix(<-seen, "CONNECT") {
			t.Errorf("got %q, want hello through a tunnel", line)
		}
	})
}

func TestFailuresOfTheProxy(t *testing.T) {
	for _, c := range []struct{ scheme, response, want string }{
		{"http", "HTTP/1.1 407 hush", "rejected the request with status 407: add a valid user"},
		{"https", "HTTP/1.1 407 hush", "with status 407: add a valid user"},
		{"http", "HTTP/1.1 403 hush\r\nX-Squid-Error: ERR_ACCESS_DENIED 0", "with status 403: check that the proxy allows"},
		{"http", "HTTP/1.1 401 hush\r\nWWW-Authenticate: Basic realm=\"Tinyproxy\"", "with status 401: add a valid user"},
		{"https", "HTTP/1.1 401 hush", "with status 401: add a valid user"},
		{"https", "HTTP/1.1 403 hush", "(CONNECT) to api.example:443 with status 403"},
		{"https", "hush", "sent no HTTP response"},
		{"http", "", "cannot be used"},
		{"https", "", "cannot be used"},
	} {
		runInBubble(t, fmt.Sprint(c), func(t *testing.T) {
			network, proxy := newMemoryNetwork(t), nowhere
			if c.response != "" {
				proxy = startRawUpstream(t, network, c.response+"\r\nContent-Length: 0\r\n\r\n")
			}
			r := newRig(t, setup{network: network, at: c.scheme + "://api.example", config: func(c *config.Config) {
				c.UpstreamProxy = strings.Replace(proxy, "//", "//"+proxyUser, 1)
			}})
			r.request(t, "GET", "/", free, nil).wantError(t, contract.UpstreamError)
			r.logs.want(t, "upstream_proxy failed", 1)
			if log := r.logs.String(); !strings.Contains(log, c.want) || strings.Contains(log, "hush") {
				t.Errorf("want %q and no password in the log:\n%s", c.want, log)
			}
		})
	}
}

func TestProxyOfTheEnvironment(t *testing.T) {
	t.Setenv("HTTPS_PROXY", proxyUser+"secure.example:3128")
	t.Setenv("https_proxy", proxyUser+"secure.example:3128")
	for _, c := range []struct{ setting, upstream, httpProxy, want string }{
		{"", "https://api.example", "", ""},
		{"environment", "https://api.example", "", `"proxy":"http://secure.example:3128"`},
		{"environment", "http://api.example", "socks5://plain.example", `"proxy":"socks5://plain.example"`},
		{"environment", "http://api.example", "", "HTTP_PROXY is not set"},
		{"environment", "https://api.internal", "", "is in NO_PROXY"},
		{"environment", "http://api.example", "http://me:hush%@a", "upstream_proxy: HTTP_PROXY must be"},
	} {
		for name, value := range map[string]string{"HTTP_PROXY": c.httpProxy, "NO_PROXY": ".internal"} {
			t.Setenv(name, value)
			t.Setenv(strings.ToLower(name), value)
		}
		cfg, log := config.Default(), &logs{}
		cfg.UpstreamProxy = c.setting
		upstream, _ := url.Parse(c.upstream)
		_, err := gateway.New(cfg, upstream, struct{ gateway.Limiter }{}, slog.New(slog.NewJSONHandler(log, nil)))
		got := fmt.Sprint(log, err)
		if !strings.Contains(got, c.want) || strings.Contains(got, "hush") || c.want == "" && strings.Contains(got, "proxy") {
			t.Errorf("%v: %s", c, got)
		}
	}
}

func TestANewProxyNeedsARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{})
		f.write(t, "gateway.yaml", followedConfig+"upstream_proxy: http://"+proxyUser+"proxy.example\n")
		f.hangUp()
		if log := f.logs.String(); !strings.Contains(log, `"fields":"upstream_proxy"`) || strings.Contains(log, "hush") {
			t.Error(log)
		}
	})
}
