package xds

import (
	"context"
	"errors"
	"fmt"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/server/envoyrules"
)

const typeURL = "type.googleapis.com/ratelimit.config.ratelimit.v3.RateLimitConfig"

// A Response has all rules of the server.
type Response struct {
	message *discoveryv3.DiscoveryResponse
}

// Version returns the server's name for the rules, up to 100 characters of it. It may be empty, and another process of the server may
// use it for others.
func (r *Response) Version() string { return fmt.Sprintf("%.100s", r.message.GetVersionInfo()) }

// Rules returns the rules of the response, which replace old; that may be nil. If some are wrong, it returns a [*envoyrules.Error] and
// a Config, in which those are as old has them. After any other error the Config is nil: the response has anything but rules, or
// a domain is empty or there twice.
func (r *Response) Rules(old *envoyrules.Config) (*envoyrules.Config, error) {
	if got := r.message.GetTypeUrl(); got != typeURL {
		return nil, fmt.Errorf("the response has the type %.200q, expected %s", got, typeURL)
	}
	all := make([]*rlsv3.RateLimitConfig, len(r.message.GetResources()))
	for i, resource := range r.message.GetResources() {
		all[i] = new(rlsv3.RateLimitConfig)
		if got := resource.GetTypeUrl(); got != typeURL {
			return nil, fmt.Errorf("a resource has the type %.200q, expected %s", got, typeURL)
		}
		if proto.Unmarshal(resource.GetValue(), all[i]) != nil {
			return nil, errors.New("a resource is not a valid RateLimitConfig")
		}
	}
	return envoyrules.FromXDS(old, all)
}

// Encode returns the response as the server has sent it.
func (r *Response) Encode() ([]byte, error) { return proto.Marshal(r.message) }

// Decode returns the Response that Encode has made data of.
func Decode(data []byte) (*Response, error) {
	r := &Response{new(discoveryv3.DiscoveryResponse)}
	return r, proto.Unmarshal(data, r.message)
}

// record is an interceptor that sets r to each response of a stream. The library's client returns only the resources. But operators need the
// version, and without the type an empty response about something else would remove all rules.
func (r *Response) record(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, d, conn, method, options...)
	if err != nil {
		return nil, err
	}
	return recorder{stream, r}, nil
}

type recorder struct {
	grpc.ClientStream
	last *Response
}

func (s recorder) RecvMsg(m any) error {
	s.last.message, _ = m.(*discoveryv3.DiscoveryResponse)
	return s.ClientStream.RecvMsg(m)
}
