package upstream

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
)

// maxAttempts is how often the upstream may get one request. The second attempt is for a
// connection that the upstream closed because it was idle, just when the gateway used it.
const maxAttempts = 2

// A delivery takes one request to the upstream. It vets each HTTP/1 connection that the pool
// offers, before anything is written to it:
//
//   - A connection that the upstream may be closing is skipped: see upstreamConn.mayBeClosing. No
//     byte is sent and none of the body is read, so any request can move on to another connection.
//   - After maxAttempts no connection is used. If a reused connection closes without a response,
//     http.Transport repeats requests such as GET on the next idle one. A request that crashes the
//     upstream would otherwise reach it up to 257 times.
//
// HTTP/2 needs neither: a server says which requests it has not begun, and only these are repeated.
type delivery struct {
	pool     *http.Transport
	attempts int
	conn     *upstreamConn // the last one offered; nil for HTTP/2
	secured  *tls.Conn     // above conn; nil without TLS
	skipped  atomic.Bool   // conn was closed without being used

	connected *atomic.Bool // from NoteConnection; may be nil
	upload    uploadEnd
}

type connectedKey struct{}

// NoteConnection returns a context whose requests set connected when they get a connection to the
// upstream. Until then the upstream has seen nothing of them.
func NoteConnection(ctx context.Context, connected *atomic.Bool) context.Context {
	return context.WithValue(ctx, connectedKey{}, connected)
}

func connectedOf(r *http.Request) *atomic.Bool {
	connected, _ := r.Context().Value(connectedKey{}).(*atomic.Bool)
	return connected
}

// deliver sends r on a connection of pool, and returns when the response's header has arrived.
func deliver(pool *http.Transport, r *http.Request) (*http.Response, error) {
	d := &delivery{pool: pool, connected: connectedOf(r)}
	trace := &httptrace.ClientTrace{GetConn: d.getConn, GotConn: d.gotConn}
	if d.upload.interrupt, _ = r.Context().Value(interruptKey{}).(func()); d.upload.interrupt != nil {
		trace.WroteHeaders = func() { d.upload.note(headersSent) }
	}
	r = r.WithContext(httptrace.WithClientTrace(r.Context(), trace))
	if r.GetBody != nil {
		r.Header = withoutReplay(r.Header)
	} else if r.Body != nil && r.Body != http.NoBody {
		r.Body = guardedBody{r.Body, d}
	}
	for {
		res, err := pool.RoundTrip(r)
		if err == nil && d.conn != nil {
			d.conn.noteResponse(res)
		}
		if err != nil && d.connected != nil && d.attempts <= 1 && d.rejectsHandshake(err) {
			d.connected.Store(false)
		}
		if err == nil || !d.skipped.Swap(false) {
			return res, err
		}
		if r.GetBody != nil {
			r = r.WithContext(r.Context()) // a copy, as the pool may still refer to the request
			if r.Body, err = r.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

// rejectsHandshake reports whether the upstream has demanded a client certificate, given the error of
// the request. In TLS 1.3 it says so only after the connection seems ready.
func (d *delivery) rejectsHandshake(err error) bool {
	if d.secured != nil {
		// The pool may have reported a failed write instead. It has given up the connection, which
		// still repeats the error of its last read.
		_ = d.conn.Close()
		_, err = d.secured.Read(make([]byte, 1))
	}
	// crypto/tls has no exported error for this alert.
	return err != nil && strings.Contains(err.Error(), "remote error: tls: certificate required")
}

func (d *delivery) getConn(string) {
	// The last attempt needs a new connection. If a firewall has forgotten the idle ones, it would
	// fail too, and so would the POSTs that come next.
	if d.attempts > 0 {
		d.pool.CloseIdleConnections()
	}
}

func (d *delivery) gotConn(info httptrace.GotConnInfo) {
	d.conn, d.secured = http1Conn(info.Conn), nil
	if d.conn != nil {
		d.secured, _ = info.Conn.(*tls.Conn)
		d.conn.http1.Store(true)
	}
	d.upload.begin(d.conn == nil)
	skip := d.conn != nil && d.conn.mayBeClosing(info.IdleTime)
	d.skipped.Store(skip)
	if d.connected != nil && !skip {
		d.connected.Store(true)
	}
	if d.conn != nil && !skip {
		d.attempts++
	}
	if skip || d.conn != nil && d.attempts > maxAttempts {
		_ = d.conn.Close() // the pool gives up once that has happened to a new connection
	}
}

// withoutReplay returns h with its idempotency keys in lower case, where http.Transport does not
// see them. It would otherwise repeat a buffered POST that the upstream may have begun to serve,
// and many servers ignore these keys. h itself is not changed.
func withoutReplay(h http.Header) http.Header {
	for _, name := range []string{"Idempotency-Key", "X-Idempotency-Key"} {
		if values, ok := h[name]; ok {
			h = h.Clone()
			delete(h, name)
			h[strings.ToLower(name)] = values
		}
	}
	return h
}

var errConnSkipped = errors.New("the connection was skipped")

// A guardedBody keeps a body that can be read only once intact while a connection is skipped.
type guardedBody struct {
	body     io.Reader
	delivery *delivery
}

func (b guardedBody) Read(p []byte) (int, error) {
	if b.delivery.skipped.Load() {
		return 0, errConnSkipped
	}
	return b.body.Read(p)
}

// Close leaves the body open for the next attempt, unless there can be none: see uploadEnd.
func (b guardedBody) Close() error {
	b.delivery.upload.note(bodyClosed)
	return nil
}
