package rpc

import (
	"context"

	"google.golang.org/grpc/mem"

	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/decide"
)

// checkBatch decides each check of a CheckBatchRequest, and returns the encoded response, which grpc frees. It blocks for its
// turn and for other nodes. A single check's failure is in the response. The error is for the whole batch: it is malformed, the
// node is overloaded, the client has too many unread answers, or the call ended. The caller ends c and frees in. in need not be
// parsed: checkBatch does that once its turn has come, and leaves the turn itself.
func (s *service) checkBatch(ctx context.Context, c *decide.Call, in *batchRequest) (mem.Buffer, error) {
	to, err := connForAnswer(ctx)
	if err != nil {
		return nil, err
	}
	r := admission.Claim(ctx)
	if r == nil {
		r = untappedRequest(ctx)
	}
	r.Work = admission.Work{Checks: in.estimate, Bytes: in.size()}
	if in.size() > 0 && !c.Await(r) { // clients send an empty batch as a health check
		whole := in.cursor()
		return nil, s.refusals.of(c.Reject(whole.items(1))).err
	}
	defer r.Leave() // if StartEach has not
	if err := in.open(); err != nil {
		return nil, err
	}
	if in.skipLookupWait {
		c.SetLookupWait(decide.DeferLookups)
	}
	answer := newBatchAnswer(1, nil, len(in.items)+len(in.meters), to)
	if err = c.StartEach(in.items, in.results, r); err == nil {
		err = c.FinishEach(in.results)
	}
	if err != nil {
		answer.drop()
		return nil, err
	}
	answer.add(in.results)
	return answer.buffer(), nil
}
