package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/gateway/internal/upstream"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// The gateway cancels the call of an upstream with one of these causes.
var (
	errCeiling        = errors.New("the sync ceiling was reached")
	errUploadTooLarge = errors.New("the upload is larger than the tier allows")
)

// flushInterval is how long the gateway may hold back a part of a response that has a Content-Length. It holds back
// nothing of others.
const flushInterval = 100 * time.Millisecond

// forward sends the request to the upstream and the response to the client. It returns when the response is complete, or when
// an error was sent in its place. It starts the ceiling, and panics with
// http.ErrAbortHandler if the client has gone or the response breaks off.
func (x *exchange) forward() {
	g := x.gateway
	x.claim.forward()
	ctx, cancel := context.WithCancelCause(x.request.Context())
	defer cancel(nil)
	x.ctx, x.forwarded = ctx, time.Now()
	client := http.NewResponseController(x.out)
	ceiling := x.rules.SyncCeiling
	if x.hasEndlessUpload() && x.request.ContentLength != 0 {
		ceiling = untilRestart // at the end of the upload
	}
	x.ceiling.set(ceiling, client, func() { cancel(errCeiling) })
	x.out.ctx, x.out.costHeader, x.out.hideAccount = ctx, x.route.CostHeader, x.hideAccount

	if x.ticket != nil || x.inspector != nil {
		ctx = upstream.NoteConnection(ctx, &x.connected)
	}
	out := x.request.WithContext(ctx)
	if r := x.request; r.Body != nil && r.Body != http.NoBody {
		x.out.upload = x.newUpload(cancel)
		if r.ProtoMajor == 2 {
			out = out.WithContext(upstream.InterruptUploadWith(ctx, x.out.upload.interrupt))
		}
		out.Body = x.out.upload
		// Without this net/http would read and drop the rest of the upload when the upstream begins its
		// response, and send the response only after that.
		_ = client.EnableFullDuplex()
	}
	proxy := httputil.ReverseProxy{
		Transport:      x,
		Rewrite:        x.rewrite,
		ModifyResponse: x.receive,
		ErrorHandler:   func(_ http.ResponseWriter, _ *http.Request, err error) { x.fail(err) },
		ErrorLog:       g.debugLog(x.redact),
		BufferPool:     &g.buffers,
		FlushInterval:  flushInterval,
	}
	defer x.flushBrokenOff()
	proxy.ServeHTTP(x.writer, out)
}

// rewrite turns pr.Out, which has no hop-by-hop headers any more, into the request for the upstream. It sets the URL, the headers
// about the client, the request id, the lease's id and, if there is one, the upstream's key. It allows no upgrade but to
// websocket. It leaves the body alone. The proxy calls it once, within forward.
func (x *exchange) rewrite(pr *httputil.ProxyRequest) {
	in, out := pr.In.Header, pr.Out.Header
	pr.SetURL(x.gateway.upstream)
	pr.Out.URL.RawQuery = pr.In.URL.RawQuery // unchanged, also where package url would not parse it
	if !strings.EqualFold(out.Get("Upgrade"), "websocket") {
		// Another protocol, such as h2c, could carry requests that the gateway would not count.
		out.Del("Upgrade")
		out.Del("Connection")
		out.Del("Http2-Settings")
	}
	restoreItemHeaders(out, in, x.route)
	forwardedHeaders(pr, x.rules.trusts(pr.In))
	x.rules.restoreKeyHeaders(pr)
	if x.out.upload != nil {
		x.out.upload.trailer = pr.Out.Trailer // which has only names yet
	}
	if x.rules.UpstreamKey != "" {
		x.swapKey(pr.Out)
	}
	if x.route.KeepHost {
		pr.Out.Host = pr.In.Host
	}
	if id := x.ticket.Lease().ID(); id != "" && !x.precaution && !x.ticket.IsOnlyForCharge() {
		out.Set(LeaseHeader, id)
	}
	out.Set(contract.HeaderRequestID, x.id)
	x.passGRPCDeadline(out)
}

// RoundTrip sends r to the upstream, and returns when the response's header has arrived. It notes the
// response's Connection header, which the proxy removes before the trailers come.
func (x *exchange) RoundTrip(r *http.Request) (res *http.Response, err error) {
	switch {
	case x.inspector != nil:
		res, err = x.inspector.send(x.gateway.transport, r)
	case x.isGRPCStream():
		res, err = x.gateway.transport.RoundTripHTTP2(r)
	default:
		res, err = x.gateway.transport.RoundTrip(r)
	}
	if err == nil {
		x.connection = res.Header["Connection"]
	}
	x.noteUpstream(err)
	return res, err
}

// noteUpstream records whether the upstream fails. err is the transport's. With a lease, the transport also
// tells whether a response is only that of upstream_proxy.
func (x *exchange) noteUpstream(err error) {
	fails := err != nil
	if x.ticket != nil {
		fails = !x.connected.Load()
	}
	if x.gateway.upstreamFails.Load() != fails {
		x.gateway.upstreamFails.Store(fails)
	}
}

// receive changes the upstream's response before it is sent to the client: it removes headers that only the gateway may set,
// makes redirects to the upstream's own address relative, and replaces errors that are not in the contract's form. After an
// error from receive the proxy calls fail. It wraps res.Body, so that reading it to its end settles the lease; not for 101,
// which lifts the ceiling. It fails if the body of an error cannot be read, or a gRPC call gets an HTTP error.
func (x *exchange) receive(res *http.Response) error {
	x.upstreamStatus = res.StatusCode
	if x.out.upload != nil {
		x.out.upload.declined = res.Close
	}
	x.gateway.metrics.Answered(time.Since(x.forwarded))
	removeOwnHeaders(res.Header)
	x.progress()
	x.readCost(res.Header)
	x.hideAccount(res.Header)
	ownLocation(res.Header, x.gateway.upstream)
	x.filterTrailer(res.Trailer)
	x.judgeResponse(res)
	if res.StatusCode == http.StatusSwitchingProtocols {
		x.ceiling.lift() // an upgraded connection may last any time
		x.status = res.StatusCode
		return nil
	}
	if x.grpc != grpcreply.None {
		if err := x.receiveGRPC(res); err != nil {
			return err
		}
	} else if res.StatusCode >= 400 {
		if err := x.checkError(res); err != nil {
			return err
		}
	}
	if x.inspector != nil && res.StatusCode < 300 {
		x.inspector.watch(res)
	}
	x.status = res.StatusCode
	res.Body = &download{ReadCloser: res.Body, exchange: x, response: res}
	return nil
}

// fail answers a request for which the upstream gave no usable response. err is the proxy's error. The answer names the cause:
// the sync ceiling, an upload that is too large or broken, or else upstream_error. If the client has gone or the gateway cuts
// requests off, fail panics with http.ErrAbortHandler instead. No response may have begun.
func (x *exchange) fail(err error) {
	cause := context.Cause(x.ctx)
	switch notGRPC, _ := errors.AsType[*httpError](err); {
	case errors.Is(cause, errCeiling):
		x.warn("the upstream did not respond within sync_ceiling", x.ceilingError())
		x.refuse(contract.Error{Code: contract.SyncTimeoutUpgradeAsync}, 0)
	case errors.Is(cause, errUploadTooLarge):
		x.refuse(contract.Error{Code: contract.PayloadTooLarge}, 0)
	case cause != nil: // the client has gone, or the gateway is shutting down
		x.abort()
	case notGRPC != nil:
		x.refuseHTTPError(notGRPC)
	case x.grpcDeadlinePassed():
		x.refuse(contract.Error{Code: contract.SyncTimeoutUpgradeAsync}, 0)
	case x.inspector != nil && x.inspector.evicted():
		x.refuse(contract.Error{Code: contract.ServiceUnavailable}, 0)
	case x.uploadBroke.Load():
		x.refuse(*uploadRefusal(err), 0)
	case errors.As(err, new(*upstream.ProxyError)):
		x.warn("upstream_proxy failed", err)
		x.refuse(contract.Error{Code: contract.UpstreamError}, 0)
	default:
		x.warn("upstream failed", upstream.Explain(err))
		x.refuse(contract.Error{Code: contract.UpstreamError}, 0)
	}
}

// ceilingError says which limit the response exceeded.
func (x *exchange) ceilingError() error {
	return fmt.Errorf("the response took longer than sync_ceiling, which is %v", limiter.FormatPeriod(x.rules.SyncCeiling))
}

// A bufferPool keeps buffers for copying bodies. It implements httputil.BufferPool.
type bufferPool struct{ pool sync.Pool }

const bufferSize = 32 << 10

// Get returns a buffer of bufferSize bytes.
func (p *bufferPool) Get() []byte {
	if b, ok := p.pool.Get().(*[bufferSize]byte); ok {
		return b[:]
	}
	return make([]byte, bufferSize)
}

// Put takes back a buffer from Get. The caller must not use it afterwards.
func (p *bufferPool) Put(b []byte) {
	if len(b) == bufferSize {
		p.pool.Put((*[bufferSize]byte)(b))
	}
}
