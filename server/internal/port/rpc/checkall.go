package rpc

import (
	"context"

	"google.golang.org/grpc/mem"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/api"
	"github.com/overten/sluice/server/metrics"
)

// checkAllRequest is a CheckAllRequest. It has the form of a batch, and gateways send one for each request of a key with an organization:
// with generated code three keys would take 6 µs in place of 2.5.
type checkAllRequest struct{ batch }

func (in *checkAllRequest) receive(b mem.Buffer) {
	in.hold(b)
	in.err = checkCount(metrics.CheckAll, b.ReadOnlyData())
}

// checkAll parses a CheckAllRequest, counts all its checks or none, and returns the encoded response. A denial is a response; one
// wrong or undecided check makes the call an error. It may block for other nodes. The caller ends c and frees in.
func (s *service) checkAll(_ context.Context, c *decide.Call, in *checkAllRequest) (mem.Buffer, error) {
	if err := in.parse(1, (*sluicev1.CheckAllRequest)(nil)); err != nil {
		return nil, err
	}
	if err := c.Together(in.items, in.results); err != nil {
		return nil, err
	}
	b := make([]byte, 0, (1+len(in.results))*resultBytes)
	allowed, longest := decide.VerdictOfAll(in.results)
	if allowed {
		b = appendUint32(b, 1, 1)
	}
	for i := range in.results {
		b = appendMessage(b, 2, func(b []byte) []byte { return appendDecision(b, &in.results[i]) })
	}
	return mem.SliceBuffer(appendUint32(b, 3, api.Millis(longest))), nil
}
