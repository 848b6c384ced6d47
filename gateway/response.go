package gateway

import (
	"bufio"
	"context"
	"net"
	"net/http"

	"github.com/overten/sluice/client/admit/caching"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter/contract"
)

// A response writes to the client. It adds the headers for CORS and caches, and removes
// from informational responses what is not for clients.
type response struct {
	http.ResponseWriter
	added  addedHeaders
	cors   config.CORS     // which pages may read the errors that the gateway writes
	origin string          // of the page that sent the request, or empty
	own    bool            // the gateway wrote the body
	upload *upload         // the body of a forwarded request; nil: there is none
	ctx    context.Context // of the call of the upstream, once the request is forwarded

	hideAccount func(http.Header) // see rules.hideAccount; set once the request is forwarded

	// For keepFromOthers.
	public     bool   // the request needs no key
	keyed      bool   // it has one, or anything else in the place of one
	keyHeaders string // see rules.keyHeaders
	private    caching.Private

	leavesLimits bool // the upstream's X-RateLimit headers reach the client
	last         bool // the connection is closed after this response
	http10       bool // the client speaks HTTP/1.0, which has no informational responses
	http2        bool
	statusOnly   bool // the response is a gRPC status in a single frame of HTTP/2, so it must not be flushed
}

// newResponse returns the response to in, which is written to w.
func newResponse(w http.ResponseWriter, in *request) response {
	r := in.http
	return response{
		ResponseWriter: w, cors: in.rules.CORS, origin: r.Header.Get("Origin"), leavesLimits: in.rules.leavesUpstreamLimits(),
		last: in.gateway.ending.Load() && r.Header.Get("Upgrade") == "", http10: !r.ProtoAtLeast(1, 1), http2: r.ProtoMajor == 2,
	}
}

// Unwrap returns the client's writer, for http.ResponseController.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader begins the response, or sends an informational one (1xx) before it. If the upload was not read to its
// end, the connection is closed after the response. The exchange's writer calls it before any Write or Flush.
func (w *response) WriteHeader(status int) {
	switch {
	case status < 200 && w.http10:
		return
	case status < 200:
		h := w.Header()
		w.removeOwnHeaders(h)
		removeConnectionHeaders(h, h["Connection"])
		if w.hideAccount != nil {
			w.hideAccount(h)
		}
	default:
		w.setPromisedHeaders(status)
		if w.statusOnly = w.http2 && grpcreply.HasStatus(w.Header()); w.statusOnly {
			w.Header()["Content-Length"] = nil // else net/http adds one
		}
		if w.last {
			w.Header().Set("Connection", "close")
		}
		if w.upload != nil && !w.upload.complete.Load() {
			w.upload.askClient()
			httpbody.Abandon(w, w.upload.call.in.http) // the rest of the upload must not be read as a request
		}
	}
	w.ResponseWriter.WriteHeader(status)
}

// FlushError sends what was written so far. http.ResponseController calls it.
func (w *response) FlushError() error {
	if w.statusOnly {
		return nil
	}
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Hijack returns the client's connection, for a protocol that the request upgrades to. The connection is closed when
// the call of the upstream ends, even if the client has stopped reading. w.ctx must be set, as forward does. Hijack completes the
// response's header, but the caller must write it.
func (w *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, rw, err := http.NewResponseController(w.ResponseWriter).Hijack()
	if c, ok := conn.(*clientConn); ok {
		conn = httpbody.Below(c.Conn) // which copies faster
	}
	if err != nil {
		return nil, nil, err
	}
	w.setPromisedHeaders(http.StatusSwitchingProtocols) // this response does not go through WriteHeader
	context.AfterFunc(w.ctx, func() { _ = conn.Close() })
	if n := rw.Reader.Buffered(); n > 0 { // they came with the request, and httputil.ReverseProxy reads only from the connection
		early, _ := rw.Peek(n)
		conn = &secure.Prefixed{Conn: conn, First: early}
	}
	return conn, rw, nil
}

// setPromisedHeaders adds the headers for CORS and caches to the response's header, gives the gateway's headers their exact
// spelling, and keeps net/http from guessing a Content-Type. Call it once, just before the final header is written.
func (w *response) setPromisedHeaders(status int) {
	h := w.Header()
	if h.Get("Content-Type") == "" {
		h["Content-Type"] = nil // else net/http guesses one
	}
	switch {
	case w.own:
		allowPage(w.cors, h, w.origin)
	case h.Get(headerAllowOrigin) != "":
		exposeHeaders(h)
	}
	if h.Get(headerAllowOrigin) != "" && len(w.added.meters)+len(w.added.templated) > 0 {
		exposeHeaders(h, w.added.names()...)
	}
	if h.Get(headerAllowOrigin) != "" && w.own && grpcreply.HasStatus(h) {
		exposeHeaders(h, grpcreply.HeaderStatus, grpcreply.HeaderMessage, grpcreply.HeaderDetails)
	}
	w.keepFromOthers(status, h)
	w.added.spell(h)
}

// keepFromOthers keeps shared caches from giving one caller's response or limits to another. Only a
// response to a request without a key can be for everyone, if the upstream says so. It then has no
// limit headers.
func (w *response) keepFromOthers(status int, h http.Header) {
	if w.keyed && !w.own { // no cache stores the gateway's own responses
		w.private.Vary = w.keyHeaders
	}
	forEveryone := w.public && !w.keyed && caching.IsShared(h)
	if !forEveryone && w.private.Apply(status, h) || !w.public {
		return
	}
	w.added.removeCounts(h)
}

// removeOwnHeaders removes what only the gateway may say from h, the header of an informational
// response or a trailer of the upstream.
func (w *response) removeOwnHeaders(h http.Header) {
	removeInternalHeaders(h)
	if !w.leavesLimits {
		removeLimitHeaders(h)
	}
}

// removeInternalHeaders removes the headers about the request's ID and its lease from h.
func removeInternalHeaders(h http.Header) {
	for name := range h {
		if httptext.SameName(name, contract.HeaderRequestID) || httptext.SameName(name, LeaseHeader) {
			delete(h, name)
		}
	}
}
