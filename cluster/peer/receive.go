package peer

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/ownership"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// receiveFrames opens a stream for frames through client, and passes those that come to Handler.HandleFrame. It blocks until the
// stream has ended, as it does when ctx ends, and returns the reason. onHello checks the server's hello. receiveFrames counts the
// end of the stream itself, by removeStream. The caller closes the connection.
func (d *dialer) receiveFrames(ctx context.Context, client peerv1.PeerServiceClient, onHello helloHandler) error {
	n := d.node
	stream, err := client.Frames(ctx, &peerv1.FramesRequest{Hello: n.transport.newHello(n.name)})
	if err != nil {
		return err
	}
	var decoder frameDecoder
	return d.receiveMessages(stream, onHello, func() {}, func(boot uint64, b []byte, _ bool) error {
		f, err := decoder.decode(b)
		if err == nil {
			n.lastHeard.Store(int64(n.transport.Clock()))
			n.transport.Handler.HandleFrame(n.name, boot, f)
		}
		return err
	})
}

// receiveReplication opens a stream for replication batches through client, and passes those that come to
// Handler.HandleReplication. It blocks until the stream has ended, as it does when ctx ends, and the Handler has handled all that
// came. It returns why the stream has ended. onHello checks the server's hello. receiveReplication counts the end of the stream
// itself, by removeStream. The caller closes the connection.
func (d *dialer) receiveReplication(ctx context.Context, client peerv1.PeerServiceClient, onHello helloHandler) error {
	n := d.node
	stream, err := client.Copies(ctx, &peerv1.CopiesRequest{Hello: n.transport.newHello(n.name)})
	if err != nil {
		return err
	}
	var reused batchDecoder
	in := newInbox(func(boot uint64, c *ownership.ReplicationBatch) {
		n.transport.Handler.HandleReplication(n.name, boot, c)
	})
	return d.receiveMessages(stream, onHello, in.waitUntilEmpty, func(boot uint64, b []byte, large bool) error {
		decoder := &reused
		if large { // the inbox keeps it
			decoder = new(batchDecoder)
		}
		c, err := decoder.decode(b)
		if err == nil {
			in.handOver(boot, c, large)
		}
		return err
	})
}

// receiveMessages passes each encoded message that comes on the stream to deliver, until the stream ends or deliver fails, and
// returns why. It first reads the server's hello, and passes it to onHello. boot is the number of the process that sent it. A
// large message belongs to deliver; the memory of any other is used again when deliver has returned. Before it returns,
// receiveMessages calls waitForHandler, which must block until everything that was delivered has been handled, and then
// removeStream: the caller must not.
func (d *dialer) receiveMessages(
	stream grpc.ClientStream, onHello helloHandler, waitForHandler func(), deliver func(boot uint64, message []byte, large bool) error,
) error {
	boot, silence, err := receiveHello(stream, onHello)
	if err != nil {
		return err
	}
	defer d.node.removeStream(boot)
	defer waitForHandler()
	defer silence.stop()
	e := new(envelope)
	assembler := messageAssembler{deliver: func(message []byte, large bool) error { return deliver(boot, message, large) }}
	for {
		silence.setWaiting(true)
		err := stream.RecvMsg(e)
		silence.setWaiting(false)
		if err != nil {
			return err
		}
		err = assembler.add(e)
		e.release()
		if err != nil {
			return err
		}
	}
}

// A messageAssembler takes the messages out of the envelopes of one stream, and puts chunks together.
type messageAssembler struct {
	// deliver is called with each encoded message. A message that came in chunks is large, and belongs to deliver. The
	// memory of any other is used again when deliver has returned.
	deliver func(message []byte, large bool) error
	chunks  [][]byte // of a large message, so far
	size    int      // of chunks, in bytes
}

// add passes the messages in e to a.deliver. If e has the last chunk of a large message, add passes that message too. An
// error comes from deliver, or means that a large message has more than maxMessageSize bytes: the stream must then end.
// The caller may release e when add has returned.
func (a *messageAssembler) add(e *envelope) error {
	for _, m := range e.Messages {
		if err := a.deliver(m, false); err != nil {
			return err
		}
	}
	if e.Chunk == nil {
		return nil
	}
	if a.size += len(e.Chunk.Data); a.size > maxMessageSize {
		return fmt.Errorf("a message has more than %d bytes", maxMessageSize)
	}
	if a.chunks = append(a.chunks, bytes.Clone(e.Chunk.Data)); !e.Chunk.Last {
		return nil
	}
	whole := slices.Concat(a.chunks...)
	a.chunks, a.size = nil, 0
	return a.deliver(whole, true)
}

// receiveHello waits for the first message of a stream, passes the server's hello in that message to onHello, and
// returns the results of onHello. If err is nil, the caller must do two things when the stream has ended: stop the
// timer silence, and pass boot to node.removeStream.
//
// If the message has no hello, receiveHello passes nil, which onHello must refuse. If no message comes, or the
// message cannot be decoded, receiveHello returns an error and does not call onHello.
func receiveHello(stream grpc.ClientStream, onHello helloHandler) (boot uint64, silence *silenceTimer, err error) {
	var m rawMessage
	if err := stream.RecvMsg(&m); err != nil {
		return 0, nil, err
	}
	hello, _, err := decodeHello(m)
	if err != nil {
		return 0, nil, status.Error(codes.Internal, err.Error())
	}
	return onHello(hello)
}
