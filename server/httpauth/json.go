package httpauth

import (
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
	"github.com/overten/sluice/server/answer"
	"github.com/overten/sluice/server/api"
	"github.com/overten/sluice/server/decide"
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

// withRetryAfter makes a method from f, a function of package api. The method sets the header Retry-After if the response has a
// retry_after_ms above 0.
func withRetryAfter[P any, R interface{ GetRetryAfterMs() uint32 }](f func(*decide.Call, P) (R, error)) jsonMethod[P, R] {
	return func(c *decide.Call, h http.Header, req P) (R, error) {
		resp, err := f(c, req)
		if wait := resp.GetRetryAfterMs(); wait > 0 {
			contract.SetRetryAfter(h, time.Duration(wait)*time.Millisecond)
		}
		return resp, err
	}
}

// asJSON returns a handler that serves a gRPC method in JSON. The fields have the names of the .proto files. If tokens are configured, the
// caller must send one. The handler reads the body, begins and ends the call, which metrics know by kind, gives method decideTime
// to decide it, and writes the response or the error.
func asJSON[M any, P message[M], R proto.Message](s *Server, kind metrics.Method, method jsonMethod[P, R]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s.Tokens != nil && !s.trusted(r) {
			s.refuseToken(w, r)
			return
		}
		req := P(new(M))
		if e := readJSON(w, r, req); e != nil {
			contract.WriteError(w, *e)
			return
		}
		if keys := keysOf(req); len(keys) > 0 {
			identify(w, r, keys...)
		}
		arrival := s.arrival(r, "", decideTime) // after the upload, which may take longer
		ctx, cancel := context.WithDeadline(&arrival, arrival.Arrived.Add(decideTime))
		defer cancel()
		resp, err := func() (_ R, err error) {
			c := s.Decider.Begin(ctx, kind, valueOf(w.Header(), contract.HeaderRequestID))
			defer c.End(&err)
			return method(&c, w.Header(), req)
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
		body, err := protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(resp)
		if err != nil {
			contract.WriteError(w, s.contractError(w, err))
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(body, '\n'))
	}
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

// readJSON reads the body of a request into m. The error quotes nothing of the body. It returns nil on success. It writes no
// answer: the caller sends the error. The body must be application/json, with at most maxBody bytes.
func readJSON(w http.ResponseWriter, r *http.Request, m proto.Message) *contract.Error {
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		return &contract.Error{Code: contract.InvalidRequest, Message: "Content-Type must be application/json."}
	}
	b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return &contract.Error{Code: contract.PayloadTooLarge, Message: fmt.Sprintf("The body must have at most %d bytes.", maxBody)}
	case err != nil:
		return &contract.Error{Code: contract.InvalidRequest, Message: "The body could not be read."}
	}
	if err := protojson.Unmarshal(b, m); err != nil {
		return badJSON(b, m.ProtoReflect().Descriptor(), err)
	}
	return nil
}
