package gossip

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/internal/upgrade"
	"github.com/overten/sluice/cluster/internal/wakeup"
	"github.com/overten/sluice/internal/process/chanlock"
	"github.com/overten/sluice/internal/process/tick"
	"github.com/overten/sluice/internal/socket/address"
)

const maxLabel = memberlist.LabelMaxSize

// leaveWithin bounds how long Leave waits until other members have received its message.
const leaveWithin = time.Second

// ErrStopped is returned by Update after Leave or Shutdown.
var ErrStopped = errors.New("gossip has stopped")

// A Gossip is one node's part in the cluster's membership. It is safe for concurrent use.
type Gossip struct {
	config    settled
	list      *memberlist.Memberlist
	transport *transport
	keyring   *memberlist.Keyring // nil: plain
	roster    *roster
	paths     paths
	incidents *diagnosis.Log
	refusal   atomic.Pointer[refusal] // the last one; nil: none yet
	unreached atomic.Pointer[error]   // why no seed was reached in the last round; nil: one was, or there are none but this node
	addr      netip.AddrPort

	gate       *upgrade.Gate
	triedSeeds atomic.Pointer[time.Time]        // when the first round ended; nil: it hasn't
	seedAddrs  atomic.Pointer[[]netip.AddrPort] // that the last round has resolved
	seedFailed atomic.Bool                      // in the last round

	stop  context.CancelFunc // ends the loops and every connection attempt
	loops sync.WaitGroup

	updating chanlock.Mutex // serializes Update, its repetitions, Leave and Shutdown
	updated  wakeup.Signal  // signals that Update has new metadata, to be sent repeatedly

	mu       sync.Mutex    // guards what follows
	meta     Meta          // our own
	encoded  []byte        // meta as it is sent
	left     chan struct{} // closed when Leave has finished; nil before Leave
	leaveErr error         // may be read once left is closed
	down     bool

	shutdown func() error // once
}

// Start opens the sockets and joins other members in the background, without waiting for them. Its error
// names what is wrong in the Config, by its flag if there is one. It may block to resolve the names in Bind and Advertise. The
// caller must call Shutdown in the end.
func Start(c Config) (*Gossip, error) {
	ctx, stop := context.WithCancel(context.Background())
	s, err := settle(ctx, c)
	if err != nil {
		stop()
		return nil, err
	}
	g := &Gossip{config: s, meta: s.Meta, gate: s.Gate, incidents: diagnosis.NewLog(s.Log, notAccepted), stop: stop, updated: wakeup.New()}
	g.paths.to = make(map[netip.AddrPort]path)
	g.meta.Gossip = ""
	g.encoded, _ = g.meta.encode() // settle did it before
	id := s.Meta.Name + "-" + strings.ToLower(rand.Text()[:12])
	g.roster = newRoster(s.Meta.Name)
	g.roster.takesBoth = s.KeyMode.TakesPlainText()
	g.shutdown = sync.OnceValue(g.shutDown)
	if err := g.listen(ctx, id); err != nil {
		stop()
		return nil, fmt.Errorf("--gossip: %w", address.ExplainListen(err))
	}
	g.loops.Go(func() { g.rejoinLoop(ctx, g.rejoinSeeds, g.expectsSeed) })
	g.loops.Go(func() { g.rejoinLoop(ctx, g.rejoinMissing, func() bool { return false }) })
	g.loops.Go(func() { g.reconcileLoop(ctx) })
	g.loops.Go(func() { g.repeatLoop(ctx) })
	g.loops.Go(func() { g.reviewLoop(ctx) })
	return g, nil
}

// listen opens the sockets and starts memberlist, but joins nobody. It sets g.transport, g.addr, g.keyring and g.list; g.roster
// and g.encoded must be set before. id is memberlist's name for this process, unique to it. Dialled connections end with ctx.
// After an error the sockets are closed.
func (g *Gossip) listen(ctx context.Context, id string) error {
	logger := log.New(memberlistLog{g.incidents, g.config.Log}, "", 0)
	t, err := newTransport(ctx, g, id, logger)
	if err != nil {
		return err
	}
	g.transport = t
	g.addr = netip.AddrPortFrom(g.config.announced(), uint16(t.port))

	if len(g.config.Keys) > 0 {
		keys := make([][]byte, len(g.config.Keys))
		for i, key := range g.config.Keys {
			keys[i] = bytes.Clone(key)
		}
		if g.keyring, err = memberlist.NewKeyring(keys, keys[0]); err != nil {
			_ = t.Shutdown()
			return err
		}
	}
	if g.config.Network == nil {
		tick.Align(g.config.Timing.Gossip / 2) // the node's own tick
	}
	g.list, err = memberlist.Create(g.memberlistConfig(id, t, logger))
	if err != nil {
		_ = t.Shutdown()
	}
	return err
}

// memberlistConfig returns memberlist's configuration for this node. id is memberlist's name for this process, unique to it.
// g.addr must be set before, and g.keyring if there are keys.
func (g *Gossip) memberlistConfig(id string, t *transport, logger *log.Logger) *memberlist.Config {
	timing := g.config.Timing
	d := &delegate{g: g}
	c := memberlist.DefaultLANConfig()
	c.Name = id
	c.Transport = t
	c.Label = g.config.Label
	c.Keyring = g.keyring
	c.GossipVerifyOutgoing = g.config.KeyMode != AcceptEncrypted
	c.GossipVerifyIncoming = !g.config.KeyMode.TakesPlainText()
	c.AdvertiseAddr, c.AdvertisePort = g.addr.Addr().String(), int(g.addr.Port())
	c.BindAddr, c.BindPort = g.config.bind.Addr().String(), int(g.addr.Port())
	c.ProbeInterval, c.ProbeTimeout = timing.Probe, timing.ProbeTimeout
	c.SuspicionMult = 2
	c.GossipInterval = timing.Gossip
	c.GossipToTheDeadTime = timing.Dead
	c.PushPullInterval = timing.Sync
	c.EnableCompression = false // messages are short: compressing them would cost more than all else
	c.UDPBufferSize -= signedOverhead
	c.TCPTimeout = timing.Connect
	c.Delegate, c.Events, c.Alive, c.Merge, c.Ping = d, d, d, d, d
	c.Logger = logger
	return c
}

// Changes returns a channel that receives a value when the result of Members may have changed. One value may
// stand for several changes. The channel is never closed.
func (g *Gossip) Changes() <-chan struct{} { return g.roster.changes }

// Members returns the living members in the order of their names, this node included. Of several processes
// with one name it returns the one with the highest boot number, which need not be this process for its own name.
func (g *Gossip) Members() []Meta { return g.roster.members() }

// Former returns former members, in any order: those that left in the last hour, and those that vanished in
// the last day.
func (g *Gossip) Former() []Former { return g.roster.former(time.Now()) }

// Forget removes a node from Former, and ends the attempts to reach its last address. If Members still has the node, as its end is
// not noticed yet, it will not come into Former. Forget reports whether it changed anything. The node may join again.
func (g *Gossip) Forget(name string) bool { return g.roster.forget(name) }

// IsForgotten reports whether Forget was called for all processes of a node that gossip takes for living. It is true if there are none.
func (g *Gossip) IsForgotten(name string) bool { return g.roster.isForgotten(name) }

// Joined reports whether this node has exchanged all it knows with another member since Start. It then also
// knows the boot number of its own last process.
func (g *Gossip) Joined() bool { return g.roster.hasJoined() }

// Refusal returns an error if a running node of this cluster could not be joined lately, as when its key file,
// gossip key or protocol differs, else nil. A node with another label belongs to another cluster and does not count.
func (g *Gossip) Refusal() error {
	r := g.refusal.Load()
	if r == nil || time.Since(r.at) > refusalRounds*g.config.Timing.Rejoin {
		return nil
	}
	return r.err
}

// Unread returns an error if this node and a running one could not read each other's gossip lately, else nil. Both may be members
// all the same, as long as others pass their messages on.
func (g *Gossip) Unread() error {
	if r := g.refusal.Load(); r == nil || !r.unread {
		return nil
	}
	return g.Refusal()
}

// Closed returns a sentence for each of UDP and TCP by which gossip does not get through to living members, and what to open. The log
// has them too. It takes some 20 s to notice that, and longer in clusters of dozens of nodes.
func (g *Gossip) Closed() []string {
	if g.Unread() != nil { // the ports are not to blame
		return nil
	}
	return g.paths.closed(g.incidents)
}

// reviewPaths looks which ports seem to be closed, and logs them.
func (g *Gossip) reviewPaths() {
	others, t := g.roster.others(), g.config.Timing
	round := time.Duration(len(others)) * t.Probe // in which each member is pinged once
	g.paths.review(others, 4+int(4*round/t.Reconcile))
	g.Closed()
}

// Unreached returns why this node, which has not met any other, could reach none of its seeds lately. It returns nil if it has met one, or if
// there are no seeds but itself.
func (g *Gossip) Unreached() error {
	if err := g.unreached.Load(); err != nil && !g.Joined() {
		return *err
	}
	return nil
}

// Refusals returns how often other nodes were refused, by reason.
func (g *Gossip) Refusals() map[string]uint64 { return g.incidents.Refusals() }

// Notes returns notes for the status: that this node has recently refused another, or admits the old release.
func (g *Gossip) Notes() []diagnosis.Message {
	return append(g.incidents.Notes(), g.oldReleaseNotes()...)
}

// A Namesake is another process with this node's name.
type Namesake struct {
	Addr netip.AddrPort // of its gossip
	Meta Meta
	id   string // memberlist's name for the process
}

// NamesakeProcesses returns the other processes with this node's name, the youngest first. A process
// that has crashed stays in the list until gossip notices, after about two seconds.
func (g *Gossip) NamesakeProcesses() []Namesake { return g.roster.namesakes(g.addr) }

// Ping reports whether that very process responds within Timing.ProbeTimeout. Another one at its address doesn't count.
func (g *Gossip) Ping(other Namesake) bool {
	_, err := g.list.Ping(other.id, net.UDPAddrFromAddrPort(other.Addr))
	return err == nil
}

// Highest returns the highest boot number that this node, or a member that it met, has ever seen for a name,
// or 0 if there is none. Of former members it knows about the last thousand.
func (g *Gossip) Highest(name string) uint64 { return g.roster.highest(name) }

// Addr returns the IP:port at which other nodes reach this node's gossip.
func (g *Gossip) Addr() string { return g.addr.String() }

// Leave announces that this node leaves, and waits until the message has gone to some members, for a second at most, or until ctx
// is done. The others notice by probing. Afterwards this process is no member, not even in its own list, and cannot join again.
// That holds also after an error, which means that the wait ran out. Further calls wait for the first one. If Shutdown came
// first, Leave returns nil. The caller must still call Shutdown.
func (g *Gossip) Leave(ctx context.Context) error {
	g.mu.Lock()
	if g.left == nil && !g.down {
		g.left = make(chan struct{})
		g.stop()
		go func() {
			defer close(g.left)
			// An Update under way would bring us back to life.
			g.updating.Lock()
			defer g.updating.Unlock()
			g.leaveErr = g.list.Leave(leaveWithin)
		}()
	}
	left := g.left
	g.mu.Unlock()
	if left == nil {
		return nil
	}
	select {
	case <-left:
		if g.leaveErr != nil {
			return fmt.Errorf("gossip: leave: %w", g.leaveErr)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("gossip: leave: %w", ctx.Err())
	}
}

// Shutdown closes the sockets and ends all goroutines, without an announcement. It waits for a Leave that has
// begun. It may be called several times.
func (g *Gossip) Shutdown() error { return g.shutdown() }

// shutDown does the work of Shutdown, and blocks until a Leave that has begun and all loops have ended. Only g.shutdown calls it,
// once. Neither g.mu nor g.updating may be held.
func (g *Gossip) shutDown() error {
	g.stop()
	g.mu.Lock()
	g.down = true
	left := g.left
	g.mu.Unlock()
	if left != nil {
		<-left
	}
	g.updating.Lock()
	err := g.list.Shutdown()
	g.updating.Unlock()
	g.loops.Wait()
	if err != nil {
		return fmt.Errorf("gossip: shutdown: %w", err)
	}
	return nil
}

// reconcileLoop regularly compares the roster with memberlist's members. Events keep the two equal; the loop corrects and logs a
// difference all the same. It also reviews the paths to them. It blocks until ctx ends: Start runs it in one goroutine.
func (g *Gossip) reconcileLoop(ctx context.Context) {
	ticker := time.NewTicker(g.config.Timing.Reconcile)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		g.reviewPaths()
		version := g.roster.currentVersion()
		var ids []string
		for _, n := range g.list.Members() {
			ids = append(ids, n.Name) // the only field that never changes
		}
		if g.roster.reconcile(ids, version, time.Now()) {
			g.incidents.Report(diagnosis.MembersCorrected, "")
		}
	}
}
