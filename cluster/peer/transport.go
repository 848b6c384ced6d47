package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/internal/proof"
	"github.com/overten/sluice/cluster/internal/upgrade"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// Config is what a Transport needs to know. The fields up to Clock must be set.
type Config struct {
	Name     string       // of this node
	Listener net.Listener // for connections of other nodes; the Transport closes it
	Cluster  uint64       // fingerprint of the key file; nodes with another one are refused
	Handler  Handler
	Log      *slog.Logger
	Clock    func() limiter.Instant // of this node; stamps and deadlines are by it

	Key proof.Key // only nodes with the same key are served or called
	// Address is where other nodes dial this one. A proof that was made for another address is rejected,
	// so that whoever receives it there can't pass it on. "": any address.
	Address string
	Gate    *upgrade.Gate // makes the exception for nodes of the old release; nil: there is none

	ServerOptions []grpc.ServerOption
	DialOptions   []grpc.DialOption // connections are not encrypted if there are none
	// Dial connects to another node's host:port. Only tests set it; nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	release string // tests set it to imitate another release; "" means thisRelease

	// ForgetMember makes this node forget a former member: see Transport.Forget. It is required.
	ForgetMember func(name string) (known bool, err error)
	// OwnEnvoyRules answers Transport.EnvoyRules of other nodes. nil: this node has none.
	OwnEnvoyRules func(nodeID string) []byte
	// OnKeep gets what other nodes pass to Transport.Keep, with a partition that may not exist. It must
	// not block, and may be nil.
	OnKeep func(limiter.KeptLease)
	// Usage reads and sets usage. It is required.
	Usage UsageHandler
	// AcceptOwnCounts accepts the counts of the partitions that this node holds, and returns those.
	// It is required.
	AcceptOwnCounts func() []limiter.PartitionID
	// Probes gets probes and echoes. If it is nil, this node has no probes.
	Probes ProbeHandler
}

// An Address is where a node listens for other nodes.
type Address struct {
	Name string
	Addr string // host:port
	Boot uint64 // number of the process that listens there; 0 if it is not known
}

// A Transport keeps this node connected to the others, and carries messages and calls between them. It is safe for
// concurrent use.
type Transport struct {
	Config
	server      *grpc.Server
	callers     *callers
	ctx         context.Context // ends when stopDialers is called
	stopDialers context.CancelFunc
	goroutines  sync.WaitGroup // all that Close waits for
	stopServing chan struct{}  // closed when accepted streams are to send what they have and end
	allEnded    chan struct{}  // closed when everything has ended
	failed      chan error     // has room for one
	closeOnce   sync.Once
	incidents   *diagnosis.Log

	hasReachedNode atomic.Bool // this node has dialled another one and accepted its hello

	mu          sync.Mutex // guards what follows; it is never taken while a node's mu is held
	closeCalled bool
	boot        uint64 // number of this process; 0 until SetBoot
	nodes       map[string]*node
}

// Limits of connections.
const (
	streamWindow     = 1 << 20  // bytes that may be on their way on a stream
	maxMessage       = 4 << 20  // bytes of a gRPC message; the messages of streams have about a quarter of it at most
	maxOperatorReply = 64 << 20 // bytes
	maxHeaderList    = 16 << 10 // bytes
)

// New starts a Transport, which accepts connections at once but refuses every stream until SetBoot is called. The
// methods of c.Handler that are for operators may be called from the start, even before New returns. New dials nobody
// before SetPeers. The caller must call Close, which also closes c.Listener.
func New(c Config) *Transport {
	t := &Transport{
		Config: c, stopServing: make(chan struct{}), allEnded: make(chan struct{}), failed: make(chan error, 1),
		nodes: make(map[string]*node),
	}
	if t.Dial == nil {
		t.Dial = dialTCP
	}
	if t.Gate == nil {
		t.Gate = upgrade.NewGate(true, nil)
	}
	t.callers = &callers{Listener: c.Listener}
	t.incidents = diagnosis.NewLog(c.Log)
	t.ctx, t.stopDialers = context.WithCancel(context.Background())
	options := []grpc.ServerOption{
		grpc.ForceServerCodecV2(newCodec()),
		grpc.InitialWindowSize(streamWindow),
		grpc.InitialConnWindowSize(streamWindow),
		grpc.MaxRecvMsgSize(maxMessage),
		grpc.MaxConcurrentStreams(256),
		grpc.MaxHeaderListSize(maxHeaderList),
		grpc.ConnectionTimeout(10 * time.Second),
		grpc.WaitForHandlers(true),
		grpc.ChainUnaryInterceptor(t.guardUnary),
		grpc.ChainStreamInterceptor(t.guardStream),
		// Those that were cut off without a word are given up after a while.
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}),
	}
	t.server = grpc.NewServer(append(options, c.ServerOptions...)...)
	s := &service{transport: t}
	peerv1.RegisterPeerServiceServer(t.server, s)
	peerv1.RegisterPeerProofServiceServer(t.server, s)
	peerv1.RegisterPeerUsageServiceServer(t.server, s)
	peerv1.RegisterPeerCountsServiceServer(t.server, s)
	if c.Probes != nil {
		peerv1.RegisterPeerProbeServiceServer(t.server, s)
	}
	t.goroutines.Go(t.watchStreams)
	t.goroutines.Go(func() {
		if err := t.server.Serve(t.callers); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			t.fail(fmt.Errorf("the peer port has stopped accepting connections: %w", err))
		}
	})
	return t
}

// Failed returns a channel with an error after which this process must end: its port accepts no connections, so that other nodes will
// take it for ended, or it has come to a cluster of a release that is too old.
func (t *Transport) Failed() <-chan error { return t.failed }

// fail passes err to Failed, unless another error waits there. It does not block.
func (t *Transport) fail(err error) {
	select {
	case t.failed <- err:
	default:
	}
}

// SetBoot sets the number of this process, which must be above that of every earlier process of this node. It must be called
// before SetPeers lists a member. A later call with another number closes all streams to and from this node, which then begin anew in the
// background. Such a call must not be made while this node holds a partition. boot must not be 0. It locks t.mu.
func (t *Transport) SetBoot(boot uint64) {
	t.mu.Lock()
	again := t.boot != 0 && boot != t.boot
	t.boot = boot
	var nodes []*node
	if again {
		nodes = slices.Collect(maps.Values(t.nodes))
	}
	t.mu.Unlock()
	for _, n := range nodes {
		n.restartStreams()
	}
}

// SetPeers sets the other members of the cluster, in place of those of the previous call. If there are any, call SetBoot first.
// SetPeers ignores this node, and members whose Addr is empty. It does not block: the Transport dials the members in the
// background, and again whenever a connection ends. The Transport keeps its connections to a former member for a minute, or until
// the process of that member ends. After Close, SetPeers does nothing. It locks t.mu.
func (t *Transport) SetPeers(peers []Address) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closeCalled {
		return
	}
	listed := make(map[string]bool, len(peers))
	for _, p := range peers {
		if p.Name == t.Name || p.Addr == "" {
			continue
		}
		listed[p.Name] = true
		t.findOrAddNodeLocked(p.Name).setListed(p.Addr, p.Boot)
	}
	for name, n := range t.nodes {
		if !listed[name] {
			n.setUnlisted()
		}
	}
}

// findOrAddNodeLocked returns the node of that name. If there is none it adds one without connections. Whoever does not use the
// new node must release t.mu and then call forgetIfUnused. The caller must hold t.mu.
func (t *Transport) findOrAddNodeLocked(name string) *node {
	n := t.nodes[name]
	if n == nil {
		n = newNode(t, name)
		t.nodes[name] = n
	}
	return n
}

// findNode returns the node of that name. It returns nil if there is none, and for this node's own name.
func (t *Transport) findNode(name string) *node {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.nodes[name]
}

// forgetIfUnused removes n from t.nodes, unless n is a member, is dialled or has a stream. Neither t.mu nor
// n.mu may be held.
func (t *Transport) forgetIfUnused(n *node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	if t.nodes[n.name] == n && n.unusedLocked() {
		delete(t.nodes, n.name)
	}
}

// Send queues the frame and the replication batch of m for a node. Send never blocks, and does not tell whether they
// arrive: they are dropped if that node has no stream for them to this one, or if too much is queued already. When a
// replication batch does not find room, its stream ends, and Handler.ReplicationRestarted is called when the next one
// begins. The frame and the batch belong to the Transport from then on, which uses their lists again; the bytes of
// states and changes in them are only read, and other messages may share these bytes.
func (t *Transport) Send(to string, m *ownership.Message) {
	n := t.findNode(to)
	if n == nil {
		return
	}
	if m.Frame != nil {
		if s := n.acceptedStream(frameStream); s != nil {
			s.outbox.addFrame(m.Frame)
		}
	}
	if m.Replication != nil {
		if s := n.acceptedStream(replicationStream); s != nil {
			s.outbox.addBatch(m.Replication)
		}
	}
}

// Forward sends calls to the node that should decide them, and never blocks. It calls answer once for each call, with
// the call's index: before Forward returns if the call cannot be queued, otherwise from other goroutines, a few
// milliseconds after the call's deadline at the latest. answer must not block, as answers to other calls wait
// meanwhile. A call that was certainly not decided is answered with Undecided; that includes calls that were not sent
// before ctx ended. The caller must not change a call before its answer has come.
func (t *Transport) Forward(ctx context.Context, to string, calls []*Call, answer func(i int, a Answer)) {
	n := t.findNode(to)
	if n == nil {
		for i := range calls {
			answer(i, Answer{Undecided: true})
		}
		return
	}
	n.forwarder.forward(ctx, calls, answer)
}

// UnreachableFor returns for how long this node has not been able to ask the node of that name; 0 means that it
// can. A node cannot be asked while there is no stream for calls to it. A node also counts as unreachable once it
// has sent no frame and begun no stream for ownership.FailoverTimeout, as its connections may have been cut without
// notice; the result then counts from the end of that timeout. For an unknown node, and for this node's own name,
// the result is the longest possible duration.
func (t *Transport) UnreachableFor(name string) time.Duration {
	n := t.findNode(name)
	if n == nil {
		return math.MaxInt64
	}
	now := t.Clock()
	if since, connected := n.forwarder.connection(); !connected {
		return max(now.Sub(since), 1)
	}
	return max(now.Sub(limiter.Instant(n.lastHeard.Load()))-ownership.FailoverTimeout, 0)
}

// Close ends all streams and returns when everything has stopped. Before that it sends the frames, replication
// batches and answers that are queued, for a second at most. It does not wait for answers of other nodes: the calls
// that this node has forwarded to them end as Undecided or Unknown. If something still runs when ctx ends, such as a
// method of the Handler, Close returns an error, and may be called again to wait longer. The Handler's methods must
// not call Close, as it waits for them.
func (t *Transport) Close(ctx context.Context) error {
	t.closeOnce.Do(func() {
		t.mu.Lock()
		t.closeCalled = true
		nodes := slices.Collect(maps.Values(t.nodes))
		t.mu.Unlock()
		for _, n := range nodes {
			n.setUnlisted()
			n.disconnectIfUnlisted()
		}
		t.stopDialers()
		close(t.stopServing)
		go func() {
			defer close(t.allEnded)
			stopped := make(chan struct{})
			go func() {
				defer close(stopped)
				t.server.GracefulStop()
			}()
			select {
			case <-stopped:
			case <-time.After(flushTimeout):
			case <-ctx.Done():
			}
			t.server.Stop()
			<-stopped
			t.goroutines.Wait()
		}()
	})
	select {
	case <-t.allEnded:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("peer: streams have not ended: %w", ctx.Err())
	}
}

// flushTimeout is how long Close lets accepted streams send what is queued.
const flushTimeout = time.Second

// Services returns the services that the peer port serves.
func (t *Transport) Services() map[string]grpc.ServiceInfo { return t.server.GetServiceInfo() }
