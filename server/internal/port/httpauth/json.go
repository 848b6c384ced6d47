package httpauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/answer"
	"github.com/overten/sluice/server/internal/port/api"
	"github.com/overten/sluice/server/metrics"
)

// message is a pointer to a request type M.
type message[M any] interface {
	*M
	proto.Message
}

// A jsonMethod decides a request by a call, sets the headers of its answer, and returns that.
type jsonMethod[P, R any] func(c *decide.Call, h http.Header, req P) (R, error)

// check decides req by c, and blocks until then. It sets the rate limit headers in h, the header of the answer. A denial is no
// error. The caller begins and ends c, and writes the response.
func (s *Server) check(c *decide.Call, h http.Header, req *sluicev1.CheckRequest) (*sluicev1.CheckResponse, error) {
	r, err := c.One(api.CheckItem(req))
	if err != nil {
		return nil, err
	}
	answer.Set(h, s.headers.Append(nil, &r))
	return &sluicev1.CheckResponse{Decision: api.Decision(&r)}, nil
}

// acquire asks for the lease of req by c, and blocks until it is decided. It sets the rate limit headers in h, the header of the
// answer. A denial is no error. The caller begins and ends c, and writes the response.
func (s *Server) acquire(c *decide.Call, h http.Header, req *sluicev1.AcquireRequest) (*sluicev1.AcquireResponse, error) {
	r, err := c.One(api.RunItem(req))
	if err != nil {
		return nil, err
	}
	answer.Set(h, s.headers.Append(nil, &r))
	return api.Grant(req, &r), nil
}

// withoutHeaders makes a method from a function of package api.
func withoutHeaders[P, R any](f func(*decide.Call, P) (R, error)) jsonMethod[P, R] {
	return func(c *decide.Call, _ http.Header, req P) (R, error) { return f(c, req) }
}

// checkAll is api.CheckAll, and sets Retry-After in h.
func checkAll(c *decide.Call, h http.Header, req *sluicev1.CheckAllRequest) (*sluicev1.CheckAllResponse, error) {
	resp, err := api.CheckAll(c, req)
	var early uint32
	for _, d := range resp.GetDecisions() {
		early = max(early, d.GetEarlyRetryAfterMs())
	}
	setRetryAfter(h, cmp.Or(early, resp.GetRetryAfterMs()))
	return resp, err
}

// acquireAll is api.AcquireAll, and sets Retry-After in h.
func acquireAll(c *decide.Call, h http.Header, req *sluicev1.AcquireAllRequest) (*sluicev1.AcquireAllResponse, error) {
	resp, err := api.AcquireAll(c, req)
	var early uint32
	for _, result := range resp.GetResults() {
		early = max(early, result.GetDecision().GetEarlyRetryAfterMs())
	}
	setRetryAfter(h, cmp.Or(early, resp.GetRetryAfterMs()))
	return resp, err
}

// setRetryAfter sets Retry-After, unless the wait is 0.
func setRetryAfter(h http.Header, millis uint32) {
	if millis > 0 {
		contract.SetRetryAfter(h, time.Duration(millis)*time.Millisecond)
	}
}

// asJSON returns a handler that serves a gRPC method in JSON. The fields have the names of the .proto
// files. Metrics know the call by kind.
func asJSON[M any, P message[M], R proto.Message](s *Server, kind metrics.Method, method jsonMethod[P, R]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, ok := readJSON(w, r)
		if !ok {
			return
		}
		req := P(new(M))
		if err := decodeJSON(body, req); err != nil {
			contract.WriteError(w, *badJSON(body, req.ProtoReflect().Descriptor(), err))
			return
		}
		if keys := keysOf(req); len(keys) > 0 {
			identify(w, r, keys...)
		}
		s.serveCall(w, r, kind, decideTime, func(c *decide.Call) (proto.Message, error) { return method(c, w.Header(), req) })
	}
}

// serveCall runs method in a call with the given timeout, and writes its response or its error. The
// request's body must have been read.
func (s *Server) serveCall(w http.ResponseWriter, r *http.Request, kind metrics.Method, timeout time.Duration, method func(*decide.Call) (proto.Message, error)) {
	arrival := s.arrival(r, "", timeout)
	ctx, cancel := context.WithDeadline(&arrival, arrival.Arrived.Add(timeout))
	defer cancel()
	resp, err := func() (_ proto.Message, err error) {
		c := s.Decider.Begin(ctx, kind, valueOf(w.Header(), contract.HeaderRequestID))
		defer c.End(&err)
		return method(&c)
	}()
	s.holdBack(r, &arrival)
	if err != nil {
		e := s.contractError(w, err)
		if status.Code(err) == codes.Unavailable { // the caller is a program of the operators, and not a client of their API
			e.Message = status.Convert(err).Message()
		}
		contract.WriteError(w, e)
		return
	}
	body, err := encodeJSON(resp)
	if err != nil {
		contract.WriteError(w, s.contractError(w, err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(body, '\n'))
}

var jsonOptions = protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}

func encodeJSON(resp proto.Message) ([]byte, error) {
	if usage, ok := resp.(*sluicev1.UsageResponse); ok {
		return appendUsageResponse(nil, usage)
	}
	return jsonOptions.Marshal(resp)
}

// keysOf returns the API keys in a request. They are not validated, and may be empty. It returns nil for requests without keys,
// such as renewals.
func keysOf(req proto.Message) (keys []string) {
	switch req := req.(type) {
	case interface{ GetKey() string }:
		return []string{req.GetKey()}
	case interface {
		GetChecks() []*sluicev1.CheckRequest
	}:
		for _, c := range req.GetChecks() {
			keys = append(keys, c.GetKey())
		}
	case *sluicev1.AcquireAllRequest:
		for _, r := range req.GetRuns() {
			keys = append(keys, r.GetKey())
		}
	}
	return keys
}

// readJSON returns the body of a request to a JSON method. It writes an error and returns false if the
// body is too large or not application/json.
func readJSON(w http.ResponseWriter, r *http.Request) (body []byte, ok bool) {
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		contract.WriteError(w, contract.Error{Code: contract.InvalidRequest, Message: "Content-Type must be application/json."})
		return nil, false
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		contract.WriteError(w, contract.Error{Code: contract.PayloadTooLarge, Message: fmt.Sprintf("The body must have at most %d bytes.", maxBody)})
	case err != nil:
		contract.WriteError(w, contract.Error{Code: contract.InvalidRequest, Message: "The body could not be read."})
	}
	return body, err == nil
}
