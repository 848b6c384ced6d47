package cluster

import (
	"cmp"
	"context"
	"hash/fnv"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/internal/proof"
	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/internal/upgrade"
	"github.com/overten/sluice/cluster/internal/wakeup"
	"github.com/overten/sluice/cluster/operator"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/process/chanlock"
	"github.com/overten/sluice/limiter"
)

// A Node is one node's part in its cluster: it joins and leaves, routes calls, and replicates changes.
// Its methods may be called from many goroutines.
type Node struct {
	Config
	table     *limiter.Table
	files     *files // what is kept on disk; nil: nothing is
	transport *peer.Transport
	rules     atomic.Pointer[Rules]

	// Who may be a member: see secret.go.
	key         proof.Key
	fingerprint uint64 // of the secret
	oldRelease  *upgrade.Gate

	// Who decides: see loop.go.
	mu      sync.Mutex         // guards this group, and all that the machine calls
	machine *ownership.Machine // nil until the node has joined
	gossip  *gossip.Gossip     // set once, by Start: methods that run only after it need no lock
	losses  losses

	// What the machine last said, for calls to read without a lock.
	routes        []atomic.Pointer[route]       // by partition
	routesChanged atomic.Pointer[chan struct{}] // closed, and replaced, when any route changes
	refusing      atomic.Bool                   // too few members are in view, and no other node that decides is heard
	unheard       atomic.Bool                   // Machine.IsUnheardByAll

	// The way of a call: see check.go.
	gate       atomic.Pointer[Gate] // nil: nothing is refused
	pauses     pauses
	denials    denials
	lastDenied lastDenied
	detours    detours
	busy       overloaded
	retrying   atomic.Int64 // requests of which calls wait

	// Changes on their way to the copies: see replication.go.
	changed     wakeup.Signal // there are changes to copy
	urgent      wakeup.Signal // and an answer waits for them
	takesSeldom atomic.Bool   // see setPaceLocked
	merging     wakeup.Signal // a merge has batches left
	uncopied    uncopied

	// Who is a member: see membership.go.
	viewing    sync.Mutex    // held while a view is built and set, so that no older one replaces a newer
	views      *ring.Builder // used by updateView only
	topology   topology
	ended      ended
	announcing chanlock.Mutex // held while gossip gets new metadata, so that the last one is the newest
	draining   atomic.Bool
	prober     *prober

	// Other processes with this name: see namesake.go.
	boot          atomic.Uint64 // changes only before there is a machine
	provisional   atomic.Bool   // see inherit.go
	olderReported bool          // guarded by viewing
	supersede     sync.Once
	superseded    chan struct{} // closed when a younger process with this node's name was seen

	// For operators: see operator.go.
	started   time.Time
	counts    counts
	incidents *diagnosis.Log
	absences  absences
	recent    diagnosis.Recent
	reporter  *Reporter
	operator  *operator.Operator

	stop    context.CancelFunc
	workers sync.WaitGroup
	closing sync.Once
}

// Start starts a node. When it returns the node listens, and joins its cluster in the background: see AwaitSettled. The caller
// must Close it.
func Start(c Config) (_ *Node, err error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	n := &Node{
		Config: c, views: ring.NewBuilder(c.Partitions), started: time.Now(),
		routes: make([]atomic.Pointer[route], c.Partitions), changed: wakeup.New(), urgent: wakeup.New(), merging: wakeup.New(),
		superseded: make(chan struct{}), uncopied: uncopied{allCopied: wakeup.New(), waiting: make(map[limiter.PartitionID][]*copyWaiter)},
		incidents: diagnosis.NewLog(c.Log), absences: absences{of: make(map[string]absence)},
		ended: ended{changed: wakeup.New(), boot: make(map[string]uint64)},
	}
	if err := n.deriveKeys(); err != nil {
		return nil, err
	}
	n.rules.Store(&c.Rules)
	n.topology.init()
	n.prober = newProber(n)
	n.announceRoutes()
	for i := range n.routes {
		n.routes[i].Store(&route{})
	}
	n.table, err = limiter.NewTable(limiter.Config{
		Partitions: c.Partitions, MaxKeys: c.MaxKeys, WhenFull: c.WhenFull, MaxLeaseMemory: c.MaxLeaseMemory,
		LargestLimit: c.Rules.LargestLimit, Shared: true, MaxBehind: maxBehind, Wake: n.changed.Raise,
		Tier: func(ref string) *limiter.Tier { return n.rules.Load().Tier(ref) },
	})
	if err != nil {
		return nil, err
	}
	n.table.SetPeriods(c.Rules.Periods)
	n.readWallClock()
	if n.DataDir != "" {
		if n.files, err = n.restore(diskTimeout); err != nil {
			return nil, err
		}
		defer func() {
			if err != nil && n.files != nil {
				ctx, cancel := context.WithTimeout(context.Background(), diskTimeout)
				defer cancel()
				_ = n.files.finish(ctx, n.files.LastRun().Clean) // as nothing was decided since
			}
		}()
	}
	n.oldRelease = n.newUpgradeGate()
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	n.boot.Store(firstBoot())
	n.provisional.Store(c.NameSource != NameChosen)
	n.pauses.ticked.Store(int64(c.Clock()))
	lis, err := c.Listen(c.Peer)
	if err != nil {
		return nil, err
	}
	n.Peer = advertised(lis.Addr().String(), c.Advertise)
	n.replaceWildcards()
	n.reporter = newReporter(n)
	n.startTransport(lis)
	n.operator = newOperator(n)
	n.openPeerPort()
	started, err := gossip.Start(gossip.Config{
		Meta: n.announcedMeta(), Bind: c.Gossip, Advertise: c.Advertise, Seeds: c.Join, Label: c.Label,
		Key: n.key, Gate: n.oldRelease, Keys: c.GossipKeys, KeyMode: c.GossipKeyMode, Log: c.Log, Network: c.Network,
	})
	if err != nil {
		stop()
		_ = n.transport.Close(context.Background())
		return nil, err
	}
	n.mu.Lock()
	n.gossip = started
	n.mu.Unlock()
	n.announce() // as the boot number may have risen meanwhile
	n.workers.Go(func() { n.followMembers(ctx) })
	n.workers.Go(func() { n.tick(ctx) })
	n.workers.Go(func() { n.replicate(ctx) })
	n.workers.Go(func() { n.merge(ctx) })
	n.workers.Go(func() { n.prober.run(ctx) })
	return n, nil
}

// startTransport begins to serve other nodes on lis.
func (n *Node) startTransport(lis net.Listener) {
	n.mu.Lock() // the transport serves at once, and its handlers use it only after they have had the lock
	defer n.mu.Unlock()
	queries := newResponder(n)
	n.transport = peer.New(peer.Config{
		Name: n.Name, Listener: lis, Cluster: n.fingerprint, Log: n.Log, Clock: n.Clock,
		Key: n.key, Address: n.Peer, Gate: n.oldRelease,
		ServerOptions: n.PeerServer, DialOptions: n.PeerDial, Dial: n.dialer(),
		Handler: struct {
			*handler
			peer.Operator
		}{(*handler)(n), queries},
		OnKeep: n.keep, Probes: n.prober, OwnEnvoyRules: n.EnvoyRules,
		Usage: queries, AcceptOwnCounts: queries.acceptOwnCounts, ForgetMember: n.reporter.roster.forget,
	})
	n.reporter.roster.transport = n.transport
}

// advertised returns the address by which others reach a listener: its own, with the given host unless that is "". listening and
// the result are host:port. If listening has no port, it is returned as it is.
func advertised(listening, host string) string {
	if host == "" {
		return listening
	}
	_, port, err := net.SplitHostPort(listening)
	if err != nil {
		return listening
	}
	return net.JoinHostPort(host, port)
}

// replaceWildcards gives those of n.Peer, n.GRPC and n.Admin that stand for all interfaces the IP of gossip. Whoever dials 0.0.0.0
// reaches his own machine, so the nodes would form no cluster. Call it before n is shared. It may block to resolve a name.
func (n *Node) replaceWildcards() {
	for _, address := range []*string{&n.Peer, &n.GRPC, &n.Admin} {
		if at, err := netip.ParseAddrPort(*address); err == nil && at.Addr().IsUnspecified() {
			if ip, err := gossip.AnnouncedIP(n.Gossip, n.Advertise); err == nil { // else gossip.Start fails, and says why
				*address = advertised(*address, ip.String())
			}
		}
	}
}

// Failed returns a channel with an error after which the node must end: see [peer.Transport.Failed].
func (n *Node) Failed() <-chan error { return n.transport.Failed() }

// Table returns the table whose partitions the node shares with the others.
func (n *Node) Table() *limiter.Table { return n.table }

// PeerAddr and GossipAddr return where other nodes reach this one.
func (n *Node) PeerAddr() string   { return n.Peer }
func (n *Node) GossipAddr() string { return n.gossip.Addr() }

// PeerServices returns the services that the peer port serves.
func (n *Node) PeerServices() map[string]grpc.ServiceInfo { return n.transport.Services() }

// meta describes this node as a member.
func (n *Node) meta() gossip.Meta {
	return gossip.Meta{
		Name: n.Name, Boot: n.Boot(), Draining: n.draining.Load(), Peer: n.Peer, GRPC: n.GRPC, Admin: n.Admin,
		Protocol: peer.Protocol, Ring: ring.Fingerprint(n.Partitions), Keys: n.fingerprint, Policy: fingerprint(n.rules.Load().Policy),
		AllowsAside: !n.NeverSetAside, WantsAside: n.Sickness().Aside, Zone: n.Zone, InheritedName: n.NameSource == NameInherited,
	}
}

// fingerprint returns the number by which gossip compares policies.
func fingerprint(policy string) uint64 {
	h := fnv.New64a()
	_, _ = io.WriteString(h, policy) // never fails
	return h.Sum64()
}

// leaveTimeout is how long Close waits for gossip to spread that the node leaves.
const leaveTimeout = 2 * time.Second

// Close leaves the cluster and ends all connections. It waits for answers that are under way, until ctx ends. It does not drain:
// call Drain first, or the partitions' latest changes may be lost. With DataDir it writes the last changes to the disk. Further
// calls do nothing, and return nil.
func (n *Node) Close(ctx context.Context) (err error) {
	n.closing.Do(func() {
		superseded, clean := true, false
		n.supersede.Do(func() { superseded = false }) // it ends anyway
		if n.files != nil {
			clean = n.stopDeciding(ctx) && !superseded
		}
		leave, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()
		if err := n.gossip.Leave(leave); err != nil {
			n.Log.Debug("could not tell the other nodes that this node is leaving", "error", err)
		}
		n.stop()
		n.workers.Wait()
		n.endWaiting()
		err = cmp.Or(n.transport.Close(ctx), n.gossip.Shutdown())
		if n.files != nil {
			err = cmp.Or(err, n.files.finish(ctx, clean))
		}
	})
	return err
}
