package peer

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

func TestMain(m *testing.M) {
	if runAsChild() {
		return
	}
	goleak.VerifyTestMain(m)
}

// member is a node in a test: a Transport, and what its Handler got.
type member struct {
	*Transport
	t      testing.TB
	name   string
	addr   string
	log    *testlog.Log
	inMsgs atomic.Int64 // that its server received

	mu       sync.Mutex
	frames   []*ownership.Frame
	batches  []*ownership.ReplicationBatch
	restarts []string
	ended    []Address // with the boot number for an Addr
	newer    []uint64
	events   []string
	block    chan struct{} // HandleFrame and HandleReplication wait until it is closed; nil: they do not
	decide   func(ctx context.Context, calls []*Call, done func(int, Answer))
	leases   []LeaseStatus
	limited  LimitedKeys
	key      KeyStatus
	err      error
}

// A network connects the members of a test, and has their clock.
type network struct {
	open   func(addr string) (net.Listener, error)
	dial   func(ctx context.Context, addr string) (net.Conn, error)
	origin time.Time
}

// realSockets is the network of the operating system, with the real clock.
var realSockets = &network{
	open: func(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }, dial: dialTCP, origin: time.Now(),
}

// inBubble runs a test with a virtual clock, on a network in memory.
func inBubble(t *testing.T, test func(t *testing.T, nw *network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var memory memnet.Network
		test(t, &network{open: memory.Listen, dial: memory.Dial, origin: time.Now()})
	})
}

func (nw *network) now() limiter.Instant { return limiter.Instant(time.Since(nw.origin) + time.Hour) }

type option func(*Config)

func withFingerprint(fingerprint uint64) option { return func(c *Config) { c.Cluster = fingerprint } }

func (nw *network) listen(t testing.TB, addr string) net.Listener {
	t.Helper()
	l, err := nw.open(addr)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (nw *network) start(t testing.TB, name string, boot uint64, options ...option) *member {
	t.Helper()
	return nw.startAt(t, nw.listen(t, "127.0.0.1:0"), name, boot, options...)
}

func (nw *network) startAt(t testing.TB, l net.Listener, name string, boot uint64, options ...option) *member {
	t.Helper()
	m := &member{t: t, name: name, addr: l.Addr().String(), log: new(testlog.Log)}
	c := Config{
		Name: name, Listener: l, Cluster: 7, Handler: m, Clock: nw.now, Dial: nw.dial,
		Log:           m.log.Logger(slog.LevelDebug),
		ServerOptions: []grpc.ServerOption{grpc.StatsHandler(counter{&m.inMsgs})},
	}
	for _, o := range options {
		o(&c)
	}
	m.Transport = New(c)
	if boot != 0 {
		m.SetBoot(boot)
	}
	t.Cleanup(m.stop)
	return m
}

func (m *member) stop() {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
	defer cancel()
	if err := m.Close(ctx); err != nil {
		m.t.Errorf("%s: %v", m.name, err)
	}
}

// startPair starts two members that are connected both ways.
func (nw *network) startPair(t testing.TB) (a, b *member) {
	t.Helper()
	a, b = nw.start(t, "a", 1), nw.start(t, "b", 1)
	connectAll(t, a, b)
	return a, b
}

// connectAll makes the members know each other, and waits until they are connected.
func connectAll(t testing.TB, members ...*member) {
	t.Helper()
	var all []Address
	for _, m := range members {
		all = append(all, Address{Name: m.name, Addr: m.addr})
	}
	for _, m := range members {
		m.SetPeers(all)
	}
	for _, m := range members {
		for _, o := range members {
			if m != o {
				testwait.Until(t, m.name+" and "+o.name+" are connected", func() bool { return m.connected(o.name) })
			}
		}
	}
}

// connectThroughRelay connects a and b. The connections that a dials go through the returned relay.
func (nw *network) connectThroughRelay(t testing.TB, a, b *member) *relay {
	t.Helper()
	r := nw.newRelay(t, b.addr)
	a.SetPeers([]Address{{Name: b.name, Addr: r.addr}})
	b.SetPeers([]Address{{Name: a.name, Addr: a.addr}})
	testwait.Until(t, "they are connected", func() bool { return a.connected(b.name) })
	return r
}

// hasSentCalls reports whether answers of a node are outstanding.
func (m *member) hasSentCalls(name string) bool {
	c := m.findNode(name).forwarder
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.sent) > 0
}

// connected reports whether all streams to and from a node are open.
func (m *member) connected(name string) bool {
	n := m.findNode(name)
	if n == nil {
		return false
	}
	n.forwarder.mu.Lock()
	asks := n.forwarder.connected // is set a moment after the stream is counted
	n.forwarder.mu.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	return asks && n.openStreams >= 2*int(streamKinds)
}

func (m *member) waitIfBlocked() {
	m.mu.Lock()
	hold := m.block
	m.mu.Unlock()
	if hold != nil {
		<-hold
	}
}

func (m *member) HandleFrame(from string, boot uint64, f *ownership.Frame) {
	m.waitIfBlocked()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.frames = append(m.frames, cloneFrame(f))
	m.events = append(m.events, "frame "+from)
}

func (m *member) HandleReplication(from string, boot uint64, c *ownership.ReplicationBatch) {
	m.waitIfBlocked()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.batches = append(m.batches, cloneBatch(c))
	m.events = append(m.events, "copying "+from)
}

// cloneFrame returns a copy of f that stays as it is when the memory of f is used again.
func cloneFrame(f *ownership.Frame) *ownership.Frame {
	k := *f
	k.PledgeRequests, k.PledgeReplies = slices.Clone(f.PledgeRequests), slices.Clone(f.PledgeReplies)
	if f.Heartbeat != nil {
		h := *f.Heartbeat
		h.Held = slices.Clone(h.Held)
		k.Heartbeat = &h
	}
	return &k
}

// cloneBatch returns a copy of c that stays as it is when the memory of c is used again.
func cloneBatch(c *ownership.ReplicationBatch) *ownership.ReplicationBatch {
	k := *c
	k.Snapshots, k.Deltas, k.Acks = slices.Clone(c.Snapshots), slices.Clone(c.Deltas), slices.Clone(c.Acks)
	for i := range k.Snapshots {
		k.Snapshots[i].State = bytes.Clone(k.Snapshots[i].State)
	}
	for i := range k.Deltas {
		k.Deltas[i].Changes.Bytes = bytes.Clone(k.Deltas[i].Changes.Bytes)
	}
	return &k
}

func (m *member) ReplicationRestarted(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.restarts = append(m.restarts, name)
}

func (m *member) ProcessEnded(name string, boot uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ended = append(m.ended, Address{Name: name, Addr: string(rune('0' + boot))})
	m.events = append(m.events, "end of "+name)
}

func (m *member) NewerProcess(boot uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.newer = append(m.newer, boot)
}

func (m *member) Decide(ctx context.Context, calls []*Call, done func(int, Answer)) {
	m.mu.Lock()
	decide := m.decide
	m.mu.Unlock()
	if decide != nil {
		decide(ctx, calls, done)
		return
	}
	for i, c := range calls {
		done(i, Answer{Decision: limiter.Decision{Allowed: true, Exactness: limiter.Exact, Remaining: c.Cost}})
	}
}

func (m *member) Status() NodeStatus { return NodeStatus{Name: m.name, State: Serving, Keys: 12} }

func (m *member) Inspect(ctx context.Context, key limiter.Key, tier string) (KeyStatus, error) {
	return m.key, m.err
}

func (m *member) Leases(ctx context.Context, key *limiter.Key, most int) ([]LeaseStatus, bool, error) {
	return m.leases[:min(most, len(m.leases))], most < len(m.leases), m.err
}

func (m *member) Limited(Measure, int) LimitedKeys { return m.limited }

func (m *member) Find(Query) []FoundKey { return nil }

func (m *member) Reset(ctx context.Context, key limiter.Key) (bool, error) {
	return m.err == nil, m.err
}

func (m *member) receivedFrames() []*ownership.Frame {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]*ownership.Frame(nil), m.frames...)
}

func (m *member) receivedBatches() []*ownership.ReplicationBatch {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]*ownership.ReplicationBatch(nil), m.batches...)
}

func (m *member) endedProcesses() []Address {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]Address(nil), m.ended...)
}

func (m *member) restartCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.restarts)
}

// counter counts messages that a server receives.
type counter struct{ n *atomic.Int64 }

func (c counter) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (c counter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (c counter) HandleConn(context.Context, stats.ConnStats)                       {}
func (c counter) HandleRPC(_ context.Context, s stats.RPCStats) {
	if _, ok := s.(*stats.InPayload); ok {
		c.n.Add(1)
	}
}
