package gateway

import (
	"bufio"
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/httpbody"
	"github.com/overten/sluice/server/secure"
)

// A response writes to the client. It adds the headers that every response must have, and removes lease ids, whether
// the gateway or the upstream wrote the response.
type response struct {
	http.ResponseWriter
	requestID string
	rateLimit contract.RateLimit
	meters    http.Header     // about the meters, and the limits as the API of a model has them
	decided   time.Time       // when rateLimit was true
	cors      CORS            // which pages may read the errors that the gateway writes
	origin    string          // of the page that sent the request, or empty
	own       bool            // the gateway wrote the body
	status    int             // 0 until the final response has begun
	upload    *upload         // the body of a forwarded request; nil: there is none
	ctx       context.Context // of the call of the upstream, once the request is forwarded

	costHeader string // in which the upstream says the real cost, or empty
	last       bool   // the connection is closed after this response, as the gateway is ending
	http10     bool   // the client speaks HTTP/1.0, which has no informational responses
}

// Unwrap returns the client's writer, for http.ResponseController.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader begins the response, or sends an informational one (1xx) before it. If the upload was not read to its
// end, the connection is closed after the response.
func (w *response) WriteHeader(status int) {
	switch {
	case status < 200 && w.http10:
		return
	case status < 200:
		h := w.Header()
		removeOwnHeaders(h)
		removeConnectionHeaders(h, h["Connection"])
		h.Del(w.costHeader)
	case w.status == 0:
		w.setPromisedHeaders()
		if w.last {
			w.Header().Set("Connection", "close")
		}
		if w.upload != nil && !w.upload.complete.Load() {
			httpbody.Abandon(w, w.upload.exchange.request) // the rest of the upload must not be read as a request
		}
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write sends b as a part of the body. It begins the response with status 200 if WriteHeader was not called.
func (w *response) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(b)
}

// Hijack returns the client's connection, for a protocol that the request upgrades to. The connection is closed when
// the call of the upstream ends, even if the client has stopped reading.
func (w *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, rw, err := http.NewResponseController(w.ResponseWriter).Hijack()
	if c, ok := conn.(*clientConn); ok {
		conn = httpbody.Below(c.Conn) // which copies faster
	}
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(w.ctx, func() { _ = conn.Close() })
	if n := rw.Reader.Buffered(); n > 0 { // they came with the request, and httputil.ReverseProxy reads only from the connection
		early, _ := rw.Peek(n)
		conn = &secure.Prefixed{Conn: conn, First: early}
	}
	return conn, rw, nil
}

// setPromisedHeaders sets the headers that every response has, and those that let pages read it. Call it once, just
// before the header is written.
func (w *response) setPromisedHeaders() {
	h := w.Header()
	removeOwnHeaders(h)
	if h.Get("Content-Type") == "" {
		h["Content-Type"] = nil // else net/http guesses one
	}
	w.rateLimit.Set(h, w.decided)
	maps.Copy(h, w.meters)
	h.Set(contract.HeaderRequestID, w.requestID)
	switch {
	case w.own:
		w.cors.allowPage(h, w.origin)
	case h.Get(headerAllowOrigin) != "":
		exposeHeaders(h)
	}
	if h.Get(headerAllowOrigin) != "" && len(w.meters) > 0 {
		exposeHeaders(h, slices.Sorted(maps.Keys(w.meters))...)
	}
	contract.Spell(h)
}

// removeOwnHeaders removes from h the headers about the limit, the request and the lease, which only the gateway may
// set. Retry-After stays, because errors of the upstream may have their own.
func removeOwnHeaders(h http.Header) {
	for name := range h {
		switch plainName(name) {
		case "x-ratelimit-lease", "x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset", "x-request-id":
			delete(h, name)
		}
	}
}
