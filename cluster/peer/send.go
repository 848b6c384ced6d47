package peer

import (
	"context"

	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster/diagnosis"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// service implements the gRPC services that other nodes call.
type service struct {
	peerv1.UnimplementedPeerServiceServer
	peerv1.UnimplementedPeerProofServiceServer
	peerv1.UnimplementedPeerProbeServiceServer
	peerv1.UnimplementedPeerUsageServiceServer
	peerv1.UnimplementedPeerCountsServiceServer
	transport *Transport
}

// Frames sends this node's frames to the caller until the stream ends.
func (s *service) Frames(req *peerv1.FramesRequest, stream grpc.ServerStreamingServer[peerv1.FramesResponse]) error {
	return s.transport.serveMessages(frameStream, req.GetHello(), stream)
}

// Copies sends this node's replication batches to the caller until the stream ends.
func (s *service) Copies(req *peerv1.CopiesRequest, stream grpc.ServerStreamingServer[peerv1.CopiesResponse]) error {
	return s.transport.serveMessages(replicationStream, req.GetHello(), stream)
}

// serveMessages serves a stream on which another node gets frames or replication batches: it sends what is queued for that node.
// h is the hello of that node, and kind is frameStream or replicationStream. serveMessages returns when the stream has ended,
// with the reason. When Transport.Close is called, it sends what is left and returns. It calls acceptStream and closeAccepted
// itself, and Handler.ReplicationRestarted for a replicationStream. No lock may be held.
func (t *Transport) serveMessages(kind streamKind, h *peerv1.Hello, stream grpc.ServerStream) error {
	n, s, err := t.acceptStream(stream.Context(), kind, h, func(ours *peerv1.Hello) error { return stream.SendMsg(&peerv1.FramesResponse{Hello: ours}) })
	if err != nil {
		return err
	}
	defer t.closeAccepted(n, kind, s, h.GetBoot())
	if kind == replicationStream {
		t.Handler.ReplicationRestarted(n.name)
	}
	w := messageSender{
		outbox: s.outbox, ordered: kind == replicationStream,
		send:   func(p *envelope) error { return stream.SendMsg(p) },
		onDrop: func() { t.report(diagnosis.SlowPeer, n.name, kind.String()) },
	}
	for hasFrames := false; ; {
		select {
		case <-s.outbox.wake:
			hasFrames = kind == frameStream
		case <-s.keepalive:
			if hasFrames { // heartbeats do the job, and their stream's timeout leaves room for one more interval
				hasFrames = false
			} else if err := w.send(new(envelope)); err != nil {
				return err
			}
		case <-stream.Context().Done():
			return stream.Context().Err()
		case <-s.ended.Done():
			return context.Cause(s.ended)
		case <-t.stopServing:
			return w.sendAll()
		}
		if err := w.sendPending(); err != nil {
			return err
		}
	}
}

// A messageSender sends what is in the outbox of one stream. Small messages share an envelope with all others that have been
// queued meanwhile. Large ones are sent in chunks, and small ones go between two chunks. It is for one goroutine.
type messageSender struct {
	outbox  *outbox
	send    func(*envelope) error
	ordered bool   // no message may be missing: the stream ends if one was dropped
	onDrop  func() // is called if messages were dropped

	small    []message   // that are being sent
	buffer   []byte      // small messages, encoded
	large    message     // that is being encoded or sent
	encoding chan []byte // delivers large when it is encoded; nil: it is not being encoded
	unsent   []byte      // what of large is to be sent; nil: it is not being sent
}

// sendAll sends all that is queued, and returns when nothing is left. Unlike sendPending, it waits for a large
// message that is being encoded, and sends that too. It blocks while the other node does not read. After an error the
// stream must end.
func (s *messageSender) sendAll() error {
	for {
		if err := s.sendPending(); err != nil || s.encoding == nil {
			return err
		}
		encoding := s.encoding
		encoding <- <-encoding // waits for the message, and puts it back
	}
}

// sendPending sends what is queued, until nothing is left but perhaps a large message that is being encoded in the
// background. When that is ready, outbox.wake is raised, and sendPending must be called again. It blocks while the
// other node does not read. After an error the stream must end.
func (s *messageSender) sendPending() error {
	for {
		sentSmall, err := s.sendSmall()
		if err != nil {
			return err
		}
		sentLarge, err := s.sendLarge()
		if err != nil {
			return err
		}
		if !sentSmall && !sentLarge {
			return nil
		}
	}
}

// sendSmall sends all small messages that are queued. sent reports whether there were any. If messages, small or
// large, were dropped since the last call, it calls onDrop; if s.ordered is set, it then sends nothing and returns
// errOverflow. It blocks while the other node does not read. After an error the stream must end.
func (s *messageSender) sendSmall() (sent bool, err error) {
	messages, dropped := s.outbox.takeSmall(s.small[:0])
	s.small = messages
	defer clear(messages)
	if dropped {
		s.onDrop()
		if s.ordered {
			return false, errOverflow
		}
	}
	e, b := new(envelope), s.buffer[:0]
	for i := range messages {
		from := len(b)
		b = messages[i].appendTo(b)
		messages[i].recycle()
		if e.Messages = append(e.Messages, b[from:]); len(b) < chunkSize && i+1 < len(messages) {
			continue
		}
		if err := s.send(e); err != nil {
			return false, err
		}
		e, b = new(envelope), b[:0]
	}
	s.buffer = b
	return len(messages) > 0, nil
}

// encodeLarge encodes the next large message of the outbox into s.unsent, which must be nil. ready reports whether
// s.unsent is set. It is false if no large message is queued, or while one that has many chunks is encoded in the
// background: the outbox then wakes the stream's goroutine, which must call encodeLarge again. When all of s.unsent is
// sent, the caller must pass s.large to outbox.finishLarge.
func (s *messageSender) encodeLarge() (ready bool) {
	if s.encoding == nil {
		m, ok := s.outbox.takeLarge()
		if !ok {
			return false
		}
		encoding := make(chan []byte, 1)
		encode := func() { encoding <- m.appendTo(nil) }
		s.large, s.encoding = m, encoding
		if m.size <= 2*chunkSize {
			encode()
		} else {
			go func() {
				encode()
				s.outbox.wake.Raise()
			}()
		}
	}
	select {
	case s.unsent = <-s.encoding:
		s.encoding = nil
		return true
	default:
		return false
	}
}

// sendLarge sends the next chunk of a large message, or the whole message if it fits into one envelope. sent is false
// if no large message is queued, or while the next one is encoded in the background: outbox.wake is raised when
// that is ready, and sendLarge must be called again. It blocks while the other node does not read. After an error the
// stream must end.
func (s *messageSender) sendLarge() (sent bool, err error) {
	isFirst := s.unsent == nil
	if isFirst && !s.encodeLarge() {
		return false, nil
	}
	e, n := new(envelope), min(len(s.unsent), chunkSize)
	if isLast := n == len(s.unsent); isFirst && isLast {
		e.Messages = [][]byte{s.unsent}
	} else {
		e.Chunk = &peerv1.Chunk{Data: s.unsent[:n], Last: isLast}
	}
	if s.unsent = s.unsent[n:]; len(s.unsent) == 0 {
		s.outbox.finishLarge(s.large)
		s.large, s.unsent = message{}, nil
	}
	return true, s.send(e)
}
