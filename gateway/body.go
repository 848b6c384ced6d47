package gateway

import (
	"context"
	"errors"
	"net/http"

	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter/contract"
)

// The gateway buffers a body that it reads values from: any form if key_from has a field, and the body
// of an accepted caller if the route counts items or has a field in by.

const (
	maxBufferedBody = 1 << 20
	// maxKeyFields limits the fields of key_from in a form, which are kept until the request ends.
	maxKeyFields = 4 << 10
)

// errLargerThanBuffer replaces the usual 413, whose message blames the customer's tier.
var errLargerThanBuffer = &contract.Error{Code: contract.PayloadTooLarge, Message: "The body of the request is larger than 1 MiB. Please send less at once."}

// identify reads any form that may have the key, and then finds the request's key, plan and route.
func (x *exchange) identify(in *request) match {
	e := x.readKeyForm()
	m := identify(in)
	if e != nil && (m.rejection == nil || m.caller.Anonymous && !m.caller.hidesKey) { // the unreadable form is why the key is missing
		m.rejection = e
	}
	return m
}

// readKeyForm reads a form that may have the request's key. It returns an error for the client if it can't.
func (x *exchange) readKeyForm() *contract.Error {
	in := &x.in
	if !in.rules.KeyFrom.Has(keysource.Form) || in.http.ContentLength == 0 || !httpvalue.IsForm(in.http.Header) {
		return nil
	}
	body, e := in.bufferBody(&x.out.conn, in.addressKey(), 0)
	fields := body.FormFields(in.rules.KeyFrom.Names(keysource.Form)...)
	if len(fields.String()) > maxKeyFields {
		e = &contract.Error{Code: contract.InvalidRequest, Message: "The form's field for the API key is too long. Please send exactly one key."}
	}
	if e != nil {
		in.http.Header.Del(contract.HeaderRequestID) // it may contain a key that the gateway hasn't seen
	} else {
		in.keyForm = fields
	}
	in.findKey()
	return e
}

// readValues buffers the body of an accepted request if its limits depend on that, and lists them again.
func (x *exchange) readValues() {
	in, m := &x.in, &x.match
	if in.http.ContentLength == 0 || in.body != nil || !m.isAccepted() || m.unlimited(in.rules) || !m.rule.ReadsBody() {
		return
	}
	if m.reading.denial = keyDenial(in, &m.caller); m.reading.denial != nil {
		return
	}
	x.stopWatchingForm()
	if _, m.rejection = in.bufferBody(&x.out.conn, m.caller.memoryOwner(in), m.caller.maxBody()); m.rejection == nil {
		x.readForm()
		x.match = listLimits(in, x.match)
	}
}

// bufferBody reads the request's body into in.body, which takes its place. The memory counts for owner.
// maxBody is the caller's max_body, or 0.
func (in *request) bufferBody(conn *response, owner string, maxBody int64) (httpvalue.Body, *contract.Error) {
	r := in.http
	tooLarge := &contract.Error{Code: contract.PayloadTooLarge}
	if maxBody == 0 || maxBody > maxBufferedBody {
		maxBody, tooLarge = maxBufferedBody, errLargerThanBuffer
	}
	switch {
	case in.grpc != grpcreply.None: // the client of a stream may wait for a response before it ends the body
		return httpvalue.Body{}, bodyRefusal(httpvalue.ErrFormat)
	case r.ContentLength > maxBody:
		return httpvalue.Body{}, tooLarge
	}
	in.body = newBodyBuffer(in.gateway.inspectors.memory, owner)
	text, err := in.body.upload(http.MaxBytesReader(nil, r.Body, maxBody), http.NewResponseController(conn), in.rules.SyncCeiling)
	if err != nil {
		_ = in.body.Close()
		e := in.abandonBody(conn, err)
		if e.Code == contract.PayloadTooLarge {
			e = tooLarge
		}
		return httpvalue.Body{}, e
	}
	r.Header.Del("Expect") // the client has been told to continue
	r.Body = in.body
	body, err := httpvalue.ParseBody(r.Header, text)
	if err != nil {
		return httpvalue.Body{}, bodyRefusal(err)
	}
	in.body.store(body)
	return body, nil
}

// abandonBody gives up a body that could not be read because of err, and returns the error for the client.
func (in *request) abandonBody(conn *response, err error) *contract.Error {
	// net/http takes an interrupted read for a client that has gone, but this one gets an error.
	in.http = in.http.WithContext(context.WithoutCancel(in.http.Context()))
	httpbody.Abandon(conn, in.http)
	return uploadRefusal(err)
}

// bodyRefusal returns the error for a body that [httpvalue.ParseBody] rejects with err.
func bodyRefusal(err error) *contract.Error {
	message := "The body of the request must be a JSON object or a URL-encoded form."
	switch {
	case errors.Is(err, httpvalue.ErrCompressed):
		message = "The body of the request is compressed. Please send it without Content-Encoding."
	case errors.Is(err, httpvalue.ErrCharset):
		message = "The body of the request has an unsupported charset. Please send UTF-8 without a byte order mark."
	case errors.Is(err, httpvalue.ErrMalformed):
		message = "The body of the request is not valid JSON."
	}
	return &contract.Error{Code: contract.InvalidRequest, Message: message}
}

// bodySize returns the size of the request's body as far as that is known.
func (in *request) bodySize() int64 {
	if in.body != nil {
		return in.body.size
	}
	return in.http.ContentLength
}
