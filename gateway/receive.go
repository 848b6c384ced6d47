package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/gateway/internal/upstream"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// receive changes the upstream's response before it is sent to the client: it removes headers that only the gateway may set,
// makes redirects to the upstream's own address relative, and replaces errors that are not in the contract's form. After an
// error from receive the proxy calls fail. It wraps res.Body, so that reading it to its end settles the lease; not for 101,
// which lifts the ceiling. It fails if the body of an error cannot be read, or a gRPC call gets an HTTP error.
func (f *forwarding) receive(res *http.Response) error {
	f.upstreamStatus = res.StatusCode
	if f.out.conn.upload != nil {
		f.out.conn.upload.declined = res.Close
	}
	f.in.gateway.metrics.Answered(time.Since(f.begun))
	f.progress()
	f.bill.readAmounts(res.Header, f.match.rule)
	f.swapEchoInHeader(res.Header)
	f.hideAccount(res.Header)
	if !f.replacesErrors() {
		f.out.useUpstreamID(res.Header.Get(contract.HeaderRequestID))
	}
	removeInternalHeaders(res.Header)
	fixLocation(res, f.in.gateway.upstream)
	f.filterTrailer(res.Trailer)
	f.noteGRPCStatus(res.Header)
	if f.bill.ticket.IsOnlyForCharge() && f.match.inspector == nil && f.statusDecidesCharge(res.StatusCode) {
		f.settle()
	}
	if res.StatusCode == http.StatusSwitchingProtocols {
		f.out.ceiling.lift() // an upgraded connection may last any time
		f.out.status = res.StatusCode
		f.out.setHeaders(res.StatusCode, res.Header)
		return nil
	}
	if f.in.grpc != grpcreply.None {
		if err := f.receiveGRPC(res); err != nil {
			return err
		}
	} else if res.StatusCode >= 400 {
		if err := f.checkError(res); err != nil {
			f.noteBreak()
			return err
		}
	}
	if err := f.swapEchoInBody(res); err != nil {
		f.brokeOff = true // the client gets nothing of it
		return err
	}
	if f.match.inspector != nil && res.StatusCode < 300 {
		f.match.inspector.watch(res, f.bill.ticket)
	}
	f.out.status = res.StatusCode
	f.out.setHeaders(res.StatusCode, res.Header)
	res.Body = &download{ReadCloser: res.Body, call: f, response: res}
	return nil
}

// statusDecidesCharge reports whether nothing that follows the header can change what the request
// costs. A free response stays free, and a WebSocket that has opened has succeeded. Any other response
// may still break off, and the status of a gRPC call may come only in its trailer.
func (f *forwarding) statusDecidesCharge(status int) bool {
	return f.in.grpc == grpcreply.None && (status == http.StatusSwitchingProtocols || !f.in.rules.Charge.Charges(status))
}

// noteBreak must be called if the gateway has waited for more of the upstream's body, and that has
// failed. It sets brokeOff unless the client or a shutdown has ended the call.
func (f *forwarding) noteBreak() {
	cause := context.Cause(f.ctx)
	f.brokeOff = cause == nil || errors.Is(cause, errCeiling)
}

// noteMissingGRPCStatus must be called at the end of res. Clients take a gRPC response without a
// status for an error. gRPC-Web has its status in the body.
func (f *forwarding) noteMissingGRPCStatus(res *http.Response) {
	if f.in.grpc == grpcreply.Native && grpcreply.ProtocolOf(res.Header) == grpcreply.Native {
		f.grpcFailed = f.grpcFailed || !grpcreply.HasStatus(res.Header) && !grpcreply.HasStatus(res.Trailer)
	}
}

// filterTrailer reads the amounts in the upstream's trailer, and removes what is not for the client.
func (f *forwarding) filterTrailer(trailer http.Header) {
	f.bill.readAmounts(trailer, f.match.rule)
	f.noteGRPCStatus(trailer)
	f.out.conn.removeOwnHeaders(trailer)
	f.hideAccount(trailer)
	removeConnectionHeaders(trailer, f.connection)
}

func (f *forwarding) hideAccount(h http.Header) { f.in.rules.hideAccount(h, f.match.rule.API) }

// noteGRPCStatus must be called with the header and the trailer of the upstream's response.
func (f *forwarding) noteGRPCStatus(h http.Header) {
	f.grpcFailed = f.grpcFailed || f.in.grpc != grpcreply.None && grpcreply.IsFailure(h)
}

// fail answers a request for which the upstream gave no usable response. err is the proxy's error. The answer names the cause:
// the sync ceiling, an upload that is too large or broken, or else upstream_error. If the client has gone or the gateway cuts
// requests off, fail panics with http.ErrAbortHandler instead. No response may have begun.
func (f *forwarding) fail(err error) {
	cause := context.Cause(f.ctx)
	switch notGRPC, _ := errors.AsType[*httpError](err); {
	case errors.Is(cause, errCeiling):
		f.in.warn("the upstream did not respond within sync_ceiling", f.ceilingError())
		f.out.rejectWith(contract.SyncTimeoutUpgradeAsync)
	case errors.Is(cause, errUploadTooLarge):
		f.out.rejectWith(contract.PayloadTooLarge)
	case cause != nil: // the client has gone, or the gateway is shutting down
		abort()
	case notGRPC != nil:
		f.refuseHTTPError(notGRPC)
	case f.in.grpcDeadlinePassed():
		f.out.rejectWith(contract.SyncTimeoutUpgradeAsync)
	case f.match.inspector != nil && f.match.inspector.evicted():
		f.out.rejectWith(contract.ServiceUnavailable)
	case f.uploadBroke.Load():
		f.out.reject(rejection{Error: *uploadRefusal(err)})
	case errors.As(err, new(*upstream.ProxyError)):
		f.in.warn("upstream_proxy failed", err)
		f.out.rejectWith(contract.UpstreamError)
	default:
		f.in.warn("upstream failed", upstream.Explain(err))
		f.out.rejectWith(contract.UpstreamError)
	}
}

// ceilingError says which limit the response exceeded.
func (f *forwarding) ceilingError() error {
	return fmt.Errorf("the response took longer than sync_ceiling, which is %v", limiter.FormatPeriod(f.in.rules.SyncCeiling))
}

// A download is the body of the upstream's response, as it is copied to the client. When it has been read to its end,
// it settles the run's lease before the last bytes are sent. So a client that starts its next run after the response
// finds the slot free.
//
// It also lifts the ceiling then. The ceiling sets a read deadline, at which net/http would close a connection that
// may bring another request.
type download struct {
	io.ReadCloser
	call     *forwarding
	response *http.Response
}

// Read returns more of the response's body. Before it returns io.EOF it filters the trailer, lifts the ceiling and settles the
// lease, which may wait for the limiter. If the upstream breaks off, Read logs the error and sets brokeOff.
func (d *download) Read(b []byte) (int, error) {
	f := d.call
	// If the ceiling was reached between two reads, the gateway was waiting for the client.
	inTime := f.ctx.Err() == nil
	n, err := d.ReadCloser.Read(b)
	if err != nil && err != io.EOF && f.endGRPCStream(d.response, err) {
		err = io.EOF
	}
	switch {
	case err == nil:
		f.progress()
	case err == io.EOF:
		f.filterTrailer(d.response.Trailer)
		f.noteMissingGRPCStatus(d.response)
		f.out.ceiling.lift()
		f.settle()
		if !f.endless {
			f.out.ceiling.boundLastBytes(time.Now())
		}
	case context.Cause(f.ctx) == nil:
		f.in.warn("the upstream's response ended unexpectedly", err)
	case errors.Is(context.Cause(f.ctx), errCeiling):
		f.in.warn("the upstream exceeded sync_ceiling in the middle of its response", f.ceilingError())
	}
	if err != nil && err != io.EOF && inTime {
		f.noteBreak()
	}
	return n, err
}

// progress must be called whenever more of the upstream's response has come. On a route with API it
// restarts the ceiling, so that a response may take any time as long as it isn't silent.
//
// It settles the lease as soon as an inspector knows the final usage, because clients may not wait for
// the end of the body. That may wait for the limiter. If the upstream reports an amount, a trailer may still follow.
func (f *forwarding) progress() {
	if f.match.api != nil {
		f.out.ceiling.restart(f.in.rules.SyncCeiling)
	}
	if f.match.inspector != nil && f.bill.ticket.Lease() != nil && !f.match.rule.ReadsResponse() && f.match.inspector.complete() {
		f.settle()
	}
}
