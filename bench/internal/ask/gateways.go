package ask

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

// headers are those of a request that a gateway asks about, beside the key's.
var headers = [][2]string{
	{"Accept", "application/json"}, {"Accept-Encoding", "gzip"}, {"Content-Type", "application/json"}, {"User-Agent", "curl/8.5.0"},
	{"X-Request-Id", "0f8fad5b-d9cb-469f-a165-70867728950e"}, {"X-Forwarded-For", "192.0.2.1"}, {"X-Forwarded-Proto", "https"},
	{"X-Forwarded-Uri", "/v1/things"}, {"X-Forwarded-Method", "GET"},
}

// authz returns Envoy's external authorization, which takes one key of KeyLength bytes.
func authz() protocol {
	placeholder := strings.Repeat("x", KeyLength)
	r := &authv3.AttributeContext_HttpRequest{
		Id: "1", Method: "GET", Path: "/v1/things", Host: "api.example.com", Scheme: "https", Protocol: "HTTP/1.1",
		Headers: map[string]string{"authorization": "Bearer " + placeholder},
	}
	for _, h := range headers {
		r.Headers[strings.ToLower(h[0])] = h[1]
	}
	template, _ := proto.Marshal(&authv3.CheckRequest{Attributes: &authv3.AttributeContext{Request: &authv3.AttributeContext_Request{Http: r}}}) // all is text
	before, after, _ := bytes.Cut(template, []byte(placeholder))
	return protocol{
		method: authv3.Authorization_Check_FullMethodName,
		request: func(b []byte, keys []string) []byte {
			return append(append(append(b, before...), keys[0]...), after...)
		},
		denied: func(b []byte, _ int) (denied int, err error) {
			err = each(b, func(at protowire.Number, _ uint64, _ []byte) {
				if at == 2 { // denied_response
					denied = 1
				}
			})
			return denied, err
		},
	}
}

// An httpConn asks for one key by GET /v1/auth, over a connection of its own, as nginx does.
type httpConn struct {
	address string
	open    context.Context // the connection is closed when this ends
	close   func()          // closes it earlier; nil: there is no connection
	conn    net.Conn
	answers *bufio.Reader
	request []byte
}

// ask is an Asker. After an error it closes the connection, and the next call makes another.
func (h *httpConn) ask(ctx context.Context, keys []string) (denied int, err error) {
	if h.close == nil {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", h.address)
		if err != nil {
			return 0, err
		}
		open, cancel := context.WithCancel(h.open)
		context.AfterFunc(open, func() { _ = conn.Close() })
		h.conn, h.answers, h.close = conn, bufio.NewReader(conn), cancel
	}
	status, err := h.get(ctx, keys[0])
	if err != nil {
		h.close()
		h.close = nil
		return 0, err
	}
	return deniedByStatus(status)
}

// get sends a request with the key, and returns the status of its answer.
func (h *httpConn) get(ctx context.Context, key string) (status int, err error) {
	deadline, _ := ctx.Deadline()
	if err := h.conn.SetDeadline(deadline); err != nil {
		return 0, err
	}
	h.request = fmt.Appendf(h.request[:0], "GET /v1/auth HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\n", h.address, key)
	for _, header := range headers {
		h.request = append(h.request, header[0]+": "+header[1]+"\r\n"...)
	}
	if _, err := h.conn.Write(append(h.request, "\r\n"...)); err != nil {
		return 0, err
	}
	answer, err := http.ReadResponse(h.answers, nil)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	_, err = io.Copy(io.Discard, answer.Body)
	return answer.StatusCode, err
}

// deniedByStatus returns 0 for 200, 1 for 429, and an error for any other status.
func deniedByStatus(status int) (int, error) {
	switch status {
	case http.StatusOK:
		return 0, nil
	case http.StatusTooManyRequests:
		return 1, nil
	}
	return 0, fmt.Errorf("the answer has the status %d", status)
}

// byMiddleware returns an Asker that has client/httplimit serve a request for one key, without a network. Many goroutines may
// share it.
func byMiddleware(c *client.Client, tier string) (Asker, error) {
	limited, err := httplimit.New(c, httplimit.Config{
		Key: func(r *http.Request) (string, string, error) { return contract.KeyOf(r.Header), tier, nil },
	})
	if err != nil {
		return nil, err
	}
	handler := limited(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	return func(ctx context.Context, keys []string) (int, error) {
		r := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: "/"}, Body: http.NoBody, Header: http.Header{"Authorization": {"Bearer " + keys[0]}}}
		w := response{header: http.Header{}, status: http.StatusOK}
		handler.ServeHTTP(&w, r.WithContext(ctx))
		return deniedByStatus(w.status)
	}, nil
}

// response is an http.ResponseWriter that keeps only the status.
type response struct {
	header http.Header
	status int
}

func (r *response) Header() http.Header         { return r.header }
func (r *response) WriteHeader(status int)      { r.status = status }
func (r *response) Write(b []byte) (int, error) { return len(b), nil }
