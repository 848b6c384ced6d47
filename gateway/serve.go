package gateway

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/secure/securehttp"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// DefaultDrainTimeout is how long requests under way may take after the context of Serve has ended.
const DefaultDrainTimeout = 30 * time.Second

// Limits of the HTTP server. There is none for the time of a request's body or its response: the sync ceiling ends
// exchanges that are too slow.
const (
	readHeaderTimeout = 10 * time.Second
	idleTimeout       = 2 * time.Minute
	maxHeaderBytes    = 64 << 10

	// refusalTimeout is how long a client has to read the gateway's own error. It exceeds the 10 s
	// for which an upload is discarded, because over HTTP/2 it ends the whole stream.
	refusalTimeout = 15 * time.Second

	// maxFrameSize is HTTP/2's default. net/http allocates a frame's length when it has read the
	// frame's header, and would accept 1 MiB.
	maxFrameSize = 16 << 10

	// lastRequests is how long idle connections stay open when the gateway stops, for requests that are already on
	// their way. The responses ask the client to use another connection.
	lastRequests     = time.Second
	lastRequestsTick = 5 * time.Millisecond
)

// Serve serves clients on l until ctx ends, and closes l. It must be called only once. After ctx has ended, requests
// under way may finish for DrainTimeout. Then they are cut off, and upgraded connections are closed.
//
// Serve returns when no request holds a lease any more. The error is nil unless requests were cut off or l has
// failed. The limiter's client must stay open until then.
func (g *Gateway) Serve(ctx context.Context, l net.Listener) error {
	base, cut := context.WithCancel(context.WithoutCancel(ctx))
	defer cut()
	s, failed := g.newServer(base), make(chan error, 1)
	var accepting sync.WaitGroup
	accepting.Go(func() { failed <- s.Serve(g.listen(l)) })
	var failure error
	select {
	case err := <-failed: // the listener broke
		failure = fmt.Errorf("gateway: %w", err)
	case <-ctx.Done():
		g.log.Info("shutting down: waiting for in-flight requests to finish", "drain_timeout", g.DrainTimeout)
	}
	g.ending.Store(true)

	drain, stop := context.WithTimeout(context.WithoutCancel(ctx), g.DrainTimeout)
	defer stop()
	_ = l.Close()
	g.awaitLastRequests(drain)
	if err := s.Shutdown(drain); err != nil && !errors.Is(err, net.ErrClosed) && failure == nil {
		failure = fmt.Errorf("gateway: aborted the requests that were still in flight after %v", limiter.FormatPeriod(g.DrainTimeout))
	}
	cut()
	_ = s.Close() // closes the connections that are still open
	accepting.Wait()
	g.serving.Lock() // waits until all requests have settled their leases
	defer g.serving.Unlock()
	g.transport.CloseIdleConnections()
	g.lookups.Close()
	return failure
}

// awaitLastRequests gives requests that are on their way time to arrive when the gateway stops. It blocks until no client is
// connected or drain ends, but at most for the duration lastRequests. Upgraded connections do not count.
func (g *Gateway) awaitLastRequests(drain context.Context) {
	ctx, cancel := context.WithTimeout(drain, lastRequests)
	defer cancel()
	tick := time.NewTicker(lastRequestsTick)
	defer tick.Stop()
	for g.clients.Load() > 0 {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// listen returns the listener from which the HTTP server gets the connections of l. With TLS their handshakes are done.
func (g *Gateway) listen(l net.Listener) net.Listener {
	budgeted := budgetedListener{l, g.connectionMemory, plainConnMemory}
	if g.TLS != nil {
		budgeted.base = tlsConnMemory
	}
	l = httpbody.Listen(budgeted)
	if g.TLS != nil {
		l = securehttp.TLSPort{Config: g.TLS, Timeout: readHeaderTimeout, Failed: g.HandshakeFailed, RefuseHTTP: g.refuseHTTP}.Listen(l)
	}
	return clientListener{l, g}
}

// refuseHTTP returns the response to a client that sent plain HTTP to a port that speaks TLS.
func (g *Gateway) refuseHTTP(client net.Addr) []byte {
	e := contract.Error{Code: contract.InvalidRequest, Message: "This port speaks HTTPS. Please use https:// in the URL."}
	return g.wireError(e, client)
}

// newServer returns an HTTP server for this gateway. Contexts of requests end with base. It does not start the server: the caller
// serves it on the result of g.listen. g.TLS must be set before, if at all.
func (g *Gateway) newServer(base context.Context) *http.Server {
	maxRead := maxHeaderBytes
	if g.TLS != nil {
		// The server's own error over HTTP/2 cannot be replaced, so leave room for ServeHTTP to reject.
		maxRead = 2 * maxHeaderBytes
	}
	// The ceiling ends a request over HTTP/2 by sending a reset, which is stuck too if the client
	// reads nothing at all.
	stuck := max(g.rules.Load().SyncCeiling, config.Default().SyncCeiling)
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(g.TLS == nil) // for gRPC
	return &http.Server{
		Protocols:                    &protocols,
		Handler:                      g,
		BaseContext:                  func(net.Listener) context.Context { return base },
		ConnContext:                  withConn,
		ConnState:                    g.connState,
		ReadHeaderTimeout:            readHeaderTimeout,
		IdleTimeout:                  idleTimeout,
		MaxHeaderBytes:               maxRead,
		MaxHeaderValueCount:          maxRead, // only their size is limited
		HTTP2:                        &http.HTTP2Config{MaxReadFrameSize: maxFrameSize, WriteByteTimeout: stuck},
		DisableGeneralOptionsHandler: true, // else OPTIONS * would be answered without the contract
		ErrorLog:                     g.debugLog(func(s string) string { return g.rules.Load().keys.Redact(s) }),
	}
}

// connState counts connections, and notes when one becomes idle. The HTTP server calls it when the state of a
// connection changes.
func (g *Gateway) connState(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		g.clients.Add(1)
	case http.StateClosed, http.StateHijacked:
		g.clients.Add(-1)
	case http.StateIdle:
		endRequest(conn)
	}
}

// debugLog returns a logger for the standard library, which mostly reports clients that broke off. The messages are
// logged at level debug. redact must remove API keys, as a message may quote one.
func (g *Gateway) debugLog(redact func(string) string) *log.Logger {
	return log.New(debugWriter{g.log, redact}, "", 0)
}

type debugWriter struct {
	log    *slog.Logger
	redact func(string) string
}

// Write logs line at level debug, and always succeeds.
func (w debugWriter) Write(line []byte) (int, error) {
	if w.log.Enabled(context.Background(), slog.LevelDebug) {
		w.log.Debug(w.redact(strings.TrimSpace(string(line))))
	}
	return len(line), nil
}
