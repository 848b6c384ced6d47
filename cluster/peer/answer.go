package peer

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// An answerSender answers the calls of one stream. Answers that are ready while a message is being sent share the next one.
type answerSender struct {
	transport *Transport
	ctx       context.Context // of the stream
	wake      chan struct{}   // has an element if there is something to send
	offset    senderOffset

	mu      sync.Mutex   // guards what follows
	encoded []rawMessage // each is a ForwardResponse
	ended   bool         // nobody can be answered any more
}

// maxUnreadMessages is how many messages of answers may wait for a node to read them. A healthy node waits for
// answers long before there are so many. One that sends further calls is broken, and its stream ends.
const maxUnreadMessages = 64

var errAnswersUnread = status.Error(codes.ResourceExhausted, "the node sends calls and does not read the answers")

// Forward serves a stream on which another node sends calls: it passes them to Handler.Decide and sends the answers.
// gRPC calls it on a goroutine for each stream, and ends the stream with the result. That is nil if the other node
// sends no more calls, or if this Transport closes. Answers that come after Forward has returned are dropped.
func (s *service) Forward(stream grpc.BidiStreamingServer[peerv1.ForwardRequest, peerv1.ForwardResponse]) error {
	t := s.transport
	var first rawMessage
	if err := stream.RecvMsg(&first); err != nil {
		return err
	}
	received := t.Clock()
	hello, sent, err := decodeHello(first)
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	sender := &answerSender{transport: t, ctx: stream.Context(), wake: make(chan struct{}, 1)}
	sender.offset.observe(sent, received)
	n, accepted, err := t.acceptStream(stream.Context(), callStream, hello, func(ours *peerv1.Hello) error {
		return stream.Send(&peerv1.ForwardResponse{Hello: ours})
	})
	defer sender.end()
	if err != nil {
		return err
	}
	defer t.closeAccepted(n, callStream, accepted, hello.GetBoot())
	keepalive := time.NewTicker(keepaliveInterval[callStream])
	defer keepalive.Stop()
	receiving := make(chan error, 1) // receiveCalls returns once this function has, as that ends the stream
	t.goroutines.Go(func() { receiving <- sender.receiveCalls(stream) })
	for {
		select {
		case <-sender.wake:
		case <-keepalive.C:
			if err := stream.SendMsg(rawMessage{}); err != nil {
				return err
			}
		case err := <-receiving:
			if !errors.Is(err, io.EOF) {
				return err
			}
			return nil
		case <-accepted.ended:
			return accepted.reason()
		case <-t.stopServing:
			return sender.sendEncoded(stream)
		}
		if err := sender.sendEncoded(stream); err != nil {
			return err
		}
	}
}

// sendEncoded sends the answers that are ready, until none are left or the stream is broken. It blocks while the
// other node does not read. Only Forward may call it, as only one goroutine at a time may send on a stream.
func (s *answerSender) sendEncoded(stream grpc.ServerStream) error {
	for {
		s.mu.Lock()
		messages := s.encoded
		s.encoded = nil
		s.mu.Unlock()
		if len(messages) == 0 {
			return nil
		}
		for _, b := range messages {
			if err := stream.SendMsg(b); err != nil {
				return err
			}
		}
	}
}

// tooManyUnread reports whether more than maxUnreadMessages messages of answers wait to be sent: the other node then
// does not read them, and the caller must end the stream with errAnswersUnread. s.mu must not be held.
func (s *answerSender) tooManyUnread() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.encoded) > maxUnreadMessages
}

// end drops the answers that were not sent yet, and makes add drop all later ones. It does not end the stream:
// Forward calls it when the stream ends. s.mu must not be held.
func (s *answerSender) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended, s.encoded = true, nil
}

// receiveCalls passes the calls that come on the stream to the Handler, and blocks until it can read no more. It
// returns the reason: io.EOF if the other node sends no more calls, else the gRPC status with which the caller must
// end the stream. Forward runs it in the background, and ends it by returning, as that ends the stream;
// Transport.Close waits for it.
func (s *answerSender) receiveCalls(stream grpc.ServerStream) error {
	for {
		var m rawMessage
		if err := stream.RecvMsg(&m); err != nil {
			return err
		}
		if s.tooManyUnread() {
			return errAnswersUnread
		}
		if err := s.decide(m); err != nil {
			return status.Error(codes.Internal, err.Error())
		}
	}
}

// A senderOffset measures how far this node's clock is ahead of that of the node which sends calls. It is safe for concurrent use.
//
// The offset is known for a few seconds only. If the other node's clock stood still, as in a virtual machine that was
// moved, its calls seem to come late until then.
type senderOffset struct {
	mu     sync.Mutex // guards offset
	offset ownership.ClockOffset
}

// observe takes in that a message with that stamp has come at the instant now. It returns about when the message was sent, by this
// node's clock.
func (o *senderOffset) observe(stamp, now limiter.Instant) (sent limiter.Instant) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.offset.Observe(stamp, now)
	return stamp.Add(o.offset.Min())
}

// decide passes the calls in an encoded ForwardRequest to Handler.Decide, and blocks until that returns. The answers
// may come later. A call whose deadline has passed on the way does not reach the Handler: decide answers it with
// Undecided, as nobody waits for it any more. It returns an error if m cannot be decoded.
func (s *answerSender) decide(m []byte) error {
	stamp, received, err := decodeRequest(m)
	if err != nil {
		return err
	}
	now := s.transport.Clock()
	sent := s.offset.observe(stamp, now)
	calls := make([]*Call, 0, len(received))
	ids := make([]callID, 0, len(received))
	for i := range received {
		c := &received[i]
		id := callID{c.id, c.Kind}
		if c.Deadline = sent.Add(c.remaining); c.Deadline <= now {
			s.add(id, &Answer{Undecided: true})
			continue
		}
		calls, ids = append(calls, &c.Call), append(ids, id)
	}
	if len(calls) > 0 {
		s.transport.Handler.Decide(s.ctx, calls, func(i int, a Answer) { s.add(ids[i], &a) })
	}
	return nil
}

// A callID says which call an answer is for. id is the number that the other node gave the call. kind tells
// appendAnswer which fields of the answer to send.
type callID struct {
	id   uint64
	kind Kind
}

// add queues the answer to a call, and wakes Forward, which sends it. It must be called once for each call. It does
// not block, and may be called from any goroutine that does not hold s.mu. After end it does nothing. answer is
// encoded at once, and not kept.
func (s *answerSender) add(call callID, answer *Answer) {
	s.mu.Lock()
	if s.ended {
		s.mu.Unlock()
		return
	}
	first := len(s.encoded) == 0
	last := len(s.encoded) - 1
	if first || len(s.encoded[last]) >= chunkSize {
		s.encoded = append(s.encoded, nil)
		last++
	}
	s.encoded[last] = appendAnswer(s.encoded[last], call, answer)
	s.mu.Unlock()
	if first {
		select {
		case s.wake <- struct{}{}:
		default: // it is awake
		}
	}
}
