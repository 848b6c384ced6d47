//go:build gateways

package gateways_test

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/net/websocket"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

// The API and its client get the same request id. The client gets one of each header, though the API sets its own.
func sendsOneOfEachHeader(t *testing.T, g *gateway) {
	for sent, keeps := range map[string]bool{"": false, "client-7": true, "not a valid one": false} {
		a := g.send(t, "GET", "/api/items", newKey(), "", "X-Request-Id", sent)
		a.wants(t, 200, "X-RateLimit-Limit", "2", "RateLimit", `"60s";a=1;w=60`)
		id := a.received(t).Header.Get("X-Request-Id")
		if id == "" || (id == sent) != keeps {
			t.Errorf("id %q: the API got %q", sent, id)
		}
		a.wants(t, 200, "X-Request-Id", id)
	}
}

// An API that takes a request and fails does not get it again. Only nginx may repeat a DELETE, as HTTP allows, if it had kept the connection
// from an earlier request.
func repeatsNothing(t *testing.T, g *gateway) {
	methods := []string{"POST", "PATCH", "DELETE"}
	if g.name == "nginx" {
		methods = methods[:2]
	}
	for _, method := range methods {
		path := fmt.Sprint("/api/hangup/", keys.Add(1))
		if a, err := g.try(t, method, path, newKey(), ""); err == nil && a.status < 500 {
			t.Errorf("%s: %d", method, a.status)
		}
		if n := len(g.api.requests(path)); n != 1 {
			t.Errorf("the API got a %s %d times", method, n)
		}
	}
}

// The API gets the host that the client asked.
func passesHost(t *testing.T, g *gateway) {
	a := g.send(t, "GET", "/api/items", newKey(), "")
	if host := a.received(t).Host; "http://"+host != g.url {
		t.Errorf("the client asked %s, and the API gets %q", g.url, host)
	}
}

var upload = strings.Repeat("u", 5<<20)

// Uploads are the API's to refuse.
func passesUploads(t *testing.T, g *gateway) {
	a := g.send(t, "POST", "/api/items", newKey(), upload)
	a.wants(t, 200)
	if got := a.received(t).Body; got != upload {
		t.Errorf("the API got %d bytes of %d", len(got), len(upload))
	}
}

// Proxies that are written in Go clear the response's headers when they forward a 1xx response.
func keepsHeadersAfter1xx(t *testing.T, g *gateway) {
	requests := map[string][]string{"/api/items": {"Expect", "100-continue"}}
	if g.name != "nginx" { // before 1.29, nginx takes a 103 for the final response
		requests["/api/items?hints"] = nil
	}
	id := "client-7"
	if g.sluice != "" { // sluice gateway prefers the API's ID
		id = "the-apis-own"
	}
	for path, headers := range requests {
		a := g.send(t, "POST", path, newKey(), "some body", append(headers, "X-Request-Id", "client-7")...)
		a.wants(t, 200, "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "1", "X-Request-Id", id)
	}
}

// A client that uploads beyond its limit reads why it is refused.
func refusesUploads(t *testing.T, g *gateway) {
	key := newKey()
	for range 2 {
		g.send(t, "GET", "/api/items", key, "").wants(t, 200)
	}
	for range 3 {
		g.send(t, "POST", "/api/items", key, upload).says(t, 429, limited, "Retry-After", "60")
	}
}

func passesWebSockets(t *testing.T, g *gateway) {
	key := newKey()
	c, err := websocket.NewConfig(strings.Replace(g.url, "http", "ws", 1)+"/api/socket", g.url)
	if err != nil {
		t.Fatal(err)
	}
	c.Header.Set("X-Api-Key", key)
	for n := range 3 {
		socket, err := c.DialContext(t.Context())
		if n == 2 {
			if err == nil {
				t.Error("a WebSocket was opened beyond the limit of 2")
			}
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		var got string
		if err := websocket.Message.Send(socket, "hello"); err != nil {
			t.Fatal(err)
		}
		if err := websocket.Message.Receive(socket, &got); err != nil || got != "hello" {
			t.Errorf("got %q, %v", got, err)
		}
		socket.Close()
	}
}

// An API that took an offer of h2c would open a tunnel, through which requests pass the limit.
func passesNoOtherUpgrades(t *testing.T, g *gateway) {
	a, err := g.try(t, "GET", "/api/items", newKey(), "", "Connection", "Upgrade", "Upgrade", "h2c", "Http2-Settings", "AAMAAABkAAQAAP__")
	if err == nil && a.fromAPI() && a.received(t).Header.Get("Upgrade") != "" {
		t.Errorf("the API got %v", a.received(t).Header)
	}
}

// An event reaches the client before the API sends the next.
func passesEventsAtOnce(t *testing.T, g *gateway) {
	for _, path := range []string{"/api/events", "/api/events?whole"} {
		g.readEvents(t, path)
	}
}

func (g *gateway) readEvents(t *testing.T, path string) {
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline) // an event that is held back never comes
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, "GET", g.url+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Api-Key", newKey())
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	for _, want := range []string{"data: 1", "", "data: 2"} {
		if !lines.Scan() || lines.Text() != want {
			t.Fatalf("%s: got %q, %v, want %q", path, lines.Text(), lines.Err(), want)
		}
		if want == "" {
			g.api.second <- struct{}{}
		}
	}
}

// The client of an API that is gone reads so.
func tellsThatTheAPIIsGone(t *testing.T, g *gateway) {
	a := g.send(t, "GET", "/api/items", newKey(), "")
	if e, ok := contract.ParseBody([]byte(a.body)); !ok || a.status < 502 || a.header.Get("Content-Type") != "application/json" {
		t.Errorf("%d %q, which is read as %+v", a.status, a.body, e)
	}
}
