package rpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securerpc"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/autherror"
	"github.com/overten/sluice/proto/rpcerror"
)

// registrar adds services to a server, and has them refuse compressed requests. Otherwise 8 KB could make a node hold 8 MiB, for each of
// a connection's 512 calls, and a batch would be inflated before an overloaded node can refuse it.
// To register no compressor is not enough, as grpc knows all that any package of the process registers, such as the gzip of the
// exporter of traces.
type registrar struct {
	*grpc.Server
	guard *secure.Guard // may be nil
}

// RegisterService adds the service d with the implementation impl, as grpc.Server.RegisterService does, but each method and
// stream refuses compressed requests. It does not change d. Call it before the server serves.
func (r registrar) RegisterService(d *grpc.ServiceDesc, impl any) {
	of := *d
	of.Methods = make([]grpc.MethodDesc, len(d.Methods))
	for i, m := range d.Methods {
		handle := m.Handler
		m.Handler = func(srv any, ctx context.Context, receive func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
			growStack(false)
			if err := refuseCompressed(ctx); err != nil {
				return nil, err
			}
			return handle(srv, ctx, securerpc.RecheckAfter(ctx, r.guard, autherror.Status, receive), interceptor)
		}
		of.Methods[i] = m
	}
	of.Streams = make([]grpc.StreamDesc, len(d.Streams))
	for i, s := range d.Streams {
		handle := s.Handler
		s.Handler = func(srv any, stream grpc.ServerStream) error {
			if err := refuseCompressed(stream.Context()); err != nil {
				return err
			}
			return handle(srv, stream)
		}
		of.Streams[i] = s
	}
	r.Server.RegisterService(&of, impl)
}

// refuseCompressed returns the gRPC error Unimplemented if the call of ctx names a compression, else nil. With the error it sets
// the header grpc-accept-encoding. Call it before a message is read.
func refuseCompressed(ctx context.Context) error {
	call, ok := grpc.ServerTransportStreamFromContext(ctx).(interface{ RecvCompress() string })
	if !ok {
		return nil // a test's: grpc's own streams have the method
	}
	if name := call.RecvCompress(); name == "" || name == encoding.Identity {
		return nil
	}
	_ = grpc.SetHeader(ctx, metadata.Pairs("grpc-accept-encoding", encoding.Identity))
	return rpcerror.New(codes.Unimplemented, contract.NotImplemented,
		"compressed requests are not taken, as a small one could take much memory: send them without grpc-encoding")
}
