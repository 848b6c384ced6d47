package gateway

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"syscall"
	"time"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/gateway/internal/decompress"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// keepsStatus reports whether a client needs this status of an error although the contract has no code for it: HTTP
// clients act on these by themselves. A 412 answers If-Match and its like, a 416 Range, and a 417 Expect.
func keepsStatus(status int) bool {
	return status == http.StatusPreconditionFailed || status == http.StatusRequestedRangeNotSatisfiable ||
		status == http.StatusExpectationFailed
}

// fits reports whether an error with this code may have this status.
func fits(code contract.Code, status int) bool {
	return contract.Error{Code: code}.Status() == status || keepsStatus(status) && code == contract.ForStatus(status)
}

// checkError changes res, a response of the upstream with a status from 400 on, in place. If mayPass refuses it, checkError
// replaces its body with the gateway's own for that status, and notes its code. With errors: replace, it also adds the headers
// that the contract promises with the status, such as Retry-After, except to a model provider's error. It returns an error
// only if the body cannot be read for another reason than a reset.
func (f *forwarding) checkError(res *http.Response) error {
	if res.StatusCode == http.StatusUnauthorized && f.in.rules.UpstreamKey != "" && f.match.caller.IsCustomer() {
		f.in.gateway.warn("the upstream returned 401: check the key in upstream_key_file, "+
			"and check that upstream_key_header is the header that the upstream expects", "request_id", f.in.id)
	}
	own, err := f.mayPass(res)
	if errors.Is(err, syscall.ECONNRESET) {
		// A server that rejects an upload without reading it resets the connection. That may cut the body
		// off, but the status still tells the client what is wrong.
		own, err = false, nil
	}
	if err != nil || own && f.match.api != nil {
		return err
	}
	if !own {
		if res.StatusCode >= 500 {
			f.in.gateway.warn("replaced an upstream error response that was not in Sluice's error format",
				"request_id", f.in.id, "status", res.StatusCode)
		}
		f.out.errorCode = contract.ForStatus(res.StatusCode)
		f.replace(res, upstreamError(f.out.errorCode))
	}
	if f.replacesErrors() {
		f.addPromisedHeaders(res)
	}
	if f.out.templateStatus != 0 {
		f.out.usualStatus, res.StatusCode = res.StatusCode, f.out.templateStatus
		f.in.rules.fitChallenge(res.Header, res.StatusCode)
	}
	return nil
}

// replacesErrors reports whether the upstream's responses must keep the contract.
func (f *forwarding) replacesErrors() bool {
	return f.in.rules.ErrorsOn(f.match.rule) == route.ReplaceErrors
}

func (f *forwarding) addPromisedHeaders(res *http.Response) {
	if res.StatusCode == http.StatusUnauthorized {
		f.in.rules.KeyFrom.SetChallenge(res.Header)
	}
	limited := res.StatusCode == http.StatusTooManyRequests || res.StatusCode == http.StatusServiceUnavailable
	if limited && res.Header.Get(contract.HeaderRetryAfter) == "" {
		contract.SetRetryAfter(res.Header, unavailableWait(f.match.api))
	}
}

// upstreamError returns what replaces an error of the upstream.
func upstreamError(code contract.Code) contract.Error {
	if code == contract.PayloadTooLarge { // the usual message blames the customer's tier
		return contract.Error{Code: code, Message: "The upload is larger than this API accepts."}
	}
	return contract.Error{Code: code}
}

// unavailableWait returns the time for a Retry-After that the upstream has left out.
func unavailableWait(api *foreignAPI) time.Duration {
	if api != nil {
		return api.retryAfter(contract.ServiceUnavailable, 0)
	}
	return contract.UnavailableRetryAfter(rand.Float64())
}

// mayPass reports whether the error res has the form of the route's API, or else the contract's with a code that fits the
// status. The setting errors may allow any form. It must not have the upstream's key. mayPass reads the beginning of the body,
// which can be read again afterwards. A response to HEAD has no body, so only its status counts. A body that cannot be
// decoded, or is longer than config.MaxErrorBody, passes only if any form does and there is no upstream's key. The error is
// that of reading the body.
func (f *forwarding) mayPass(res *http.Response) (bool, error) {
	setting := f.in.rules.ErrorsOn(f.match.rule)
	anyFormat := setting == route.PassErrors || setting == route.Replace5xx && res.StatusCode < 500
	if res.Request.Method == http.MethodHead {
		return setting != route.ReplaceErrors || fits(contract.ForStatus(res.StatusCode), res.StatusCode), nil
	}
	raw, err := io.ReadAll(io.LimitReader(res.Body, config.MaxErrorBody+1))
	if err != nil {
		return false, err
	}
	res.Body = readCloser{io.MultiReader(bytes.NewReader(raw), res.Body), res.Body}
	// Without decompressing it, the gateway would either lose the API's message or pass on a stack trace.
	text, ok := decompress.Body(raw, res.Header["Content-Encoding"], config.MaxErrorBody)
	switch key := f.in.rules.UpstreamSecret(); {
	case !ok || len(raw) > config.MaxErrorBody:
		return anyFormat && key == "", nil
	case apikey.Reveals(string(text), key):
		return false, nil
	case anyFormat:
		return true, nil
	case f.match.api != nil:
		return modelapi.IsError(text), nil
	}
	body, ok := contract.ParseBody(text)
	return ok && fits(body.Error, res.StatusCode), nil
}

// replace turns res into the gateway's response for e. Headers that do not describe the body stay, such as Retry-After and
// those of CORS. If the upstream has set none of CORS, the pages that the configuration lists may read the response, but no
// others: even the status may be private. It closes the old body and drops the trailer. With errors: replace, the status
// becomes that of e, except on a route with API and for 412, 416 and 417.
func (f *forwarding) replace(res *http.Response, e contract.Error) {
	w := replacement{header: res.Header}
	size := res.Header["Content-Range"] // of a 416: how long the whole is
	w.status = f.out.writeError(&w, e, res.StatusCode)
	if keepsStatus(res.StatusCode) || !f.replacesErrors() {
		w.status = res.StatusCode
		if size != nil && w.status == http.StatusRequestedRangeNotSatisfiable {
			w.header["Content-Range"] = size
		}
	}
	f.out.conn.own = res.Header.Get(headerAllowOrigin) == "" && len(f.in.rules.CORS.Origins) > 0
	_ = res.Body.Close() // the rest of it is of no interest
	res.StatusCode = w.status
	res.Body = io.NopCloser(&w.body)
	res.ContentLength = int64(w.body.Len())
	res.Trailer = nil
}

// A readCloser reads from one source and closes another.
type readCloser struct {
	io.Reader
	io.Closer
}

// A replacement is an http.ResponseWriter that keeps the response in memory.
type replacement struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *replacement) Header() http.Header         { return w.header }
func (w *replacement) WriteHeader(status int)      { w.status = status }
func (w *replacement) Write(b []byte) (int, error) { return w.body.Write(b) }
