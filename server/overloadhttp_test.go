package server_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// A rawClient is one HTTP/1 connection.
type rawClient struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

// connect uses TLS unless config is nil.
func (n *slowNode) connect(config *tls.Config) *rawClient {
	conn, err := dialer(n.t)(n.t.Context(), n.HTTPAddr())
	if err != nil {
		n.t.Fatal(err)
	}
	if config != nil {
		conn = tls.Client(conn, config)
	}
	n.t.Cleanup(func() { conn.Close() })
	c := &rawClient{n.t, conn, bufio.NewReader(conn)}
	c.exchange(authRequest("GET", "wait=1s", "first"))
	return c
}

func authRequest(method, query, key string) string {
	return fmt.Sprintf("%s /v1/auth?%s HTTP/1.1\r\nHost: node\r\nX-Request-Id: id\r\nX-Api-Key: %s\r\n\r\n", method, query, key)
}

type rawResponse struct {
	status int
	header http.Header
	body   string
	early  bool // net/http, which sorts the headers, didn't write it
}

// exchange sends the parts with pauses between them, and reads one response.
func (c *rawClient) exchange(parts ...string) rawResponse {
	c.t.Helper()
	for _, part := range parts {
		time.Sleep(time.Millisecond)
		if _, err := io.WriteString(c.conn, part); err != nil {
			c.t.Fatal(err)
		}
	}
	start, _ := c.in.Peek(60)
	early := strings.Contains(string(start), httpauth.OverloadedHeader)
	resp, err := http.ReadResponse(c.in, &http.Request{Method: strings.Fields(parts[0])[0]})
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return rawResponse{resp.StatusCode, resp.Header, string(body), early}
}

func TestEarlyRejectionsAreLikeOthers(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		var client *tls.Config
		withTLS := func(t *testing.T, c *server.Config) {
			if encrypted {
				authority := pkitest.New(t, "nodes")
				forGateways(authority.Issue("node.test"), secure.AcceptTLS)(c)
				client = authority.Client(nil)
				client.ServerName = "node.test"
			}
		}
		onSlowNodeWith(t, withTLS, func(t *testing.T, n *slowNode) {
			c := n.connect(client)
			defer n.cpu.Saturate()()
			for _, method := range []string{"GET", "HEAD"} {
				for _, query := range []string{"wait=50ms", "wait=50ms&deny_status=403&lease=1"} {
					early := c.exchange(authRequest(method, query, "k"))
					parsed := c.exchange(authRequest(method, strings.Replace(query, "5", "%35", 1), "k"))
					wantSameRejection(t, early, parsed)
				}
			}
		})
	}
}

func wantSameRejection(t *testing.T, early, parsed rawResponse) {
	t.Helper()
	for _, r := range []rawResponse{early, parsed} {
		if seconds, _ := strconv.Atoi(r.header.Get("Retry-After")); seconds < 30 || seconds > 60 {
			t.Errorf("Retry-After is %d", seconds)
		}
		for _, varying := range []string{"Retry-After", "Date"} {
			clear(r.header.Values(varying))
		}
	}
	want := parsed
	want.early = true
	if parsed.early || !reflect.DeepEqual(early, want) {
		t.Errorf("early:  %+v\nparsed: %+v", early, parsed)
	}
}

func TestAnOverloadedNodeKeepsAConnectionsRequestsApart(t *testing.T) {
	onSlowNode(t, func(t *testing.T, n *slowNode) {
		c := n.connect(nil)
		defer n.cpu.Saturate()()
		auth := authRequest("GET", "wait=50ms", "k")
		withBody := func(line string) string {
			return fmt.Sprintf("%s HTTP/1.1\r\nHost: node\r\nContent-Length: %d\r\n\r\n", line, len(auth))
		}
		for i, step := range []struct {
			parts  []string
			status int
			early  bool
		}{
			{[]string{auth}, 503, true},
			{[]string{authRequest("GET", "", "")}, 401, false},
			{[]string{auth}, 503, true},
			{[]string{withBody("GET /v1/auth"), auth}, 401, false},
			{[]string{auth}, 503, false},
			{[]string{auth + withBody("GET /readyz")}, 503, false},
			{[]string{auth}, 200, false}, // the body of the pipelined request
			{[]string{auth[:20], auth[20:]}, 503, false},
			{[]string{auth}, 503, false},
			{[]string{auth}, 503, true},
		} {
			if got := c.exchange(step.parts...); got.status != step.status || got.early != step.early {
				t.Fatalf("step %d: %+v", i, got)
			}
		}
	})
}

// An overload rejection would let the gateway fail open.
func TestAnOverloadedNodeStillChecksTheToken(t *testing.T) {
	withToken := func(t *testing.T, c *server.Config) { c.HTTPTokenFile = newSecret(t).known }
	onSlowNodeWith(t, withToken, func(t *testing.T, n *slowNode) {
		c := n.connect(nil)
		request := func(token string) string {
			return strings.Replace(authRequest("GET", "wait=50ms&deny_status=403", "k"), "Host:", "X-Sluice-Token: "+token+"\r\nHost:", 1)
		}
		c.exchange(request(oldToken))
		defer n.cpu.Saturate()()
		if got := c.exchange(request(oldToken)); !got.early {
			t.Errorf("with the token: %+v", got)
		}
		if got := c.exchange(request(newToken)); got.status != http.StatusForbidden || got.header.Get(httpauth.OverloadedHeader) != "" {
			t.Errorf("with another token: %+v", got)
		}
	})
}

func TestAConnectionThatGetsOnlyRejectionsStaysOpen(t *testing.T) {
	onSlowNode(t, func(t *testing.T, n *slowNode) {
		c := n.connect(nil)
		defer n.cpu.Saturate()()
		for i := range 15 {
			time.Sleep(10 * time.Second)
			if got := c.exchange(authRequest("GET", "wait=50ms", "k")); got.status != http.StatusServiceUnavailable {
				t.Fatalf("request %d: %+v", i, got)
			}
		}
	})
}

func TestHTTPCallersThatSendAgainAtOnceAreSlowedDown(t *testing.T) {
	onSlowNode(t, func(t *testing.T, n *slowNode) {
		n.take("flooding", 100_000)
		end := time.Now().Add(3 * time.Second)
		var callers sync.WaitGroup
		var served, rejected atomic.Int64
		for i := range 1000 {
			callers.Go(func() {
				for calls := 0; time.Now().Before(end) && calls < 100; calls++ {
					if i%10 == 0 {
						if err := n.send(http.MethodHead, "/v1/auth?wait=400ms", "flooding"); !strings.Contains(fmt.Sprint(err), "429") {
							t.Errorf("the flooding key got %v", err)
						}
					} else if err := n.send(http.MethodHead, "/v1/auth?wait=400ms", key(i)); rpcerror.IsOverloaded(err) {
						rejected.Add(1)
					} else if err == nil {
						served.Add(1)
					}
				}
			})
		}
		callers.Wait()
		if served.Load() < 1000 || rejected.Load() == 0 || rejected.Load() > 6*served.Load() {
			t.Errorf("%d calls were served and %d rejected", served.Load(), rejected.Load())
		}
	})
}

func TestAKeyThatWasDeniedJustBeforeASurgeStaysDenied(t *testing.T) {
	onSlowNode(t, func(t *testing.T, n *slowNode) {
		n.exhaust("flooding")
		var callers sync.WaitGroup
		var rejected atomic.Int64
		for i := range 900 {
			callers.Go(func() {
				if rpcerror.IsOverloaded(n.send(http.MethodHead, "/v1/auth?wait=400ms", key(i))) {
					rejected.Add(1)
				}
			})
		}
		synctest.Wait() // the flood comes last, so none of its calls would get to the front in time
		for range 20 {
			callers.Go(func() {
				if err := n.send(http.MethodHead, "/v1/auth?wait=400ms", "flooding"); !strings.Contains(fmt.Sprint(err), "429") {
					t.Errorf("the flooding key got %v", err)
				}
			})
		}
		if callers.Wait(); rejected.Load() == 0 {
			t.Error("the surge didn't overload the node")
		}
	})
}

func TestARequestThatIsInvalidAfterQueuingLeavesNothingBehind(t *testing.T) {
	onSlowNode(t, func(t *testing.T, n *slowNode) {
		c := n.connect(nil)
		time.AfterFunc(100*time.Millisecond, n.cpu.Stall())
		if got := c.exchange(authRequest("GET", "wait=1s&lease=maybe", "k")); got.status != http.StatusBadRequest {
			t.Errorf("the invalid request: %+v", got)
		}
		time.Sleep(2 * time.Second) // the next request must not inherit the deadline
		if got := c.exchange(authRequest("GET", "wait=1s", "k")); got.status != http.StatusOK {
			t.Errorf("the next request: %+v", got)
		}
		if queued, used := n.cpu.Queued(), n.take("k", 0); queued != 0 || used != 1 {
			t.Errorf("%d calls are queued, and the key has used %d", queued, used)
		}
	})
}
