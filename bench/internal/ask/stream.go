package ask

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A stream is a CheckStream that many Askers share.
type stream struct {
	grpc.ClientStream
	sending  chan struct{} // has an element while an Asker sends
	sequence atomic.Uint64 // of the latest request
	waiting  sync.Map      // for the sequence of each call under way, the chan []byte that takes its answer
}

// openStream opens a stream, which lasts as long as conn.
func openStream(conn *grpc.ClientConn) (*stream, error) {
	both := &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}
	opened, err := conn.NewStream(context.Background(), both, sluicev1.RateLimiterService_CheckStream_FullMethodName, raw)
	if err != nil {
		return nil, err
	}
	s := &stream{ClientStream: opened, sending: make(chan struct{}, 1)}
	go s.receive()
	return s, nil
}

// asker returns an Asker that sends one request for all its keys. The contexts of its calls must have a deadline.
func (s *stream) asker(tier string) Asker {
	return func(ctx context.Context, keys []string) (int, error) {
		select {
		case s.sending <- struct{}{}:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		sequence, answer := s.sequence.Add(1), make(chan []byte, 1)
		s.waiting.Store(sequence, answer)
		defer s.waiting.Delete(sequence)
		deadline, _ := ctx.Deadline()
		request := make([]byte, 0, 64*len(keys))
		request = number(number(request, 1, sequence), 2, uint64(max(1, time.Until(deadline).Milliseconds())))
		err := s.SendMsg(appendChecks(request, 3, keys, tier))
		<-s.sending
		if err != nil {
			return 0, err
		}
		select {
		case b := <-answer:
			return denials(b, 2, len(keys), checkResult)
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// receive hands answers to the calls that wait for them, until the stream ends.
func (s *stream) receive() {
	for b := []byte(nil); s.RecvMsg(&b) == nil && len(b) > 0; {
		sequence, _ := protowire.ConsumeVarint(b[1:]) // it is the first field
		if answer, ok := s.waiting.LoadAndDelete(sequence); ok {
			answer.(chan []byte) <- b
		}
	}
}
