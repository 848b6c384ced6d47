package peer

import (
	"context"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/internal/wakeup"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// An answerSender answers the calls of one stream. Answers that are ready while a message is being sent share the next one.
type answerSender struct {
	transport *Transport
	wake      wakeup.Signal         // for Forward: there is something to send
	offset    ownership.ClockOffset // of the other node's clock, by the stamps on this stream; only receiveCalls uses it
	delays    delays                // only receiveCalls uses it

	mu      sync.Mutex   // guards encoded
	encoded []rawMessage // each is a ForwardResponse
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
	sender := &answerSender{transport: t, wake: wakeup.New()}
	sender.offset.Observe(sent, received)
	n, accepted, err := t.acceptStream(stream.Context(), callStream, hello, func(ours *peerv1.Hello) error {
		return stream.Send(&peerv1.ForwardResponse{Hello: ours})
	})
	if err != nil {
		return err
	}
	defer t.closeAccepted(n, callStream, accepted, hello.GetBoot())
	receiving := make(chan error, 1) // receiveCalls returns once this function has, as that ends the stream
	t.goroutines.Go(func() { receiving <- sender.receiveCalls(stream) })
	for {
		select {
		case <-sender.wake:
		case <-accepted.keepalive:
			if err := stream.SendMsg(rawMessage{}); err != nil {
				return err
			}
		case err := <-receiving:
			if !errors.Is(err, io.EOF) {
				return err
			}
			return nil
		case <-accepted.ended.Done():
			return context.Cause(accepted.ended)
		case <-t.stopServing:
			return sender.sendEncoded(stream)
		}
		if err := sender.sendEncoded(stream); err != nil {
			return err
		}
	}
}

// sendEncoded sends the answers that are ready. It locks s.mu to take them, and then blocks while the other node does not read.
// After an error they are lost, and the stream must end. Only Forward may call it, as only one goroutine at a time may send on a
// stream.
func (s *answerSender) sendEncoded(stream grpc.ServerStream) error {
	s.mu.Lock()
	messages := s.encoded
	s.encoded = nil
	s.mu.Unlock()
	for _, m := range messages {
		if err := stream.SendMsg(m); err != nil {
			return err
		}
	}
	return nil
}

// tooManyUnread reports whether more than maxUnreadMessages messages of answers wait to be sent.
func (s *answerSender) tooManyUnread() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.encoded) > maxUnreadMessages
}

// receiveCalls passes the calls that come on the stream to the Handler. It blocks until it can read no more, and returns the
// reason: io.EOF if the other node sends no more calls, else the gRPC status with which the stream must end. Forward runs it in
// one goroutine for each stream, after it has read the hello.
func (s *answerSender) receiveCalls(stream grpc.ServerStream) error {
	var m rawMessage
	for {
		if err := stream.RecvMsg(&m); err != nil {
			return err
		}
		if s.tooManyUnread() {
			return errAnswersUnread
		}
		request, err := decodeRequest(m)
		if err != nil {
			return status.Error(codes.Internal, err.Error())
		}
		if keep := s.transport.OnKeep; keep != nil {
			for _, l := range request.kept {
				keep(l)
			}
		}
		s.decide(stream.Context(), request.stamp, request.calls)
	}
}

// decide passes the calls of one message to Handler.Decide, and blocks until that returns. stamp is when the other node sent them, by
// its clock. A call whose deadline has passed on the way is Undecided, and does not reach the Handler. If the other node's clock stood
// still, as in a virtual machine that was moved, its calls seem to come late for a few seconds. Each answer goes to s.add,
// perhaps after decide has returned. The Handler keeps pointers into received, so the caller must not use that slice again. Only
// receiveCalls may call decide.
func (s *answerSender) decide(ctx context.Context, stamp limiter.Instant, received []receivedCall) {
	now := s.transport.Clock()
	s.offset.Observe(stamp, now)
	sent := stamp.Add(s.offset.Min())
	returnTime := s.delays.observe(now.Sub(sent), now)
	calls := make([]*Call, 0, len(received))
	ids := make([]callID, 0, len(received))
	for i := range received {
		c := &received[i]
		id := callID{c.id, c.Kind}
		if c.Deadline = sent.Add(c.remaining); c.Deadline <= now {
			s.add(id, &Answer{Undecided: true})
			continue
		}
		c.ReturnTime = returnTime
		calls, ids = append(calls, &c.Call), append(ids, id)
	}
	if len(calls) > 0 {
		s.transport.Handler.Decide(ctx, calls, func(i int, a Answer) { s.add(ids[i], &a) })
	}
}

// A callID says which call an answer is for.
type callID struct {
	id   uint64 // that the other node gave the call
	kind Kind   // which says what to send of the answer
}

// add encodes the answer to a call, and has Forward send it. It locks s.mu, does not wait for the network, and keeps no reference
// to answer. Any goroutine may call it.
func (s *answerSender) add(call callID, answer *Answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.encoded) - 1
	if last < 0 || len(s.encoded[last]) >= chunkSize {
		s.encoded, last = append(s.encoded, make(rawMessage, 0, 256)), last+1
		s.wake.Raise()
	}
	s.encoded[last] = appendAnswer(s.encoded[last], call, answer)
}
