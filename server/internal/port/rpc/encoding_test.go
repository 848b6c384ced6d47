package rpc

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip" // registers itself, as it does in a node that exports traces
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// Every method of every service refuses a compressed request, though the process has a decompressor.
func TestCompressedRequestsAreRefused(t *testing.T) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
	r.topology = newTopology(two(7, "a"))
	r.serve(t, c)
	methods := 0
	for service, info := range r.server.grpc.GetServiceInfo() {
		for _, m := range info.Methods {
			methods++
			stream, err := r.conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true},
				"/"+service+"/"+m.Name, grpc.UseCompressor(gzip.Name))
			if err != nil {
				t.Fatal(err)
			}
			_ = stream.SendMsg(&sluicev1.CheckRequest{Key: "k"})
			_ = stream.CloseSend()
			err = stream.RecvMsg(new(sluicev1.CheckResponse))
			if status.Code(err) != codes.Unimplemented {
				t.Errorf("%s/%s: %v, want UNIMPLEMENTED", service, m.Name, err)
			}
			all := metadata.Join(must(stream.Header()), stream.Trailer())
			if got := all.Get("grpc-accept-encoding"); !slices.Equal(got, []string{"identity"}) {
				t.Errorf("%s/%s: encodings that are accepted: %q", service, m.Name, got)
			}
		}
	}
	if methods < 8 {
		t.Errorf("only %d methods were tried", methods)
	}
	r.untouched(t)
}

func must(md metadata.MD, _ error) metadata.MD { return md }

// A call may be cancelled behind its message, or have two messages.
func TestFreesRequestsThatAreNeverHandled(t *testing.T) {
	r := serve(t, small)
	message := wire(t, &sluicev1.CheckRequest{Key: "k"})
	for _, method := range describe().Methods {
		for _, messages := range []int{1, 2} {
			freed := 0
			receive := func(in any) error {
				for range messages {
					in.(receiver).receive(countedFrees{mem.SliceBuffer(message), &freed})
				}
				return status.Error(codes.Canceled, "before the client said that this was all")
			}
			if _, err := method.Handler(r.server.service, context.Background(), receive, nil); status.Code(err) != codes.Canceled || freed != messages {
				t.Errorf("%s: %v, and %d of %d messages are freed", method.MethodName, err, freed, messages)
			}
		}
	}
	r.untouched(t)
}

// countedFrees is a buffer that counts how often it is freed.
type countedFrees struct {
	mem.Buffer
	freed *int
}

func (b countedFrees) Free() { *b.freed++ }
