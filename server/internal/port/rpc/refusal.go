package rpc

import (
	"math/rand/v2"

	"google.golang.org/grpc/status"

	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/decide"
)

// A refusal is the answer to a batch that an overloaded node has no time for. It must cost much less than deciding the batch, so refusals
// are made when the node starts, and only the first results of a stream's batch have more than the error's code.
type refusal struct {
	err      error  // with a time after which to try again
	detailed []byte // the result of each of the first checks
	short    []byte // and of the others
}

// detailed is how many errors of a refused batch have a message and details.
const detailed = 8

// refusals differ in their times.
type refusals [64]refusal

func newRefusal(err error) refusal {
	return refusal{err, failedResult(err), failedResult(status.Error(status.Code(err), ""))}
}

func newRefusals() (all refusals) {
	for i := range all {
		all[i] = newRefusal(rpcerror.Overloaded())
	}
	return all
}

// of returns the refusal for the error of a rejected batch.
func (r *refusals) of(err error) *refusal {
	if decide.IsRejection(err) {
		return &r[rand.IntN(len(r))]
	}
	return new(newRefusal(err))
}

// answer returns the answer to a stream's batch of so many checks. to is the client's connection, or nil.
func (r *refusal) answer(sequence uint64, checks int, to *fairConn) *batchAnswer {
	a := newBatchAnswer(2, appendUint64(nil, 1, sequence), 0, to)
	a.repeat(r.detailed, min(checks, detailed))
	a.repeat(r.short, checks-detailed)
	return a
}
