//go:build gateways

package gateways_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// What the API gets in Host and X-Forwarded-* is the operator's choice, and never the client's.
func TestNginxForwardingHeaders(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		settings                  edit
		host, forwardedFor, proto string // host "": as the client sent it
	}{
		"as shipped":             {nil, "", "127.0.0.1", "http"},
		"behind a load balancer": {edit{"# set $sluice_forwarded", "set $sluice_forwarded"}, "", "203.0.113.7, 127.0.0.1", "https"},
		"another host":           {inLocation("set $sluice_host api.internal;"), "api.internal", "127.0.0.1", "http"},
		"a location's own lines": {inLocation(`proxy_set_header Host $host;
			proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
			include sluice-location.conf;`), "127.0.0.1", "203.0.113.7, 127.0.0.1", "https"},
	} {
		t.Run(name, func(t *testing.T) {
			node := startNode(t)
			s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
			s.edits = []edit{c.settings}
			g := nginx.start(t, s)
			r := g.send(t, "GET", "/api/items", newKey(), "", "X-Forwarded-For", "203.0.113.7", "X-Forwarded-Proto", "https").received(t)
			if c.host == "" {
				c.host = strings.TrimPrefix(g.url, "http://")
			}
			got := slices.Concat([]string{r.Host}, r.Header["X-Forwarded-For"], r.Header["X-Forwarded-Proto"])
			if want := []string{c.host, c.forwardedFor, c.proto}; !slices.Equal(got, want) {
				t.Errorf("the API got %q, want %q", got, want)
			}
			clientsSteerNothing(t, g)
			countsTheKeyThatTheAPIGets(t, g)
			sendsOneOfEachHeader(t, g)
		})
	}
}

// Health checks often use HTTP/1.0 without a Host header. nginx calls the API with HTTP/1.1, which needs one.
func TestNginxSendsAHostIfTheClientDoesNot(t *testing.T) {
	t.Parallel()
	node := startNode(t)
	g := nginx.start(t, before(node.Addr(), node.HTTPAddr(), startAPI(t).at))
	conn, err := net.Dial("tcp", strings.TrimPrefix(g.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET /api/items HTTP/1.0\r\nX-Api-Key: %s\r\n\r\n", newKey())
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		t.Errorf("got %d %q", resp.StatusCode, body)
	}
}

// A header that sluice-server.conf sends to the API is either in sluice-location.conf too, or one
// that such a location is free to choose.
func TestNginxLocationFileIsComplete(t *testing.T) {
	texts := nginx.read(t)
	free := []string{"Connection", "Upgrade", "Host", "X-Forwarded-For", "X-Forwarded-Proto", "Authorization"}
	location := strings.Join(strings.Fields(texts["sluice-location.conf"]), " ")
	for _, m := range regexp.MustCompile(`(?m)^proxy_set_header (\S+) +(\S+);`).FindAllStringSubmatch(texts["sluice-server.conf"], -1) {
		if !slices.Contains(free, m[1]) && !strings.Contains(location, m[1]+" "+m[2]+";") {
			t.Errorf("sluice-location.conf lacks %q", m[0])
		}
	}
}
