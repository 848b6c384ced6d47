package envoy

import (
	"bytes"
	"maps"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// The usual request is read without protobuf: its extensions, its id and the headers that count. Others are left to protobuf.
func TestReadUsual(t *testing.T) {
	headers := map[string]string{
		"authorization": "Bearer k", "x_api_key": "k", "x-request-id": "1", "traceparent": "p", "tracestate": "s", "accept": "*/*",
	}
	of := &authv3.AttributeContext{
		ContextExtensions: map[string]string{"tier": "pro", "cost": "2"}, Source: new(authv3.AttributeContext_Peer),
		Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Id: "7", Path: "/", Size: -1, Headers: headers}},
	}
	read := func() (*authzRequest, bool) {
		b, err := proto.Marshal(&authv3.CheckRequest{Attributes: of})
		if err != nil {
			t.Fatal(err)
		}
		r := new(authzRequest)
		if new(authzRequest).ReadUsual(mem.SliceBuffer(bytes.Clone(b[:len(b)-1]))) {
			t.Error("a request that breaks off is read")
		}
		ok := r.ReadUsual(mem.SliceBuffer(b))
		clear(b) // the buffer is used again
		return r, ok
	}
	r, ok := read()
	want := maps.Clone(headers)
	delete(want, "accept")
	if !ok || r.id != "7" || !maps.Equal(r.extensions, of.GetContextExtensions()) || !maps.Equal(r.headers, want) {
		t.Errorf("read are %v, %v, %q", r.extensions, r.headers, r.id)
	}
	of.Request.Http.HeaderMap = &corev3.HeaderMap{Headers: []*corev3.HeaderValue{{Key: "x-api-key", Value: "other"}}}
	if r, ok := read(); ok || r.headers != nil || r.id != "" {
		t.Errorf("with a list of headers %v are read", r.headers)
	}
}
