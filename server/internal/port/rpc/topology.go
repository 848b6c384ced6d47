package rpc

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/cluster"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// apiRevision is WatchResponse.api_revision. Raise it when clients must be able to tell that a node
// supports an addition to the API.
const apiRevision = 1

// A Topology reports which node leads each partition. cluster.Node implements it.
type Topology interface {
	// Topology returns what is known now, and a channel that is closed when that changes.
	Topology() (now *cluster.Topology, changed <-chan struct{})
}

// topologyServer serves sluice.v1.TopologyService.
type topologyServer struct {
	sluicev1.UnimplementedTopologyServiceServer
	topology   Topology
	node       string // the name of this node
	routingKey []byte
	usesTLS    bool
	draining   <-chan struct{}
	log        *slog.Logger
	watching   atomic.Int64 // clients

	mu      sync.Mutex              // guards what follows
	last    *sluicev1.WatchResponse // sent to all clients
	changed <-chan struct{}         // closed when last may have become old
}

// Between two messages to a client there is a pause, so that one message has many partitions that move at about the same time. It is
// perWatcher for each client that watches, within bounds: so the messages take a part of one processor, however many clients there are.
const (
	perWatcher = 50 * time.Microsecond
	minPause   = 20 * time.Millisecond
	maxPause   = time.Second
)

// now returns the message for clients, and a channel that is closed when it may change. All clients get the same message, and the
// same pointer again if nothing has changed. Nobody may change the message. Its ViewId is 0 while the topology is not known. It
// takes t.mu itself.
func (t *topologyServer) now() (*sluicev1.WatchResponse, <-chan struct{}) {
	state, changed := t.topology.Topology()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == nil || t.changed != changed {
		if resp := t.response(state); !proto.Equal(resp, t.last) {
			t.last = resp
		}
		t.changed = changed
	}
	return t.last, changed
}

// Watch sends the topology as soon as it is known and whenever it changes, and blocks until the client ends the stream, its
// token is removed or the server shuts down.
// Another goroutine sends, so that a client that does not read delays no shutdown.
func (t *topologyServer) Watch(_ *sluicev1.WatchRequest, stream grpc.ServerStreamingServer[sluicev1.WatchResponse]) (err error) {
	defer beginStream(stream.Context(), t.log, "Watch").end(&err)
	ctx, stop := context.WithCancel(stream.Context())
	defer stop()
	return runUntilDraining(ctx, t.draining, func() error { return t.follow(ctx, stream.Send) })
}

// follow sends the topology now and at each change, until ctx ends or send fails. It sends nothing while the view is not known,
// and pauses after each message, so changes may be merged. The error is never nil.
func (t *topologyServer) follow(ctx context.Context, send func(*sluicev1.WatchResponse) error) error {
	t.watching.Add(1)
	defer t.watching.Add(-1)
	var sent *sluicev1.WatchResponse
	for {
		resp, changed := t.now()
		if resp.ViewId != 0 && resp != sent {
			if err := send(resp); err != nil {
				return err
			}
			sent = resp
			select {
			case <-time.After(min(max(minPause, time.Duration(t.watching.Load())*perWatcher), maxPause)):
			case <-ctx.Done():
				return status.FromContextError(ctx.Err()).Err()
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}

// response returns s as a new message. Its Holders have for each partition the holder's index in Nodes plus one, or 0 if that is
// not known. It needs no lock.
func (t *topologyServer) response(s *cluster.Topology) *sluicev1.WatchResponse {
	resp := &sluicev1.WatchResponse{
		ViewId: s.View, RoutingKey: t.routingKey, AnsweredBy: t.node, ApiRevision: apiRevision, RequiresTls: new(t.usesTLS),
		Nodes: make([]*sluicev1.Node, len(s.Members)), Holders: make([]uint32, len(s.Holders)),
	}
	place := make(map[string]uint32, len(s.Members)) // the index in Nodes, plus one
	for i, n := range s.Members {
		resp.Nodes[i] = &sluicev1.Node{Name: n.Name, Address: n.GRPC, Draining: n.Draining, SetAside: n.Name == s.Aside}
		place[n.Name] = uint32(i) + 1
	}
	for p, holder := range s.Holders {
		resp.Holders[p] = place[holder] // 0: not known, or not a member any more
	}
	return resp
}
