package rpc

import (
	"context"
	"fmt"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

// maxStreamTimeout bounds timeout_ms, in milliseconds.
const maxStreamTimeout = 600_000

// A streamBatch is one batch of a stream.
type streamBatch struct {
	request streamRequest
	count   *counting
	job     job
	held    bool  // it was read while the one before was decided
	weight  int64 // that it adds to batches.waiting until it is answered
}

// arrive notes when a batch was received, which its caller's timeout is counted from.
func (s *streamBatch) arrive(by *batches) {
	count := by.begin(metrics.CheckStream, "")
	in := &s.request
	s.count, s.held, s.weight = &count, false, int64(in.estimate+batchWeight)
	s.job = job{
		flow: flowOf(connOf(by.stream.Context())), work: work{in.estimate, in.size()},
		deadline: in.deadline(by.stream.Context(), count.now), turn: s.job.turn, blocks: by.blocks,
	}
}

// deadline returns until when to decide a batch that was received now.
func (in *streamRequest) deadline(ctx context.Context, now limiter.Instant) limiter.Instant {
	if in.timeoutMs == 0 {
		return deadline(ctx, now)
	}
	timeout := time.Duration(in.timeoutMs) * time.Millisecond
	return deadlineIn(min(timeout, timeLeft(ctx, timeout)), now)
}

// loggedID returns the request id, as it may be logged.
func (b *batches) loggedID() string {
	if b.idHasKey.Load() {
		return ""
	}
	return b.id
}

// answer decides a batch that was begun, and sends its results. If other nodes decide a part, that happens in the background.
func (b *batches) answer(batch *streamBatch) (err error) {
	if batch.job.work.checks > letRun {
		b.readAhead()
	}
	of, err := b.decideBatch(batch)
	count := batch.count
	if count.id == "" {
		b.idHasKey.Store(true)
	}
	if err != nil {
		count.end(err)
		b.answered(batch.weight)
		return err
	}
	if len(of.away) == 0 && b.tellable(of.until) {
		count.end(of.refused)
		defer b.answered(batch.weight)
		return b.send(of)
	}
	go b.answerLater(of, count.parts, batch.job.deadline, batch.weight)
	return nil
}

// answered notes that a batch was begun and is answered, or never will be.
func (b *batches) answered(weight int64) {
	b.begun.Done()
	if left := b.waiting.Add(-weight); left <= maxWaiting && left+weight > maxWaiting {
		select {
		case b.fewer <- struct{}{}:
		default: // the reader has yet to look
		}
	}
}

// send sends an answer.
func (b *batches) send(of *decided) (err error) {
	defer b.call.recovered(b.log, &err)
	b.sending.Lock()
	defer b.sending.Unlock()
	return b.stream.SendMsg(of.answer.buffer())
}

// decideBatch decides what this node decides of a batch. A panic is an error.
func (b *batches) decideBatch(batch *streamBatch) (_ *decided, err error) {
	defer b.call.recovered(b.log, &err)
	defer batch.request.wipe()
	batch.count.id = b.loggedID()
	ctx := b.stream.Context()
	to, noRoom := room(ctx)
	if !b.admit(batch) {
		return b.refuse(batch, to, noRoom)
	}
	defer b.admission.leave(&batch.job)
	if noRoom != nil {
		return nil, noRoom
	}
	in, count := &batch.request, batch.count
	if err := in.open(); err != nil {
		return nil, err
	}
	if in.timeoutMs > maxStreamTimeout {
		return nil, field{name: "timeout_ms"}.outOfRange(fmt.Sprintf("is %d, must be from 0 to %d", in.timeoutMs, maxStreamTimeout))
	}
	count.parts = len(in.checks)
	answer := newBatchAnswer(2, appendUint64(nil, 1, in.sequence), len(in.checks), to)
	of, err := b.decideAll(ctx.Done(), count, answer, in.checks, &batch.job)
	if err != nil {
		answer.drop()
	}
	return of, err
}

// admit waits until a batch may run. It returns false if the batch is refused.
func (b *batches) admit(batch *streamBatch) bool {
	if batch.held {
		now, _ := b.clock()
		return b.admission.release(&batch.job, now)
	}
	return b.admission.enter(&batch.job, batch.count.now)
}

// answerRefused answers a batch that was refused when it was read.
func (b *batches) answerRefused(batch *streamBatch) error {
	defer b.answered(batch.weight)
	defer batch.request.wipe()
	to, noRoom := room(b.stream.Context())
	of, err := b.refuse(batch, to, noRoom)
	if err != nil {
		batch.count.end(err)
		return err
	}
	batch.count.end(of.refused)
	return b.send(of)
}

// refuse returns the answer to a batch that the node has no time for: each of its checks fails, and none counts.
func (b *batches) refuse(batch *streamBatch, to *fairConn, noRoom error) (*decided, error) {
	in, count := &batch.request, batch.count
	count.refused(to)
	if noRoom != nil {
		return nil, noRoom
	}
	if in.err != nil {
		return nil, in.err
	}
	whole := in.cursor() // the sequence may come after the checks
	checks := whole.items(3)
	if checks > maxBatch {
		return nil, tooMany("checks", checks, maxBatch)
	}
	count.parts = checks
	refusal := b.refusals.pick()
	return &decided{count: count, answer: refusal.answer(whole.sequence, checks, to), permits: permitsOf(0, 0), refused: refusal.err}, nil
}

// answerLater answers a batch of so many checks, of which other nodes decide a part, while the stream continues.
func (b *batches) answerLater(of *decided, checks int, deadline limiter.Instant, weight int64) {
	defer b.answered(weight)
	var err error
	defer b.call.recovered(b.log, &err) // a panic below does not end the process
	if err = b.settle(of, deadline); err != nil {
		of.answer.failAll(err, checks)
	}
	of.count.end(err)
	_ = b.send(of) // if it cannot be sent the stream has ended, which its reader finds out
}

// settle has the rest of a batch decided. A panic is an error.
func (b *batches) settle(of *decided, deadline limiter.Instant) (err error) {
	defer b.call.recovered(b.log, &err)
	return b.complete(b.stream.Context(), of, deadline)
}
