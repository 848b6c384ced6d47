package rpc

import (
	"cmp"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/secure/securerpc"
	"github.com/overten/sluice/proto/autherror"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// No further batch of a stream is received while more than maxWaiting checks of it are not answered: they wait for the
// processor or for other nodes. A batch costs memory as batchWeight checks more.
const (
	maxWaiting  = 100_000
	batchWeight = 8
)

// answerTimeout is how long a shutdown waits for the client of a stream to take an answer.
const answerTimeout = 2 * time.Second

// checkStream serves one stream of batches, and blocks until that ends. srv must be a *service. It returns nil once the client
// has sent its last batch and all are answered, Unavailable in a shutdown, Unauthenticated if its token is removed, and else why
// the stream failed. It logs the error itself.
//
// The handler itself only waits for the end, so that a stream whose client never ends it does not hold up a shutdown.
func checkStream(srv any, stream grpc.ServerStream) (err error) {
	s := srv.(*service)
	b := batches{service: s, stream: stream, fewer: make(chan struct{}, 1), over: make(chan error, 1)}
	c := beginStream(stream.Context(), s.decider.Log, metrics.CheckStream.String())
	b.id = c.id
	b.messages = s.admission.NewStream(admissionOf(stream.Context()))
	defer c.end(&err)
	defer func() { c.id = cmp.Or(b.loggedID(), decide.NewRequestID()) }() // as it is about to be logged
	go b.serve()
	select {
	case err := <-b.over:
		return err
	case <-s.draining:
		b.endWithin(answerTimeout)
		return shuttingDown()
	case err := <-securerpc.Revoked(stream.Context()):
		b.endWithin(answerTimeout) // clients repeat every unanswered check, so those that were counted need their answers
		return autherror.Status(err)
	}
}

func shuttingDown() error { return rpcerror.Unavailable("the node is shutting down") }

// batches is a stream that is being served.
//
// Its batches are decided one after another. As long as each is decided at once, one goroutine receives and decides them.
// Before a batch waits for its turn, and before a long one begins, that goroutine starts another, which reads ahead: the
// age of a batch is known, and those that would be answered too late are refused at once. When all that was read is
// decided, only the one that reads is left.
//
// Batches of which other nodes decide a part are answered when that is done, and do not delay others.
// Batches of calls go to streamCalls as soon as they are read.
type batches struct {
	*service
	stream grpc.ServerStream
	over   chan error // receives why the stream ends

	// For the goroutine that reads.
	messages admission.Stream
	calls    *streamCalls // nil until the first batch of calls

	id       string      // the request id
	idHasKey atomic.Bool // the id contains the key of a check

	waiting atomic.Int64  // the weight of the batches that are not answered
	fewer   chan struct{} // has an element once that has fallen to maxWaiting
	sending sync.Mutex    // held while an answer is sent

	mu       sync.Mutex     // guards what follows
	ahead    bool           // one goroutine reads while another decides, which alone changes this
	held     []*streamBatch // those that were read meanwhile, in their order
	inputErr error          // why there is no further batch, if allRead
	allRead  bool
	ended    bool           // no further batch is begun
	begun    sync.WaitGroup // batches and calls that were begun and not answered. None is added once ended is true
}

// loggedID returns the request id, or "" if that may not be logged.
func (b *batches) loggedID() string {
	if b.idHasKey.Load() {
		return ""
	}
	return b.id
}

// recovered turns a panic into an error in err. Defer it.
func (b *batches) recovered(err *error) {
	if p := recover(); p != nil {
		*err = decide.Panicked(b.decider.Log, metrics.CheckStream.String(), cmp.Or(b.loggedID(), decide.NewRequestID()), p)
		b.decider.ReportBug()
	}
}

// serve is the loop of a goroutine that reads the stream: start it with go, for one reader at a time. It decides each batch
// itself, or queues it if another goroutine is deciding. It returns when the input or the stream has ended, or another goroutine
// has taken over reading. It ends the stream itself after an error, which goes to b.over. The caller must not hold b.mu.
func (b *batches) serve() {
	batch := new(streamBatch)
	for {
		if err := b.receive(batch); err != nil {
			b.endInput(err)
			return
		}
		if batch.request.hasCalls {
			if !b.startCalls(&batch.request) {
				return
			}
			continue
		}
		var err error
		reads := true
		switch state, open := b.place(batch); {
		case !open:
			return
		case state == waiting:
			batch = new(streamBatch)
		case state == refused:
			err = b.answer(batch)
		default:
			reads, err = b.decide(batch)
		}
		if err != nil {
			b.end(err)
			return
		}
		if !reads {
			return
		}
	}
}

// startCalls starts the calls in a batch, and frees it. It returns false if the stream has ended.
func (b *batches) startCalls(in *streamRequest) (open bool) {
	defer in.free()
	b.mu.Lock()
	if b.ended {
		b.mu.Unlock()
		return false
	}
	b.begun.Add(1) // so that stop also waits for the calls that are about to be added
	b.mu.Unlock()
	if b.calls == nil {
		b.calls = newStreamCalls(b)
	}
	err := b.calls.startAll(in.joined())
	b.begun.Done()
	if err != nil {
		b.end(err)
	}
	return err == nil
}

// receive waits until few enough checks are unanswered, and then for the next batch, which overwrites to.request. The error is
// io.EOF if the client sends no more; any other says why the stream must end. The old request must have been freed. Only the
// goroutine that reads may call it, without b.mu, and passes the batch to place next.
func (b *batches) receive(to *streamBatch) (err error) {
	defer b.recovered(&err)
	if err := b.awaitFewer(); err != nil {
		return err
	}
	to.request = streamRequest{}
	b.messages.BeforeMessage()
	return b.stream.RecvMsg(&to.request)
}

// awaitFewer blocks while b.waiting exceeds maxWaiting. It returns a gRPC error if the stream's context ends or the server shuts
// down meanwhile. Only the goroutine that reads may call it.
func (b *batches) awaitFewer() error {
	for b.waiting.Load() > maxWaiting {
		ctx := b.stream.Context()
		select {
		case <-b.fewer:
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		case <-b.draining:
			return shuttingDown()
		}
	}
	return nil
}

// A state says what happens to a batch that was received.
type state int

const (
	running state = iota
	waiting
	refused
)

// place begins the call of a received batch, and says what the caller must do. running: call decide. refused: call answer.
// waiting: another goroutine now owns the batch, so receive into a new one. If open is false, the stream has ended and the
// request is freed. It takes b.mu itself.
func (b *batches) place(batch *streamBatch) (s state, open bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended {
		batch.request.free()
		return refused, false
	}
	accepted := batch.arrive(b)
	b.waiting.Add(batch.weight)
	if b.ahead && accepted {
		b.held = append(b.held, batch)
		return waiting, true
	}
	b.begun.Add(1)
	if !accepted {
		return refused, true
	}
	return running, true
}

// decide answers a batch that place found running, and those that another goroutine reads meanwhile. If reads is false, the
// caller must receive no more: another goroutine has taken that over, or err is set, with which the caller must end the stream.
// It blocks, and frees the batches. The caller must not hold b.mu.
func (b *batches) decide(batch *streamBatch) (reads bool, err error) {
	for batch != nil {
		if batch.turn.FoundBusy() || batch.request.estimate > readAheadAbove {
			b.readAhead()
		}
		if err := b.answer(batch); err != nil {
			return false, err
		}
		if !b.ahead {
			return true, nil
		}
		batch = b.nextHeld()
	}
	return false, nil
}

// readAhead starts a goroutine that reads while this one decides, unless there is one. Only the goroutine that decides may call
// it, and it must not hold b.mu.
func (b *batches) readAhead() {
	if b.ahead {
		return
	}
	b.mu.Lock()
	b.ahead = true
	b.mu.Unlock()
	go b.serve()
}

// nextHeld returns the next batch to decide. If there is none it returns nil, and the goroutine that reads decides from then on.
// A returned batch is counted in b.begun, so the caller must answer it. If none is left and the input has ended, it ends the
// stream, which blocks until all batches are answered. It takes b.mu itself.
func (b *batches) nextHeld() *streamBatch {
	b.mu.Lock()
	if len(b.held) > 0 {
		defer b.mu.Unlock()
		next := b.held[0]
		b.held[0] = nil
		b.held = b.held[1:]
		b.begun.Add(1)
		return next
	}
	b.ahead = false
	allRead, err := b.allRead, b.inputErr
	b.mu.Unlock()
	if allRead {
		b.end(err)
	}
	return nil
}

// endInput ends the stream once all that was received is decided. err is why there is no more, io.EOF if the client sends none.
// If another goroutine still decides, it returns at once and that one ends the stream; else it blocks until all batches are
// answered. It takes b.mu itself.
func (b *batches) endInput(err error) {
	if errors.Is(err, io.EOF) {
		err = nil
	}
	b.mu.Lock()
	b.allRead, b.inputErr = true, err
	decided := !b.ahead
	b.mu.Unlock()
	if decided {
		b.end(err)
	}
}

// end ends the stream with err once the batches that were begun are answered. The first call counts.
func (b *batches) end(err error) {
	b.stop()
	select {
	case b.over <- err:
	default:
	}
}

// stop lets no further batch begin, drops the held ones without an answer, and blocks until those in b.begun are answered. It
// takes b.mu itself, and may be called more than once.
func (b *batches) stop() {
	b.mu.Lock()
	for _, batch := range b.held {
		batch.turn.Leave()
		batch.request.free()
	}
	b.held, b.ended = nil, true
	b.mu.Unlock()
	b.begun.Wait()
}

// endWithin drops the held batches, lets no further one begin, and waits until those that have begun are answered: at most for d,
// or until the server is cut off. So a client that does not read delays nothing longer. The caller then ends the stream by
// returning from its handler. It takes b.mu itself.
func (b *batches) endWithin(d time.Duration) {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		b.stop()
	}()
	select {
	case <-stopped:
	case <-time.After(d):
	case <-b.cut.Done():
	}
}
