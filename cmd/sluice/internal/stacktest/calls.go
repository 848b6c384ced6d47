package stacktest

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/server"
)

// A Caller calls a method of RateLimiterService.
type Caller func(ctx context.Context, method string, req, res proto.Message) error

// GRPCCaller calls a node over gRPC.
func (s *Stack) GRPCCaller(node *server.Node) Caller {
	conn := s.DialGRPC(node)
	return func(ctx context.Context, method string, req, res proto.Message) error {
		return conn.Invoke(ctx, "/sluice.v1.RateLimiterService/"+method, req, res)
	}
}

// JSONCaller calls a node's JSON API.
func (s *Stack) JSONCaller(node *server.Node) Caller {
	client := s.HTTPClient()
	return func(ctx context.Context, method string, req, res proto.Message) error {
		path := "/v1/" + strings.ToLower(strings.Replace(method, "All", "/all", 1))
		body, err := protojson.Marshal(req)
		if err != nil {
			return err
		}
		reply, body, err := client.Do(ctx, http.MethodPost, "http://"+node.HTTPAddr()+path, http.Header{"X-Sluice-Token": {Token}}, bytes.NewReader(body))
		if err != nil {
			return err
		}
		if reply.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: status %d, %s", path, reply.StatusCode, bytes.TrimSpace(body))
		}
		return protojson.Unmarshal(body, res)
	}
}

// An envoyHeader is a header in Envoy's protocols.
type envoyHeader interface {
	GetKey() string
	GetValue() string
}

// HeaderOf converts the headers in a response to Envoy.
func HeaderOf[O interface{ GetHeader() H }, H envoyHeader](options []O) http.Header {
	h := http.Header{}
	for _, o := range options {
		h.Add(o.GetHeader().GetKey(), o.GetHeader().GetValue())
	}
	return h
}
