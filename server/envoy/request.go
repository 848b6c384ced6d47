package envoy

import (
	"context"
	"unicode/utf8"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// An authzRequest is what a node needs of Envoy's CheckRequest. It reads the usual form by itself: protobuf would make a map of all
// headers, which took a quarter of the time for a call.
type authzRequest struct {
	extensions map[string]string // of the route
	headers    map[string]string // by their names in lower case; those that the node reads, or all
	id         string            // Envoy's, for the request

	message authv3.CheckRequest // has the request if it has another form
}

// describeAuthz returns the generated description of the authorization service with a handler that takes an authzRequest.
func describeAuthz() *grpc.ServiceDesc {
	d := authv3.Authorization_ServiceDesc
	d.HandlerType = (*any)(nil)
	d.Methods = []grpc.MethodDesc{{
		MethodName: d.Methods[0].MethodName,
		Handler: func(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			req := new(authzRequest)
			if err := decode(req); err != nil {
				return nil, err
			}
			if of := req.message.GetAttributes(); of != nil {
				http := of.GetRequest().GetHttp()
				req.extensions, req.headers, req.id = of.GetContextExtensions(), headersIn(http), http.GetId()
			}
			return srv.(*authz).check(ctx, req)
		},
	}}
	return &d
}

// Message returns the message for requests that ReadUsual does not take.
func (r *authzRequest) Message() proto.Message { return &r.message }

// ReadUsual reads an encoded CheckRequest, and frees it. It returns false, and leaves r empty, if b has another form than the usual:
// then it has the headers in a list, text that is no UTF-8, or is no such message.
func (r *authzRequest) ReadUsual(b mem.Buffer) bool {
	r.extensions, r.headers = make(map[string]string), make(map[string]string)
	if !eachPart(b.ReadOnlyData(), func(number protowire.Number, part []byte) bool { return number != 1 || r.readAttributes(part) }) {
		r.extensions, r.headers, r.id = nil, nil, ""
		return false
	}
	b.Free()
	return true
}

// readAttributes reads an AttributeContext.
func (r *authzRequest) readAttributes(b []byte) bool {
	return eachPart(b, func(number protowire.Number, part []byte) bool {
		switch number {
		case 4: // request
			return eachPart(part, func(number protowire.Number, part []byte) bool { return number != 2 || r.readHTTP(part) })
		case 10: // context_extensions
			return readEntry(r.extensions, part, func([]byte) bool { return true })
		}
		return true
	})
}

// readHTTP reads an HttpRequest.
func (r *authzRequest) readHTTP(b []byte) bool {
	return eachPart(b, func(number protowire.Number, part []byte) bool {
		switch number {
		case 1: // id
			r.id = string(part)
			return utf8.Valid(part)
		case 3: // headers
			return readEntry(r.headers, part, isRead)
		case 13: // header_map
			return false
		}
		return true
	})
}

// isRead reports whether the node may read a header of that name: one for the request's id or trace, or one as long as those for keys.
func isRead(name []byte) bool {
	switch string(name) {
	case "x-request-id", "traceparent", "tracestate":
		return true
	}
	return len(name) == len("authorization") || len(name) == len("x-api-key")
}

// readEntry adds an entry of a map to m if its key is wanted. It returns false if it is no such entry.
func readEntry(m map[string]string, b []byte, wanted func(key []byte) bool) bool {
	var key, value []byte
	ok := eachPart(b, func(number protowire.Number, part []byte) bool {
		switch number {
		case 1:
			key = part
		case 2:
			value = part
		}
		return true
	})
	if ok && wanted(key) {
		m[string(key)] = string(value)
		return utf8.Valid(key) && utf8.Valid(value)
	}
	return ok
}

// eachPart calls f for every text or message in the message b until f returns false. It returns false then, and if b is no message.
func eachPart(b []byte, f func(protowire.Number, []byte) bool) bool {
	return eachField(b, func(number protowire.Number, _ uint64, part []byte) bool { return part == nil || f(number, part) })
}

// eachField calls f for every field of the message b until f returns false: with a number, or with a text or message, which is not nil. It
// returns false then, and if b is no message or has other kinds of fields.
func eachField(b []byte, f func(number protowire.Number, varint uint64, part []byte) bool) bool {
	for len(b) > 0 {
		number, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return false
		}
		b = b[n:]
		var varint uint64
		var part []byte
		switch typ {
		case protowire.VarintType:
			varint, n = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			part, n = protowire.ConsumeBytes(b)
		default:
			return false
		}
		if n < 0 || !f(number, varint, part) {
			return false
		}
		b = b[n:]
	}
	return true
}
