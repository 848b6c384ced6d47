package rpc

import (
	"google.golang.org/grpc/mem"

	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// maxStreamTimeout bounds timeout_ms, in milliseconds.
const maxStreamTimeout = 600_000

func checkStreamTimeout(ms uint32) error {
	if ms > maxStreamTimeout {
		return rpcerror.Field{Name: "timeout_ms"}.OutOfRange("is %d, must be from 0 to %d", ms, maxStreamTimeout)
	}
	return nil
}

// The stream is read ahead while a batch of more checks than readAheadAbove is decided.
const readAheadAbove = 256

// A streamBatch is one batch of a stream.
type streamBatch struct {
	request streamRequest
	call    decide.Call
	turn    *admission.Request
	weight  int64 // that it adds to batches.waiting until it is answered
}

// arrive begins the call of a batch that was received, and submits it for admission. by is its stream.
func (s *streamBatch) arrive(by *batches) (accepted bool) {
	in := &s.request
	r := streamedRequest(by.stream.Context(), in.timeoutMs)
	r.Work = admission.Work{Checks: in.estimate, Bytes: in.size()}
	s.call = by.decider.BeginInStream(r, metrics.CheckStream, by.loggedID())
	s.call.ReportRoutes()
	s.call.Deadline() // fixes it now, as the batch may wait for the one before it
	s.weight, s.turn = int64(in.estimate+batchWeight), r
	by.messages.Submit(r)
	return r.Outcome() == admission.Admitted
}

// answer waits for the batch's turn, decides it and sends its results, or a refusal. If other nodes decide a part, the answer is
// sent in the background. The batch must be counted in b.begun; answer ends its call and frees its request, so the caller may
// reuse it. An error must end the stream. The caller must not hold b.mu.
func (b *batches) answer(batch *streamBatch) error {
	if !batch.call.Await(batch.turn) {
		return b.answerRefused(batch)
	}
	answer, err := b.start(batch)
	switch {
	case err != nil:
		batch.call.End(&err)
		batch.request.free()
		b.answered(batch.weight)
		return err
	case !batch.call.HasDeferred():
		return b.finish(batch, answer)
	}
	batch.request.rawMessage.free() // only the results are needed while other nodes decide
	later := *batch                 // as the caller receives the next batch into this one
	go func() {
		_ = b.finish(&later, answer) // if that cannot be sent the stream has ended, which its reader finds out
	}()
	return nil
}

// start decides what this node decides of a batch that was admitted, and returns its answer, still without results. An error, a
// panic too, ends the stream. It always gives up the batch's turn. After success the caller must call finish; after an error it
// must end the call, free the request and call answered. The caller must not hold b.mu.
func (b *batches) start(batch *streamBatch) (_ *batchAnswer, err error) {
	defer b.recovered(&err)
	defer batch.turn.Leave() // if StartEach has not
	in := &batch.request
	to, err := connForAnswer(b.stream.Context())
	if err != nil {
		return nil, err
	}
	if err := in.open(); err != nil {
		return nil, err
	}
	if in.hasCalls {
		return nil, errChecksAndCalls()
	}
	if err := checkStreamTimeout(in.timeoutMs); err != nil {
		return nil, err
	}
	answer := newBatchAnswer(2, appendUint64(nil, 1, in.sequence), len(in.items)+len(in.meters), to)
	batch.call.SetLookupWait(in.lookupWait())
	err = batch.call.StartEach(in.items, in.results, batch.turn)
	if !b.idHasKey.Load() && batch.call.RequestID() != b.id {
		b.idHasKey.Store(true)
	}
	if err != nil {
		answer.drop()
		return nil, err
	}
	return answer, nil
}

// lookupWait says whether a parsed batch waits for lookups. Clients put unrelated requests into one
// batch, and give it the longest of their timeouts. So if it waited, known keys would wait too, and a
// caller with a shorter timeout might fail open.
func (in *streamRequest) lookupWait() decide.LookupWait {
	switch {
	case in.skipLookupWait:
		return decide.DeferLookups
	case len(in.items) > 1:
		return decide.SkipLookups
	}
	return decide.WaitForLookups
}

// finish waits for the rest of a batch that was started, and sends its answer. The error is that of sending: any other is in the
// results. answer is what start returned. finish ends the call, frees the request and the answer, and calls answered. The caller
// must not hold b.mu.
func (b *batches) finish(batch *streamBatch, answer *batchAnswer) error {
	defer b.answered(batch.weight)
	results := batch.request.results
	if err := finishCall(&batch.call, results); err != nil {
		answer.repeat(failedResult(err), len(results))
	} else {
		answer.add(results)
	}
	batch.request.free()
	return b.send(answer.buffer())
}

// finishCall has the rest of a batch decided, and ends its call. A panic is an error.
func finishCall(c *decide.Call, results []decide.Result) (err error) {
	defer c.End(&err)
	return c.FinishEach(results)
}

// answerRefused answers a batch that the node has no time for: each of its checks fails, and none counts. An error ends the
// stream. It ends the call, frees the request and calls answered, so the batch must be counted in b.begun. The batch must be out
// of the queue, or never in it. It blocks while it sends, so the caller must not hold b.mu.
func (b *batches) answerRefused(batch *streamBatch) error {
	defer b.answered(batch.weight)
	defer batch.request.free()
	whole := batch.request.cursor() // the sequence may come after the checks
	checks := whole.items(3)
	to, err := connForAnswer(b.stream.Context())
	if err == nil {
		err = decide.CheckLength(metrics.CheckStream, checks)
	}
	if err != nil {
		_ = batch.call.Reject(0) // only to count the rejection
		batch.call.End(&err)
		return err
	}
	refusal := b.refusals.of(batch.call.Reject(checks))
	err = refusal.err
	batch.call.End(&err)
	return b.send(refusal.answer(whole.sequence, checks, to).buffer())
}

// answered takes one batch out of b.begun and its weight out of b.waiting, and wakes the reader if that makes room. weight is the
// batch's field weight. It needs no lock. Call it exactly once for each batch in b.begun, also if no answer is sent.
func (b *batches) answered(weight int64) {
	b.begun.Done()
	if left := b.waiting.Add(-weight); left <= maxWaiting && left+weight > maxWaiting {
		select {
		case b.fewer <- struct{}{}:
		default: // the reader has yet to look
		}
	}
}

// send sends a CheckStreamResponse, and frees it.
func (b *batches) send(response mem.Buffer) (err error) {
	defer b.recovered(&err)
	b.sending.Lock()
	defer b.sending.Unlock()
	return b.stream.SendMsg(response)
}
