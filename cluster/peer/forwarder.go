package peer

import (
	"context"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/internal/wakeup"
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

// A forwarder sends calls to one node, and passes the answers on. A lone call is sent at once. Calls that are made while a message is
// being sent share the next one.
//
// A call is first in queue, then in sent. Before that, it is held in flows if its client has many
// calls in flight. Whoever takes it out for good answers it, after releasing mu, as the callback may
// forward further calls. If the other node gives no answer, a call from sent is Unknown, and any
// other is Undecided.
type forwarder struct {
	clock func() limiter.Instant
	wake  wakeup.Signal // for sendCalls

	mu                sync.Mutex      // guards what follows
	connected         bool            // new calls are taken
	connectionChanged limiter.Instant // when connected changed last
	flows             flows
	queue             []pendingCall
	sent              map[uint64]pendingCall // by id
	lastID            uint64
	expiryTimer       *time.Timer     // runs expireCalls
	expiryAt          limiter.Instant // when it does; 0: it is not set
	kept              []byte          // encoded notices of Transport.Keep for the next message
	keptTimer         *time.Timer     // wakes sendCalls for them
}

// A pendingCall is a call that was not answered yet.
type pendingCall struct {
	ctx      context.Context
	call     *Call
	index    int // of the call, for callback
	callback func(index int, a Answer)
}

func answerAll(calls []pendingCall, a Answer) {
	for _, c := range calls {
		c.callback(c.index, a)
	}
}

// newForwarder returns a forwarder that refuses calls until setConnected(true).
func newForwarder(clock func() limiter.Instant) *forwarder {
	return &forwarder{clock: clock, wake: wakeup.New(), connectionChanged: clock(), sent: make(map[uint64]pendingCall)}
}

// connection returns whether new calls are taken, and since when they are or are not.
func (f *forwarder) connection() (since limiter.Instant, connected bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.connectionChanged, f.connected
}

// setConnected says whether new calls are taken. Those that are queued or sent stay so. It locks f.mu.
func (f *forwarder) setConnected(connected bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.connected != connected {
		f.connected, f.connectionChanged = connected, f.clock()
	}
}

// forward queues calls for sendCalls, and never blocks. It calls answer once for each call, with the call's index; answer must
// not block, and the caller must not change a call before. A call is Undecided before forward returns if there is no connection,
// the queue is full, the call is too large, or its deadline has passed. Once ctx has ended, calls are no longer sent. f.mu must
// not be held.
func (f *forwarder) forward(ctx context.Context, calls []*Call, answer func(i int, a Answer)) {
	now := f.clock()
	var refused []pendingCall
	f.mu.Lock()
	wasEmpty := len(f.queue) == 0
	for i, call := range calls {
		c := pendingCall{ctx, call, i, answer}
		if !f.connected || call.Deadline <= now || maxCallSize(call) > maxForwardedSize || !f.addLocked(c) {
			refused = append(refused, c)
			continue
		}
		f.scheduleExpiryLocked(call.Deadline, now)
	}
	f.mu.Unlock()
	if wasEmpty {
		f.wake.Raise()
	}
	answerAll(refused, Answer{Undecided: true})
}

// addLocked queues or holds a call. It returns false if there is no room for it.
func (f *forwarder) addLocked(c pendingCall) bool {
	if len(f.queue) >= maxQueuedCalls {
		return false
	}
	if !f.flows.enter(c.call) {
		return f.flows.hold(c)
	}
	f.queue = append(f.queue, c)
	return true
}

// removedLocked must be called for each call that leaves queue or sent for good. It queues the next
// held call of the same flow.
func (f *forwarder) removedLocked(c pendingCall) {
	if next, ok := f.flows.leave(c.call); ok {
		f.queue = append(f.queue, next)
		f.wake.Raise()
	}
}

// sendCalls sends queued calls on the stream. It blocks until ctx, the stream's context, ends or the stream is broken. Only one
// may run at a time. Calls that it cannot send in time are answered as Undecided. Once it has returned, the caller must call
// failAll for those that are left. f.mu must not be held.
func (f *forwarder) sendCalls(ctx context.Context, stream grpc.ClientStream) {
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}
		runtime.Gosched() // so that goroutines which are about to forward a call share the message
		m, refused := f.nextMessage()
		answerAll(refused, Answer{Undecided: true})
		if m != nil && stream.SendMsg(m) != nil {
			return
		}
	}
}

// nextMessage moves as many calls from queue to sent as fit into one ForwardRequest, and returns that, encoded; nil if there are
// none. The caller must send it. refused are calls that it took out of queue because their deadline or context has ended, or sent
// has maxSentCalls: the caller must answer them as Undecided, also if m is nil. If calls stay in queue, it raises f.wake. f.mu
// must not be held.
func (f *forwarder) nextMessage() (m rawMessage, refused []pendingCall) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.clock()
	n, most := 0, min(len(f.queue), maxCallsPerMessage)
	for ; n < most && len(m) < maxCallMessageSize; n++ {
		c := f.queue[n]
		if c.call.Deadline <= now || c.ctx.Err() != nil || len(f.sent) >= maxSentCalls {
			refused = append(refused, c)
			f.removedLocked(c)
			continue
		}
		if m == nil {
			m = appendStamp(make(rawMessage, 0, 64*most), now)
		}
		f.lastID++
		f.sent[f.lastID] = c
		m = appendCall(m, f.lastID, c.call, c.call.Deadline.Sub(now))
	}
	if f.queue = slices.Delete(f.queue, 0, n); len(f.queue) > 0 {
		f.wake.Raise()
	}
	return f.takeKeptLocked(m, now), refused
}

// receiveAnswers passes the answers that come on the stream to the callbacks of their calls, and drops those that come too late.
// It blocks until the stream has ended, or a message cannot be decoded, and returns the reason, never nil. It tells silence, the
// stream's timer, when it waits. Afterwards the caller must stop silence, and call failAll for the calls that are left. f.mu must
// not be held.
func (f *forwarder) receiveAnswers(stream grpc.ClientStream, silence *silenceTimer) error {
	var answers []receivedAnswer
	var calls []pendingCall
	var m rawMessage
	for {
		silence.setWaiting(true)
		err := stream.RecvMsg(&m)
		silence.setWaiting(false)
		if err != nil {
			return err
		}
		if answers, err = decodeAnswers(answers, m); err != nil {
			return status.Error(codes.Internal, err.Error())
		}
		calls = f.takeSent(calls[:0], answers)
		for i, c := range calls {
			if c.call != nil {
				c.callback(c.index, answers[i].Answer)
			}
		}
		clear(calls)
	}
}

// takeSent takes the call of each answer out of sent, and appends it to calls. The caller must then
// answer them. For a call that is no longer there, as after its deadline, it appends a zero value.
func (f *forwarder) takeSent(calls []pendingCall, answers []receivedAnswer) []pendingCall {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range answers {
		c, ok := f.sent[answers[i].id]
		if ok {
			delete(f.sent, answers[i].id)
			f.removedLocked(c)
		}
		calls = append(calls, c)
	}
	return calls
}

// scheduleExpiryLocked sets the timer of expireCalls to the deadline, or to minExpiryDelay after now if that is later. A timer
// that is set to run earlier stays so. Both instants are by f.clock. The caller must hold f.mu.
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

// expireCalls answers the calls whose deadline has passed: as Undecided if they were not sent, else as Unknown. It sets the timer
// for the others. It locks f.mu. Only that timer calls it.
func (f *forwarder) expireCalls() {
	now := f.clock()
	f.giveUp(func(c *Call) bool {
		if c.Deadline > now {
			f.scheduleExpiryLocked(c.Deadline, now)
		}
		return c.Deadline <= now
	})
}

// failAll answers all calls after the stream has ended, and refuses new ones. sendCalls must have returned.
func (f *forwarder) failAll() {
	f.setConnected(false)
	f.giveUp(func(*Call) bool { return true })
}

// giveUp stops the expiry timer, removes the calls for which isOver returns true, and answers them: as Undecided if they were not
// sent, else as Unknown. isOver runs under f.mu, and must call scheduleExpiryLocked for each call that stays. The caller must not
// hold f.mu.
func (f *forwarder) giveUp(isOver func(*Call) bool) {
	var held, unsent, unanswered []pendingCall
	moveTo := func(list *[]pendingCall, c pendingCall) bool {
		over := isOver(c.call)
		if over {
			*list = append(*list, c)
		}
		return over
	}
	f.mu.Lock()
	if f.expiryAt = 0; f.expiryTimer != nil {
		f.expiryTimer.Stop()
	}
	f.flows.deleteHeld(func(c pendingCall) bool { return moveTo(&held, c) })
	f.queue = slices.DeleteFunc(f.queue, func(c pendingCall) bool { return moveTo(&unsent, c) })
	maps.DeleteFunc(f.sent, func(_ uint64, c pendingCall) bool { return moveTo(&unanswered, c) })
	for _, c := range slices.Concat(unsent, unanswered) {
		f.removedLocked(c)
	}
	f.mu.Unlock()
	answerAll(held, Answer{Undecided: true})
	answerAll(unsent, Answer{Undecided: true})
	answerAll(unanswered, Answer{Unknown: true})
}
