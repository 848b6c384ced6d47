package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/gateway/internal/upstream"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/web/httptext"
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

// A forwarding is the call of the upstream for one request. Only the goroutine that serves the request
// may use it, except for the atomic fields, which it shares with the transport.
type forwarding struct {
	in    *request
	match *match
	bill  *bill
	out   *responder
	claim *requestClaim
	// revision is nil unless the rest of the request's form could change its route.
	revision *revision

	// These are zero unless the request is forwarded.
	ctx            context.Context // of the call; context.Cause returns why it was ended
	begun          time.Time
	upstreamStatus int          // 0 until the upstream has responded
	grpcFailed     bool         // the upstream has sent a gRPC status other than OK
	connection     []string     // the header Connection of the upstream's response
	endless        bool         // the response is a gRPC stream, which has no ceiling
	brokeOff       bool         // the upstream broke off its response, or was too slow to finish it
	echo           *apikey.Swap // see expectEcho
	uploadBroke    atomic.Bool  // the client's body could not be read
	connected      atomic.Bool  // see delivery.reached
}

// forward sends the request to the upstream and the response to the client. It returns when the
// response is complete, or when an error was sent in its place. It panics with http.ErrAbortHandler if
// the client has gone or the response breaks off.
func (f *forwarding) forward() {
	f.claim.forward()
	ctx, cancel := context.WithCancelCause(f.in.http.Context())
	defer cancel(nil)
	f.ctx, f.begun = ctx, time.Now()
	conn := &f.out.conn
	client := http.NewResponseController(conn)
	ceiling := f.in.rules.SyncCeiling
	if f.in.hasEndlessUpload() && f.in.http.ContentLength != 0 {
		ceiling = untilRestart // at the end of the upload
	}
	f.out.ceiling.set(ceiling, client, func() { cancel(errCeiling) })
	conn.ctx, conn.hideAccount = ctx, f.hideAccount

	proxy := httputil.ReverseProxy{
		Transport:      f,
		Rewrite:        f.rewrite,
		ModifyResponse: f.receive,
		ErrorHandler:   func(_ http.ResponseWriter, _ *http.Request, err error) { f.fail(err) },
		ErrorLog:       f.in.gateway.debugLog(f.in.redact),
		BufferPool:     &f.in.gateway.buffers,
		FlushInterval:  flushInterval,
	}
	if f.revision != nil {
		f.revision.intercept(&proxy)
	}
	defer f.flushBrokenOff()
	proxy.ServeHTTP(f.out.writer, f.outbound(client, cancel))
}

// outbound returns the request to give to the proxy, with the call's context and a limited body.
func (f *forwarding) outbound(client *http.ResponseController, cancel context.CancelCauseFunc) *http.Request {
	ctx, r := f.ctx, f.in.http
	if f.bill.ticket != nil || f.match.inspector != nil || f.revision != nil {
		ctx = upstream.NoteConnection(ctx, &f.connected)
	}
	if r.Body == nil || r.Body == http.NoBody {
		return r.WithContext(ctx)
	}
	u := newUpload(f, cancel)
	f.out.conn.upload = u
	if r.ProtoMajor == 2 {
		ctx = upstream.InterruptUploadWith(ctx, u.interrupt)
	}
	out := r.WithContext(ctx)
	out.Body = u
	// Without this net/http would read and drop the rest of the upload when the upstream begins its
	// response, and send the response only after that.
	_ = client.EnableFullDuplex()
	return out
}

// delivery returns what has become of the request so far. It also works for one that wasn't forwarded.
func (f *forwarding) delivery() delivery {
	d := delivery{reached: f.connected.Load(), upstreamStatus: f.upstreamStatus, grpcFailed: f.grpcFailed, status: f.out.status}
	d.brokeOff = f.brokeOff && !f.uploadBroke.Load() // a client can break the response by breaking its upload
	d.clientLeft = f.in.http.Context().Err() != nil
	if f.ctx != nil {
		cause := context.Cause(f.ctx)
		d.timedOut, d.clientLeft = errors.Is(cause, errCeiling), d.clientLeft && errors.Is(cause, context.Canceled)
	}
	if f.out.writer != nil {
		d.writtenStatus = f.out.writer.Status()
	}
	if usual := f.out.usualStatus; usual != 0 {
		d.status, d.writtenStatus = usual, usual
	}
	return d
}

// settle settles the bill for what has been delivered, unless it is settled already.
func (f *forwarding) settle() {
	if !f.bill.settled {
		f.bill.settle(f.match, f.delivery())
	}
}

// flushBrokenOff sends the client what the upstream sent before it broke off its response. Otherwise
// the client might see a connection that closes without a response, after which some clients send the
// request again by themselves.
func (f *forwarding) flushBrokenOff() {
	if f.brokeOff && f.out.errorCode == "" {
		f.settle() // first, as a client that does not read may take long
		_ = http.NewResponseController(f.out.writer).Flush()
	}
}

// rewrite turns pr.Out, which has no hop-by-hop headers any more, into the request for the upstream. It sets the URL, the headers
// about the client, the request id, the lease's id and, if there is one, the upstream's key. It allows no upgrade but to
// websocket. It leaves the body alone. The proxy calls it once, within forward.
func (f *forwarding) rewrite(pr *httputil.ProxyRequest) {
	in, out := pr.In.Header, pr.Out.Header
	if f.in.rules.UpstreamKey != "" {
		swapPathKey(f.in, pr.Out.URL, &f.match.caller)
	}
	pr.SetURL(f.in.gateway.upstream)
	pr.Out.URL.RawQuery = pr.In.URL.RawQuery // unchanged, also where package url would not parse it
	if !strings.EqualFold(out.Get("Upgrade"), "websocket") {
		// Another protocol, such as h2c, could carry requests that the gateway would not count.
		out.Del("Upgrade")
		out.Del("Connection")
		out.Del("Http2-Settings")
	}
	restoreItemHeaders(out, in, f.match.rule)
	if f.in.body != nil { // the upstream must read it as the gateway has, even if Connection names the type
		httptext.CopyHeader(out, in, "Content-Type")
	}
	forwardedHeaders(pr, f.in.rules.trusts(pr.In))
	f.in.rules.restoreKeyHeaders(pr)
	if f.out.conn.upload != nil {
		f.out.conn.upload.trailer = pr.Out.Trailer // which has only names yet
	}
	if f.in.rules.UpstreamKey != "" {
		f.in.rules.swapKey(pr.Out, &f.match.caller, f.match.rule.API)
		f.expectEcho(pr.Out)
	}
	if cmp.Or(f.match.rule.Host, f.in.rules.defaultHost) == route.KeepHost {
		pr.Out.Host = pr.In.Host
	}
	if id := f.bill.upstreamsLease(); id != "" {
		out.Set(LeaseHeader, id)
	}
	out.Set(contract.HeaderRequestID, f.in.id)
	f.in.passGRPCDeadline(out)
}

// restoreItemHeaders gives the upstream the headers by which the request was counted, even if the
// header Connection names them.
func restoreItemHeaders(out, in http.Header, rule *route.Rule) {
	for _, a := range rule.Also {
		for _, part := range a.By {
			if part.Kind == route.ByHeader {
				httptext.CopyHeader(out, in, part.Name)
			}
		}
	}
}

// RoundTrip sends r to the upstream, and returns when the response's header has arrived. It notes the
// response's Connection header, which the proxy removes before the trailers come.
func (f *forwarding) RoundTrip(r *http.Request) (res *http.Response, err error) {
	switch {
	case f.match.inspector != nil:
		res, err = f.match.inspector.send(f.in.gateway.transport, r)
	case f.in.isGRPCStream():
		res, err = f.in.gateway.transport.RoundTripHTTP2(r)
	default:
		f.revision.setWaiting(true)
		res, err = f.in.gateway.transport.RoundTrip(r)
		f.revision.setWaiting(false)
	}
	if err == nil {
		f.connection = res.Header["Connection"]
		f.dropPreflightBody(res)
	}
	f.noteUpstream(err)
	return res, err
}

// noteUpstream records whether the upstream fails. err is the transport's. With a lease, the transport also
// tells whether a response is only that of upstream_proxy.
func (f *forwarding) noteUpstream(err error) {
	fails := err != nil
	if f.bill.ticket != nil {
		fails = !f.connected.Load()
	}
	if f.in.gateway.upstreamFails.Load() != fails {
		f.in.gateway.upstreamFails.Store(fails)
	}
}
