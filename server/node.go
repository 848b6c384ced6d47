package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	mathrand "math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/testhook"
	"github.com/overten/sluice/limiter"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	"github.com/overten/sluice/server/admin"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/nameindex"
	"github.com/overten/sluice/server/internal/port/envoy"
	"github.com/overten/sluice/server/internal/port/httpauth"
	"github.com/overten/sluice/server/internal/port/rpc"
	"github.com/overten/sluice/server/internal/reload"
	"github.com/overten/sluice/server/internal/topkeys"
	"github.com/overten/sluice/server/metrics"
	"github.com/overten/sluice/server/trace"
)

// Partitions is the number of parts into which the keys are divided. It must be the same on all nodes of a cluster. It
// is far above the number of nodes, so that each node holds about the same share.
const Partitions = 1021

// Config is the configuration of a node. Fields are optional unless they say otherwise.
type Config struct {
	GRPC   string         // address for gateways, host:port; port 0 or "": any free port
	Policy *policy.Policy // nil: policy.Default
	// PolicyFile is the path of the policy. The node reads the file at the start and whenever it changes, and ignores Policy.
	// "": there is no file.
	PolicyFile string
	Secret     []byte // at least limiter.MinSecretLen bytes, the same on all nodes of a cluster; nil: a random one
	MaxKeys    int    // required: how many keys can have a history or leases at the same time
	// MaxCachedKeys lowers the capacity of the cache of key lookups, which is MaxKeys but at least a million. 0: it stays.
	MaxCachedKeys int
	// MaxLeaseMemory limits the bytes that leases and finished runs take: see limiter.Config. 0: no limit.
	MaxLeaseMemory int64
	// MaxLeaseMemoryWithLookups replaces MaxLeaseMemory while the policy has a key_lookup, whose cache
	// needs memory too. 0: MaxLeaseMemory always applies.
	MaxLeaseMemoryWithLookups int64
	WhenFull                  limiter.WhenFull // what happens to new keys when there are MaxKeys
	Log                       *slog.Logger     // nil: slog.Default
	// Trace says where to send the spans of traced calls. Its Log and Recent are ignored, and in a cluster also its Node and Version, as
	// the node has its own. nil: calls are not traced.
	Trace *trace.Config
	Clock rpc.Clock // nil: rpc.NewClock()
	// Notes returns what the program adds to the notes of the node's status. It must not block. nil: nothing.
	Notes func() []diagnosis.Message

	Cluster       *cluster.Config // nil: the node has no cluster, and cannot join one later
	HTTP          string          // address for gateways that ask over HTTP, host:port; "": none
	HTTPTokenFile string          // path of the tokens, one a line, of which HTTP callers need one; "": none, and no caller may set tier or cost
	HTTPFields    bool            // answers over HTTP and to Envoy also have the headers of the IETF draft
	// EnvoyRateLimit and EnvoyAuthz enable Envoy's two services on the port of GRPC.
	EnvoyRateLimit, EnvoyAuthz bool
	// EnvoyConfig is the path of a configuration of envoyproxy/ratelimit, a file or a folder, which the rate limit service goes by for the
	// domains in it. The node reads it at the start and whenever it changes. "": there is none.
	EnvoyConfig string
	// XDS names a server that has that configuration, in place of EnvoyConfig. nil: there is none.
	XDS *XDS
	// Ratelimit has the node take the place of envoyproxy/ratelimit, with EnvoyConfig or XDS. nil: it does not.
	Ratelimit *Ratelimit

	Admin string // address for operators, host:port; "" or without Cluster: none
	Ports Ports  // encryption, authentication and limits of all ports

	// Healthcheck is the address, host:port, of a port in plain text that only has /healthcheck. That page fails until the node is ready for
	// the first time, and again from Shutdown on. So one probe can serve for startup, readiness and liveness. "": there is no such port.
	Healthcheck string
	Metrics     string // address, host:port, of a port in plain text that only has /metrics; "": none

	partitions int                   // of a cluster in tests; 0: Partitions
	admission  *admission.Controller // of a slow node in tests; otherwise nil
	network    gossip.Network        // replaces the operating system's sockets in tests; nil: Cluster.Network, if any
}

// A Node is a running node. Its methods are safe for concurrent use. End it with [Node.Shutdown].
type Node struct {
	log      *slog.Logger
	network  gossip.Network // of Config
	table    *limiter.Table
	clock    rpc.Clock
	decider  *decide.Service
	lookups  *lookup.Cache
	xdsTLS   *secure.Credentials // nil: there is no TLS connection to an xDS server
	rpc      *rpc.Server
	grpcLis  net.Listener
	cluster  *cluster.Node    // nil: the node has no cluster
	admin    *admin.Server    // nil: there is none
	adminLis net.Listener     // of admin; nil: there is none
	http     *httpauth.Server // nil: there is none
	httpLis  net.Listener     // of http; nil: there is none
	guards   guards
	probes   probePorts
	tracer   *trace.Tracer // nil: calls are not traced

	phase   atomic.Int32       // joining, ready or draining
	stop    context.CancelFunc // ends the background goroutines
	workers sync.WaitGroup     // the background goroutines
	failed  chan error         // see Failed

	metrics      *metrics.Metrics
	topKeys      *topkeys.Sketch // of denials
	requests     *topkeys.Sketch
	wouldDeny    *topkeys.Sketch
	overload     overloadWatch
	gateways     gatewayReports
	recent       diagnosis.Recent
	programNotes func() []diagnosis.Message // Config.Notes
	seen         nameindex.Seen
	reloader     *reload.Reloader // owns the policy and the rules for Envoy; see currentPolicy
	xds          *xdsRules        // nil: the node gets no rules by xDS

	unjoined bool // it is probably one of several replicas, and joins no other
}

// Start starts a node. The error says which part of c is wrong, or what else failed; nothing is left running then.
//
// A node without a cluster answers calls when Start returns. A node with one joins in the background, and calls wait
// until it has joined.
func Start(c Config) (_ *Node, err error) {
	secrets, err := c.complete()
	if err != nil {
		return nil, err
	}
	n := &Node{log: c.Log, network: c.network, clock: c.Clock, failed: make(chan error, 6), metrics: metrics.New()}
	n.gateways.clock, n.programNotes = c.Clock, c.Notes
	n.initReplica(&c)
	n.topKeys, n.requests = topkeys.New(n.wallTime()), topkeys.NewSparse(n.wallTime())
	n.wouldDeny = topkeys.NewExact(n.wallTime())
	if err := n.initPolicy(&c); err != nil {
		return nil, err
	}
	if err := n.initEnvoyConfig(&c); err != nil {
		return nil, err
	}
	if err := lookup.CheckFiles(c.Policy); err != nil {
		return nil, err
	}
	n.lookups = n.newLookups(&c, secrets)
	if n.guards, err = openGuards(&c); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			n.cleanUp()
		}
	}()
	if n.tracer, err = openTracer(&c, &n.recent); err != nil {
		return nil, err
	}
	if n.grpcLis, err = n.listen(c.GRPC, n.guards.grpc); err != nil {
		return nil, err
	}
	if c.HTTP != "" {
		if n.httpLis, err = n.listen(c.HTTP, n.guards.http); err != nil {
			return nil, err
		}
	}
	if err := n.listenForProbes(&c); err != nil {
		return nil, err
	}
	if c.Cluster == nil {
		if err := n.beginAlone(&c); err != nil {
			return nil, err
		}
		n.serve(&c, secrets)
		n.logReady(&c)
		return n, nil
	}
	if err := n.join(&c, secrets); err != nil {
		return nil, err
	}
	n.serve(&c, secrets)
	c.Log.Info("joining", "name", c.Cluster.Name, "peer", n.cluster.PeerAddr(), "gossip", n.cluster.GossipAddr(), "admin", n.AdminAddr())
	return n, nil
}

// complete sets the fields of c that have defaults, except the policy, and returns the cryptographic keys that follow from its
// Secret. It validates only the addresses and the secret. Without a Secret it makes a random one, which is an error with a data
// dir. Only Log, Clock, Secret, partitions and network have defaults here.
func (c *Config) complete() (limiter.Secrets, error) {
	if err := c.checkAddresses(); err != nil {
		return limiter.Secrets{}, err
	}
	if c.partitions == 0 || c.Cluster == nil {
		c.partitions = cmp.Or(testhook.Partitions, Partitions)
	}
	if c.network == nil && c.Cluster != nil {
		c.network = c.Cluster.Network
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.Clock == nil {
		c.Clock = rpc.NewClock()
	}
	if c.Secret == nil {
		if c.Cluster != nil && c.Cluster.DataDir != "" {
			return limiter.Secrets{}, errors.New("a data directory needs a cluster secret (--key-file): without a fixed secret, " +
				"the node cannot use its stored counts after a restart")
		}
		c.Secret = make([]byte, 32)
		_, _ = rand.Read(c.Secret) // never fails
	}
	return limiter.NewSecrets(c.Secret)
}

// beginAlone makes the empty table of a node without a cluster, which is ready at once. An earlier process of the node may have
// counted units and granted leases that are lost now. So decisions are marked as degraded until the longest window has passed. The
// epoch is random, so that a lease of an earlier process counts as lost, and not as ended. Call it after initPolicy and before
// serve. It sets n.table and the phase; the error is that of limiter.NewTable.
func (n *Node) beginAlone(c *Config) (err error) {
	n.table, err = limiter.NewTable(limiter.Config{
		Partitions: Partitions, MaxKeys: c.MaxKeys, WhenFull: c.WhenFull, LargestLimit: c.Policy.LargestLimit(),
		MaxLeaseMemory: c.leaseMemory(c.Policy), Tier: func(ref string) *limiter.Tier { return n.decider.Tier(ref) },
	})
	if err != nil {
		return err
	}
	now, wall := n.clock()
	n.table.SetWallClock(now, wall)
	epoch := 1 + mathrand.N(limiter.MaxEpoch)
	for p := range limiter.PartitionID(Partitions) {
		n.table.SetEpoch(p, epoch)
		n.table.Doubt(p, limiter.Degraded, now, false)
		n.table.NoteFirstStart(p, now)
	}
	n.phase.Store(ready)
	return nil
}

// join starts the node's part in its cluster, sets n.cluster and n.table, and listens on the port for operators if c has one. It
// does not wait until the node has joined. secrets is the result of c.complete. Call it before n is shared: it takes no lock.
// c.Cluster, the policy, n.guards and n.grpcLis must be set. After an error the caller must call cleanUp.
func (n *Node) join(c *Config, secrets limiter.Secrets) (err error) {
	if c.Admin != "" {
		if n.adminLis, err = n.listen(c.Admin, n.guards.admin); err != nil {
			return err
		}
	}
	of := *c.Cluster
	of.Join, of.Network = seeds(of.Join), c.network
	of.Partitions, of.MaxKeys, of.WhenFull, of.Log = c.partitions, c.MaxKeys, c.WhenFull, c.Log
	of.MaxLeaseMemory = c.leaseMemory(c.Policy)
	of.GRPC = advertised(n.grpcLis.Addr(), of.Advertise)
	if n.adminLis != nil {
		of.Admin = advertised(n.adminLis.Addr(), of.Advertise)
	}
	of.Secret, of.Rules = c.Secret, n.reloader.Current().ClusterRules()
	of.Clock = func() limiter.Instant {
		now, _ := n.clock()
		return now
	}
	of.Wall = n.wallTime
	// Other nodes can ask for this one's status before cluster.Start has returned, and Diagnose reads n.cluster.
	var started atomic.Bool
	of.Diagnose = func() (problems, notes []diagnosis.Message) {
		if !started.Load() {
			return nil, nil
		}
		credentialProblems, credentialNotes := n.diagnoseCredentials()
		return slices.Concat(n.problems(), credentialProblems, n.gateways.problems()), slices.Concat(n.notes(), credentialNotes, n.gateways.notes())
	}
	of.Limited = func(limit int) peer.LimitedKeys { return n.top(n.topKeys, limit) }
	of.Requests = func(limit int) peer.LimitedKeys { return n.top(n.requests, limit) }
	of.WouldDeny = func(limit int) peer.LimitedKeys { return n.top(n.wouldDeny, limit) }
	of.Find = n.finder(limiter.NewHasher(secrets, c.partitions))
	of.LookupsFailing = n.lookupsFailing
	if n.xds != nil {
		of.XDS, of.EnvoyRules = n.xds.status, n.xds.encoded
	}
	n.protectPeers(&of)
	if n.tracer != nil {
		of.Tracer = n.tracer
	}
	n.cluster, err = cluster.Start(of)
	if err != nil {
		return err
	}
	n.table = n.cluster.Table()
	started.Store(true)
	return nil
}

// serve starts the servers and the background goroutines. It does not block. Call it once, after the listeners are open and
// beginAlone or join has succeeded. Errors of the servers go to Failed. secrets is the result of c.complete. Shutdown stops all
// that it starts.
func (n *Node) serve(c *Config, secrets limiter.Secrets) {
	hasher := limiter.NewHasher(secrets, c.partitions)
	of := decide.Config{
		Table: n.table, Hasher: hasher, Sealer: limiter.NewSealer(secrets, c.partitions), Policy: c.Policy, Clock: n.clock, Log: c.Log,
		Metrics: n.metrics, TopKeys: n.topKeys, Requests: n.requests, WouldDeny: n.wouldDeny, Seen: &n.seen, WhyUndecided: n.whyUndecided, Lookups: n.lookups,
		Admission: c.admission, Recent: &n.recent,
	}
	port := rpc.Config{Guard: n.guards.grpc, NotReady: n.notReady, MaxConnectionAge: c.Ports.MaxConnectionAge}
	if n.cluster != nil {
		of.Cluster, of.UsageReader, port.Topology, port.Node = n.cluster, n.cluster.Operator(), n.cluster, n.cluster.Name
		port.WorthWaiting, port.SetAside, port.Names = n.isWorthWaiting, n.cluster.IsSetAside, n.ownNames()
	}
	if n.tracer != nil {
		of.Tracer = n.tracer
	}
	n.metrics.SetReader(n.readings)
	n.decider = decide.New(of)
	port.Decider = n.decider
	n.rpc = rpc.NewServer(port)
	if n.cluster != nil {
		n.cluster.SetGate(n.rpc.Gate())
		gatewayv1.RegisterGatewayServiceServer(n.rpc, gatewayService{node: n})
	}
	envoy.Register(n.rpc, n.envoyServices(c))
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	n.watchCredentials(ctx)
	n.workers.Go(func() { n.sweep(ctx, c.MaxKeys) })
	n.workers.Go(func() { n.serveGRPC(ctx) })
	n.warnCallerPort("gRPC", n.guards.grpc, n.grpcLis.Addr())
	if n.httpLis != nil {
		n.serveHTTP(c)
	}
	if n.cluster != nil {
		n.warnCluster(c.Cluster)
		n.workers.Go(func() { n.awaitReady(ctx, c) })
		n.workers.Go(func() { n.watchCluster(ctx) })
	}
	n.serveProbes(ctx, c)
	if n.adminLis != nil {
		n.serveAdmin(ctx, c, hasher)
	}
	n.workers.Go(func() { n.reloader.FollowFiles(ctx) })
	if n.xds != nil {
		n.followXDS(ctx)
	}
}

// maxAcceptDelay is how long a node that is joining its cluster leaves gRPC connections unaccepted.
const maxAcceptDelay = 250 * time.Millisecond

// serveGRPC serves the gRPC port until Shutdown. It first gives the node a moment to join, because a
// call would wait for that and might time out, whereas a client without a connection calls another node.
func (n *Node) serveGRPC(ctx context.Context) {
	if n.cluster != nil {
		n.settlesWithin(ctx, maxAcceptDelay)
	}
	n.reportFailure(n.rpc.Serve(n.grpcLis))
}

// serveHTTP starts the server for gateways that ask over HTTP. It sets n.http and does not block. The server runs until Shutdown,
// and its error goes to Failed. n.httpLis, n.decider and n.rpc must be set.
func (n *Node) serveHTTP(c *Config) {
	n.http = httpauth.NewServer(httpauth.Config{
		Decider: n.decider, Log: c.Log, Tokens: n.guards.tokens, Fields: c.HTTPFields,
		NotReady: n.notReady, SetAside: n.isSetAsideFor, Guard: n.guards.http,
	})
	n.workers.Go(func() { n.reportFailure(n.http.Serve(n.rpc.Turns().Listen(n.httpLis))) })
	n.warnCallerPort("HTTP", n.guards.http, n.httpLis.Addr())
}

// serveAdmin starts the server for operators. Its status page samples counters until ctx ends. It does not block, and the server
// runs until endAdmin. n.cluster, n.adminLis and n.rpc must be set. hasher must be the one that n.decider uses. The server's
// error goes to Failed.
func (n *Node) serveAdmin(ctx context.Context, c *Config, hasher limiter.Hasher) {
	n.admin = admin.NewServer(admin.Config{
		Node: c.Cluster.Name, Partitions: c.partitions, Cluster: n.cluster.Operator(), Hasher: hasher, Policy: c.Policy, Log: c.Log,
		Metrics: n.metrics.Handler(c.Cluster.Version), Page: n.page(ctx, c.MaxKeys), NotReady: n.notReady, Health: n.rpc.Health(),
		Guard: n.guards.admin, Replicas: c.Ratelimit != nil, Lookups: n.lookups,
		Admit: n.cluster.AdmitRelease, Register: (&adminUsage{decider: n.decider}).register,
	})
	n.workers.Go(func() { n.reportFailure(n.admin.Serve(n.adminLis)) })
	public := "localhost:0" // without credentials, the page is only for this machine
	if n.guards.admin.Authenticated() {
		n.guards.admin.WarnIfUnencrypted("admin", n.adminLis.Addr())
		public = n.cluster.Admin
	}
	c.Log.Info("serving the status page", "url", statusURL(n.adminLis.Addr(), public, n.guards.admin.Encrypted()))
}

// watchCluster blocks until the node's part in its cluster fails or a newer node takes its name, and sends that error to Failed.
// If ctx ends first, it sends nothing. The node must have a cluster.
func (n *Node) watchCluster(ctx context.Context) {
	select {
	case err := <-n.cluster.Failed():
		n.reportFailure(err)
	case <-n.cluster.Superseded():
		n.reportFailure(n.cluster.WhySuperseded())
	case <-ctx.Done():
	}
}

// wallTime returns the wall clock.
func (n *Node) wallTime() time.Time {
	_, wall := n.clock()
	return wall
}

// reportFailure sends err to Failed, unless err is nil.
func (n *Node) reportFailure(err error) {
	if err != nil {
		n.failed <- err
	}
}

// advertised returns the address at which others reach a listener: the host that the node advertises, with the
// listener's port. If host is "", it is the listener's own address.
func advertised(at net.Addr, host string) string {
	if _, port, err := net.SplitHostPort(at.String()); err == nil && host != "" {
		return net.JoinHostPort(host, port)
	}
	return at.String()
}

// cleanUp closes the listeners and the tracer that a failed Start has opened. It does not stop servers or the cluster.
func (n *Node) cleanUp() {
	for _, lis := range []net.Listener{n.grpcLis, n.httpLis, n.adminLis, n.probes.healthcheck, n.probes.metrics} {
		if lis != nil {
			_ = lis.Close()
		}
	}
	if n.tracer != nil {
		n.tracer.Shutdown(context.Background())
	}
}

// Addr returns the address for gateways, as host:port.
func (n *Node) Addr() string { return n.grpcLis.Addr().String() }

// AdminAddr returns the address for operators, "" if there is none.
func (n *Node) AdminAddr() string {
	if n.adminLis == nil {
		return ""
	}
	return n.adminLis.Addr().String()
}

// HTTPAddr returns the address for gateways that ask over HTTP, "" if there is none.
func (n *Node) HTTPAddr() string {
	if n.httpLis == nil {
		return ""
	}
	return n.httpLis.Addr().String()
}

// Cluster returns the node's part in its cluster, nil if it has no cluster.
func (n *Node) Cluster() *cluster.Node { return n.cluster }

// Failed returns a channel with errors after which the node should end: one of its servers failed, a newer node has
// taken its name, or its cluster has a release that is too old. The caller should then call Shutdown.
func (n *Node) Failed() <-chan error { return n.failed }

// isLoopback reports whether only processes of this machine can reach a TCP address.
func isLoopback(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}
