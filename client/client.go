package client

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/overten/sluice/client/internal/routes"
	"github.com/overten/sluice/internal/socket/address"
)

// A Client asks the nodes of a limiter for decisions. Make one for each process, with [New], and share it: its methods
// may be called from many goroutines. Call [Client.Shutdown] when the process has finished its work.
//
// # Which node is asked
//
// Each key is held by one node of the cluster. The client learns from the nodes which, and sends a request straight
// there. Any other node would answer too, but more slowly. So the nodes must be reachable under the addresses that they
// advertise, and with TLS their certificates must be valid for these. A node that is out of reach is passed over,
// and so is an address that leads to another cluster. [WithTargetOnly] turns these connections off. The client also avoids
// a node that the cluster has set aside because it is slow, unless no other node responds. For a key that has only
// its organization's limits, the client learns the right node from the first response.
//
// Checks, acquisitions and releases that are made at the same time for one node share messages on long-lived streams,
// which is several times cheaper than a gRPC call for each. Interceptors and stats handlers that you add by
// [WithDialOptions] see these streams, with messages of types that only this package knows, and not the single calls.
//
// # Metadata
//
// Of a context's outgoing gRPC metadata, nodes get only traceparent, tracestate and x-request-id,
// and only if they are valid. So you can pass a context that has your own callers' credentials.
// [WithRequestID] takes precedence over x-request-id. A call with a sampled traceparent or an
// x-request-id shares no message. To send a token, use [WithToken]. To send other
// metadata, as for a proxy, pass grpc.WithPerRPCCredentials to [WithDialOptions].
//
// # When a node fails
//
// The client asks another node, as long as the call has time:
//
//   - at once, if the connection fails, the node is shutting down, or the address is that of another port;
//   - after a pause of milliseconds, if the node answers that it cannot decide now (UNAVAILABLE);
//   - after a third of the time left, but 40 to 500 ms, if there is no answer. Then the first answer of either node
//     counts. A node that answers other calls meanwhile always has 500 ms. After three such failures in a row a node is
//     avoided, and asked once a second whether it answers again.
//
// The client doesn't retry a call that an overloaded node has rejected: see [ErrOverloaded]. After a slow or
// UNAVAILABLE node, retries of checks and acquisitions have a budget: a reserve of 100, plus one for every two calls.
// While that is used up, a call keeps waiting for the tries that it has sent. A call that waits for a slow cluster
// (see [DefaultTimeout]) gets one more try outside the budget.
//
// All tries of a check have the same random idempotency key, so the check counts once even if a response is lost.
// docs/counting.md has the exceptions, such as a failover between two tries. A run never takes two slots. If you call
// [Client.Check] again yourself, that is a new request, and it counts again.
type Client struct {
	timeout time.Duration
	policy  Policy
	log     *slog.Logger
	outage  outage
	target  string // as New got it, without passwords

	observers  observers
	denials    *denials    // nil: none are remembered
	allowances *allowances // nil: failing open has no limit
	queues     *keyQueues
	delays     *delayMeter
	budget     *retryBudget
	room       *waitingRoom // nil: calls never wait beyond their timeout

	dial       []grpc.DialOption
	seeds      []*node // that the target names
	membership *membership
	topology   atomic.Pointer[topology]

	idleCalls sync.Pool // of *pendingCall, to be used again

	renewals renewals
	runLocks runLocks
	lostRuns atomic.Int32 // calls of freeLostRun that have not finished
	unfreed  unfreed

	retries   retryGate
	unsettled unsettledLog

	background    context.Context // ends when Close is called
	stop          context.CancelFunc
	settling      context.Context // ends when the closing client stops trying to settle
	giveUp        context.CancelFunc
	releasing     context.Context // the same for calls that settle nothing; ends with settling or earlier
	stopReleasing context.CancelFunc

	mu       sync.Mutex // guards closing and closed, and that nothing is added to acquires or tasks once they are set
	closing  bool
	acquires sync.WaitGroup // calls that may take a slot
	closed   bool
	tasks    sync.WaitGroup // goroutines of the client
	over     atomic.Bool    // the connections are closed too
	ended    chan struct{}  // closed when Close has finished
}

// New returns a client of the limiter at target. It does not wait for a connection: see [Client.Ready]. You must end
// the client by [Client.Shutdown] or [Client.Close].
//
// The target is the address of a node, host:port, or anything else that grpc can connect to, such as
// dns:///sluice-nodes:7070. Several nodes of the same cluster are separated by commas: while one is down the others are
// asked. One address is enough, as the client learns all others from there. The port may be left out only with
// [WithTLS] or [WithDialOptions]: it is 443 with TLS, and 7070 without.
//
// The error names the option that is wrong, or says what to write in place of a target that could never be reached,
// such as a URL.
//
// A DNS name is looked up again as soon as a connection to its addresses fails, and then every one to five seconds. The
// client connects directly, and not through the proxy of HTTPS_PROXY.
func New(target string, opts ...Option) (*Client, error) {
	o, err := readOptions(opts)
	if err != nil {
		return nil, err
	}
	addresses, err := address.Targets(target, o.targets())
	if err != nil {
		return nil, fmt.Errorf("client: target: %w", err)
	}
	c := &Client{
		timeout: o.timeout,
		policy:  o.policy,
		log:     o.log,
		outage:  outage{log: o.log, policy: o.policy, observers: o.observers},
		target:  address.Redact(target),

		observers:  o.observers,
		unsettled:  unsettledLog{log: o.log},
		allowances: newAllowances(o.allowance),
		queues:     newKeyQueues(),
		dial:       append(dialDefaults(), o.dial...),
		ended:      make(chan struct{}),
	}
	c.membership = newMembership(c, o.targetOnly)
	if o.denials {
		c.denials = newDenials()
	}
	if o.policy == FailClosed && !o.hasTimeout {
		c.room = &waitingRoom{client: c}
	}
	if err := c.connect(addresses); err != nil {
		return nil, err
	}
	c.delays = newDelayMeter()
	c.budget = newRetryBudget(c.delays.calls.Load)
	c.background, c.stop = context.WithCancel(context.Background())
	c.settling, c.giveUp = context.WithCancel(context.Background())
	c.releasing, c.stopReleasing = context.WithCancel(c.settling)
	c.renewals.init()
	c.tasks.Go(c.renewLeases)
	c.tasks.Go(c.watchTopology)
	return c, nil
}

// connect makes a node of each address and begins to connect to it, without waiting. These are the topology until the
// nodes send theirs. If grpc cannot take an address, connect closes all nodes and returns an error. Only New may call
// it, before watchTopology runs.
func (c *Client) connect(addresses []string) error {
	for _, address := range addresses {
		if slices.ContainsFunc(c.seeds, func(n *node) bool { return n.address == address }) {
			continue
		}
		n, err := c.membership.dial(address)
		if err != nil {
			_ = c.membership.close()
			return fmt.Errorf("client: target %q: %w", address, err)
		}
		c.seeds = append(c.seeds, n)
	}
	c.topology.Store(&topology{nodes: c.seeds, members: len(c.seeds), routes: new(routes.Table)})
	return nil
}

// window is how many bytes a node may send before this client has read them.
const window = 1 << 20

// dialDefaults returns the options of all connections, among them credentials for plain text. Append the caller's
// options, so that they override these.
func dialDefaults() []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`),
		// Nodes are near. A proxy for the internet would be a detour, or not reach them.
		grpc.WithNoProxy(),
		// Otherwise each lookup of a name also asks DNS for a service configuration.
		grpc.WithDisableServiceConfig(),
		// A node that comes back is used within a second. By default grpc may wait two minutes.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: time.Second,
		}),
		// A node that is gone without having closed its connections is noticed within seconds. TCP alone takes a
		// quarter of an hour.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 2 * time.Second}),
		// With windows of a fixed size grpc does not send a ping with nearly every message to measure the connection.
		grpc.WithInitialWindowSize(window),
		grpc.WithInitialConnWindowSize(window),
		// A response about many keys or organizations can be larger than grpc's default limit of 4 MiB.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64 << 20)),
	}
}

// beginAcquire makes Close wait for a call that may take a slot, and returns true: the caller must then call
// c.acquires.Done. Once Close has begun it returns false, and the call must not be made. It locks c.mu.
func (c *Client) beginAcquire() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return false
	}
	c.acquires.Add(1)
	return true
}

// spawn runs f in a new goroutine and returns true. Close waits for f without a limit. So f must return soon after
// c.background has ended; if f frees slots, soon after c.settling has ended. spawn also works while Close still waits
// for calls of Acquire. After that it returns false and does not run f. It locks c.mu.
func (c *Client) spawn(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.tasks.Go(f)
	return true
}
