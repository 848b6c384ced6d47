package peer

import (
	"context"
	"runtime"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
)

// Bounds of the calls to one node.
const (
	maxQueuedCalls     = 16_384 // that wait to be sent
	maxSentCalls       = 65_536 // that wait for their answer
	maxCallsPerMessage = 4096
	maxCallMessageSize = 512 << 10            // bytes, about
	maxForwardedSize   = 64 << 10             // bytes of one call, far above what a valid one takes
	minExpiryDelay     = 5 * time.Millisecond // between two looks for expired calls
)

// A forwarder sends calls to one node, and passes the answers on. Calls that are made while a message is being sent share the
// next one, and a lone call is sent at once.
//
// A call is first in queue, then in sent. It is answered once, by whoever
// takes it out of there: an answerReader, expireCalls after its deadline, or failAll when the connection ends.
// encodeBatch answers those that it does not send.
type forwarder struct {
	node *node
	wake chan struct{} // has an element if sendCalls is to look

	mu                sync.Mutex      // guards what follows
	connected         bool            // calls can be sent
	connectionChanged limiter.Instant // when connected changed last
	queue             []pendingCall
	sent              []pendingCall // by slot; callback is nil in those that are free
	freeSlots         []uint32
	encoding          int             // how many calls are in neither of the two, as they are being encoded
	expiryTimer       *time.Timer     // runs expireCalls
	expiryAt          limiter.Instant // when it does; 0: it is not set
}

// A pendingCall is a call that was not answered yet.
type pendingCall struct {
	ctx      context.Context
	call     *Call
	index    int // of the call, for callback
	callback func(index int, a Answer)
	id       uint64 // its slot in the lower half, and above how often that was taken; 0: it has none yet
}

// finish passes the answer to the caller. It must be called once, by whoever has taken the call out of the forwarder,
// and without f.mu, as the callback may forward further calls.
func (q *pendingCall) finish(a Answer) { q.callback(q.index, a) }

// newForwarder returns a forwarder for n, which refuses calls until setConnected(true).
func newForwarder(n *node) *forwarder {
	return &forwarder{node: n, wake: make(chan struct{}, 1), connectionChanged: n.transport.Clock()}
}

// connection returns whether calls can be sent, and since when they can or cannot, by this node's clock. f.mu must
// not be held.
func (f *forwarder) connection() (since limiter.Instant, connected bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.connectionChanged, f.connected
}

// setConnectedLocked notes whether calls can be sent from now on. If not, forward refuses new calls; those that are
// queued or sent already stay as they are. f.mu must be held.
func (f *forwarder) setConnectedLocked(connected bool) {
	if f.connected != connected {
		f.connected, f.connectionChanged = connected, f.node.transport.Clock()
	}
}

// setConnected notes whether calls can be sent from now on. If not, forward refuses new calls with Undecided; those
// that are queued or sent already stay as they are. f.mu must not be held.
func (f *forwarder) setConnected(connected bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.setConnectedLocked(connected)
}

// forward queues calls, and never blocks. It calls answer once for each call, with the call's index. A call that
// cannot be queued is answered with Undecided before forward returns: there is no connection, the queue is full, the
// call is too large, or its deadline has passed. The other calls are answered from other goroutines, and answer must
// not block these. If ctx ends before a call is sent, its answer is Undecided; afterwards ctx has no effect. The
// caller must not change a call before its answer has come. f.mu must not be held.
func (f *forwarder) forward(ctx context.Context, calls []*Call, answer func(i int, a Answer)) {
	now := f.node.transport.Clock()
	var refused []int
	f.mu.Lock()
	first := len(f.queue) == 0
	for i, call := range calls {
		if !f.connected || len(f.queue) >= maxQueuedCalls || call.Deadline <= now || maxCallSize(call) > maxForwardedSize {
			refused = append(refused, i)
			continue
		}
		f.queue = append(f.queue, pendingCall{ctx: ctx, call: call, index: i, callback: answer})
		f.scheduleExpiryLocked(call.Deadline, now)
	}
	first = first && len(f.queue) > 0
	f.mu.Unlock()
	if first {
		select {
		case f.wake <- struct{}{}:
		default: // it is awake
		}
	}
	for _, i := range refused {
		answer(i, Answer{Undecided: true})
	}
}

// sendCalls sends queued calls on the stream. It blocks until ctx, the stream's context, ends or the stream is
// broken; receiveAnswers then returns the reason. Calls that are still queued stay so, for failAll to answer. Only
// one sendCalls may run at a time. f.mu must not be held.
func (f *forwarder) sendCalls(ctx context.Context, stream grpc.ClientStream) {
	var batch []pendingCall
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}
		runtime.Gosched() // so that goroutines which are about to forward a call share the message
		for {
			batch = f.takeBatch(batch[:0])
			if len(batch) == 0 {
				break
			}
			m := f.encodeBatch(batch)
			clear(batch)
			if m != nil && stream.SendMsg(m) != nil {
				return
			}
		}
	}
}

// takeBatch takes calls out of the queue, as many as fit into one message, and appends them to batch; none if the
// queue is empty. The caller must pass them to encodeBatch before it calls takeBatch again: until then nobody answers
// these calls, not even after their deadline. f.mu must not be held.
func (f *forwarder) takeBatch(batch []pendingCall) []pendingCall {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, bytes := 0, 0
	for n < len(f.queue) && n < maxCallsPerMessage && bytes < maxCallMessageSize {
		bytes += maxCallSize(f.queue[n].call)
		n++
	}
	batch = append(batch, f.queue[:n]...)
	left := copy(f.queue, f.queue[n:])
	clear(f.queue[left:])
	f.queue = f.queue[:left]
	f.encoding = n
	return batch
}

// encodeBatch returns an encoded ForwardRequest with the calls in batch, which takeBatch has returned. The caller must
// send the request, as the forwarder expects the answers from then on. If sending fails, the caller must not answer
// these calls: failAll does, once the stream has ended. encodeBatch leaves a call out, and answers it with Undecided,
// if its deadline has passed, its ctx has ended, or maxSentCalls others wait for their answers. The result is nil if
// no call is left. f.mu must not be held.
func (f *forwarder) encodeBatch(batch []pendingCall) (m rawMessage) {
	now := f.node.transport.Clock()
	f.mu.Lock()
	for i := range batch {
		c := &batch[i]
		if c.call.Deadline > now && c.ctx.Err() == nil {
			c.id = f.takeSlotLocked()
		}
	}
	f.mu.Unlock()

	// The calls are not in f.sent yet, so that nobody else answers them while they are read here.
	for i := range batch {
		c := &batch[i]
		if c.id == 0 {
			continue
		}
		if m == nil {
			m = appendStamp(make(rawMessage, 0, 64*len(batch)), now)
		}
		m = appendCall(m, c.id, c.call, c.call.Deadline.Sub(now))
	}

	f.mu.Lock()
	for i := range batch {
		if c := &batch[i]; c.id != 0 {
			f.sent[uint32(c.id)] = *c
			f.scheduleExpiryLocked(c.call.Deadline, now)
		}
	}
	f.encoding = 0
	f.mu.Unlock()
	for i := range batch {
		if c := &batch[i]; c.id == 0 {
			c.finish(Answer{Undecided: true})
		}
	}
	return m
}

// takeSlotLocked reserves a slot in f.sent for a call, and returns the id by which the other node names the call. No
// other call on the same stream gets that id. The caller must store the call, with its id, in f.sent[uint32(id)]. The
// result is 0 if maxSentCalls wait for answers. f.mu must be held.
func (f *forwarder) takeSlotLocked() uint64 {
	var slot uint32
	switch {
	case len(f.freeSlots) > 0:
		slot = f.freeSlots[len(f.freeSlots)-1]
		f.freeSlots = f.freeSlots[:len(f.freeSlots)-1]
	case len(f.sent) < maxSentCalls:
		slot = uint32(len(f.sent))
		f.sent = append(f.sent, pendingCall{id: uint64(slot)})
	default:
		return 0
	}
	return f.sent[slot].id + 1<<32
}

// freeSlotLocked removes the call in a slot of f.sent, so that another call can take the slot. It does not answer the
// call: the caller must have copied it, and must finish it once f.mu is released. f.mu must be held.
func (f *forwarder) freeSlotLocked(slot uint32) {
	f.sent[slot] = pendingCall{id: f.sent[slot].id}
	f.freeSlots = append(f.freeSlots, slot)
}

// receiveAnswers passes the answers that come on the stream to the callers. It blocks until the stream has ended, or
// until a message cannot be decoded, and returns the reason. Calls without an answer are left for failAll. silence is
// the stream's timer.
func (f *forwarder) receiveAnswers(stream grpc.ClientStream, silence *silenceTimer) error {
	r := answerReader{forwarder: f}
	for {
		var m rawMessage
		silence.setWaiting(true)
		err := stream.RecvMsg(&m)
		silence.setWaiting(false)
		if err != nil {
			return err
		}
		if err := r.handle(m); err != nil {
			return status.Error(codes.Internal, err.Error())
		}
	}
}

// An answerReader passes answers to the callers. It is for one goroutine.
type answerReader struct {
	forwarder *forwarder
	answers   []receivedAnswer // of the last message
	answered  []pendingCall
}

// handle passes the answers in an encoded ForwardResponse to their callers. It returns an error if m cannot be decoded.
func (r *answerReader) handle(m []byte) (err error) {
	if r.answers, err = decodeAnswers(r.answers, m); err != nil {
		return err
	}
	r.answered = r.forwarder.takeAnswered(r.answered[:0], r.answers)
	for i := range r.answered {
		if r.answered[i].callback != nil {
			r.answered[i].finish(r.answers[i].Answer)
		}
	}
	clear(r.answered)
	return nil
}

// takeAnswered takes the calls that were answered out of f.sent and appends them to answered, one for each answer,
// and returns the longer slice. The caller must finish them. Where the call has been answered before, such as after
// its deadline, takeAnswered appends an empty pendingCall, which must not be finished. f.mu must not be held.
func (f *forwarder) takeAnswered(answered []pendingCall, answers []receivedAnswer) []pendingCall {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range answers {
		slot := uint32(answers[i].id)
		if int64(slot) >= int64(len(f.sent)) || f.sent[slot].id != answers[i].id || f.sent[slot].callback == nil {
			answered = append(answered, pendingCall{})
			continue
		}
		answered = append(answered, f.sent[slot])
		f.freeSlotLocked(slot)
	}
	return answered
}

// scheduleExpiryLocked makes expireCalls run at the deadline, but no sooner than minExpiryDelay after now, the
// present time. If expireCalls is to run before that anyway, nothing changes, as that run schedules the next one.
// f.mu must be held.
func (f *forwarder) scheduleExpiryLocked(deadline, now limiter.Instant) {
	at := max(deadline, now.Add(minExpiryDelay))
	if f.expiryAt != 0 && f.expiryAt <= at {
		return
	}
	f.expiryAt = at
	if f.expiryTimer == nil {
		f.expiryTimer = time.AfterFunc(at.Sub(now), f.expireCalls)
		return
	}
	f.expiryTimer.Reset(at.Sub(now))
}

// expireCalls answers the calls whose deadline has passed: Undecided if they were not sent, so that another node may
// be asked, else Unknown. It schedules its next run for the next deadline. expiryTimer calls it, on a goroutine of
// its own. f.mu must not be held.
func (f *forwarder) expireCalls() {
	now := f.node.transport.Clock()
	var unsent, unanswered []pendingCall
	var next limiter.Instant
	isExpired := func(q *pendingCall) (late bool) {
		if q.call.Deadline <= now {
			return true
		}
		if next == 0 || q.call.Deadline < next {
			next = q.call.Deadline
		}
		return false
	}
	f.mu.Lock()
	keep := f.queue[:0]
	for _, q := range f.queue {
		if isExpired(&q) {
			unsent = append(unsent, q)
		} else {
			keep = append(keep, q)
		}
	}
	clear(f.queue[len(keep):])
	f.queue = keep
	for slot := range f.sent {
		if q := &f.sent[slot]; q.callback != nil && isExpired(q) {
			unanswered = append(unanswered, *q)
			f.freeSlotLocked(uint32(slot))
		}
	}
	f.expiryAt = 0
	if next != 0 {
		f.scheduleExpiryLocked(next, now)
	}
	f.mu.Unlock()
	for i := range unsent {
		unsent[i].finish(Answer{Undecided: true})
	}
	for i := range unanswered {
		unanswered[i].finish(Answer{Unknown: true})
	}
}

// failAll answers all calls after the stream has ended: Undecided if they were not sent, so that another node may be
// asked, else Unknown. Further calls are refused until the next forwardCalls has a stream. sendCalls and
// receiveAnswers must have returned. f.mu must not be held.
func (f *forwarder) failAll() {
	f.mu.Lock()
	f.setConnectedLocked(false)
	queue, sent := f.queue, f.sent
	f.queue, f.sent, f.freeSlots = nil, nil, nil
	if f.expiryTimer != nil {
		f.expiryTimer.Stop()
	}
	f.expiryAt = 0
	f.mu.Unlock()
	for i := range queue {
		queue[i].finish(Answer{Undecided: true})
	}
	for i := range sent {
		if sent[i].callback != nil {
			sent[i].finish(Answer{Unknown: true})
		}
	}
}
