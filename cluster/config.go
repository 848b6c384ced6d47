package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Config says how a node takes part in its cluster. A field is required unless its comment names a default.
type Config struct {
	Name       string // unique in the cluster; the same after a restart
	Partitions int
	Peer       string // host:port to listen on for other nodes; port 0: any free one
	Gossip     string // host:port to listen on for gossip, TCP and UDP; port 0: any free one
	Advertise  string // IP or host name by which others reach this node; "": that of Gossip
	GRPC       string // address for gateways, for other nodes to pass on
	Admin      string // address for operators, for other nodes to pass on; may be empty

	Join           []string       // seeds, host:port; none: the node starts alone
	BootstrapAfter time.Duration  // with Join: start alone if no seed has answered for so long; 0: DefaultBootstrapAfter
	MinMembers     int            // with fewer members in view the node decides nothing; 0: 1
	Lost           ownership.Lost // how partitions are answered whose state was lost; 0: LostOpen
	Label          string         // clusters of different labels never mix
	GossipKeys     [][]byte       // AES keys: the first encrypts, all decrypt; none: gossip is plain
	GossipKeyMode  gossip.Mode    // for the time in which encryption is turned on or off; "": all is encrypted
	DataDir        string         // where counts and leases are kept for the time after a stop of all nodes; "": nowhere
	NeverSetAside  bool           // while any member has this set, slow nodes keep their partitions
	Zone           string         // replicas are kept in another zone than their leaders, once all members have one; "": none

	// NameSource says whether DataDir may be a copy of the directory of a running node with this Name.
	NameSource NameSource

	Secret   []byte                 // the cluster secret, which all members share
	Rules    Rules                  // until Node.SetRules
	Clock    func() limiter.Instant // monotonic, and far above limiter.MaxPer from the start
	Wall     func() time.Time       // the wall clock, for calendar windows and the age of counts in DataDir; nil: time.Now
	Version  string                 // of the program, for operators; may be empty
	MaxKeys  int
	WhenFull limiter.WhenFull
	// MaxLeaseMemory limits the bytes that leases and finished runs take. 0: no limit.
	MaxLeaseMemory int64

	Log       *slog.Logger                       // nil: slog.Default()
	Limited   func(most int) peer.LimitedKeys    // returns the keys that this node denied most, at most most; nil: not known
	Requests  func(most int) peer.LimitedKeys    // the same for all requests
	WouldDeny func(most int) peer.LimitedKeys    // the same for the would-be denials of shadow tiers
	Find      func(q peer.Query) []peer.FoundKey // returns the keys that match q, of those whose SHA-256 this node knows; nil: none

	// Diagnose returns the problems and notes of the node's other parts, for its status. nil: there are none.
	Diagnose func() (problems, notes []diagnosis.Message)

	LookupsFailing func() bool // reports whether the last request for key_lookup failed; nil: never
	Tracer         Tracer      // nil: nothing is traced

	// For a node that gets rules for Envoy by xDS; else both are nil.
	XDS        func() *peer.XDSStatus
	EnvoyRules func(nodeID string) []byte // returns them for another member; nil: it has none for that id

	Listen     func(address string) (net.Listener, error) // opens the port for other nodes; nil: net.Listen with tcp
	PeerServer []grpc.ServerOption                        // of that port, such as credentials; may be nil
	PeerDial   []grpc.DialOption                          // for connections to other nodes; nil: plain text

	Network gossip.Network // replaces the operating system's sockets in tests; otherwise nil
}

// DefaultBootstrapAfter is how long a node with seeds tries to reach one before it starts alone.
const DefaultBootstrapAfter = 10 * time.Second

// complete sets the defaults of c. It checks only Name, Zone, MinMembers, BootstrapAfter and Lost, and leaves c unchanged if one
// is wrong.
func (c *Config) complete() error {
	switch {
	case c.Name == "":
		return fmt.Errorf("name is required")
	case c.MinMembers < 0:
		return fmt.Errorf("--min-members: must not be negative, got %d", c.MinMembers)
	case c.BootstrapAfter < 0:
		return fmt.Errorf("--bootstrap-after: must not be negative, got %v", c.BootstrapAfter)
	case c.Lost > ownership.LostClosed:
		return fmt.Errorf("lost is %d, must be open, half or closed", c.Lost)
	}
	if err := gossip.CheckZone(c.Zone); err != nil {
		return fmt.Errorf("--zone: %w", err)
	}
	c.MinMembers = max(c.MinMembers, 1)
	if c.BootstrapAfter == 0 {
		c.BootstrapAfter = DefaultBootstrapAfter
	}
	if c.Listen == nil && c.Network != nil {
		c.Listen = c.Network.Listen
	}
	if c.Listen == nil {
		c.Listen = func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	}
	if c.Wall == nil {
		c.Wall = time.Now
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	return nil
}

// dialer returns the function that connects to other nodes, or nil for the operating system's.
func (c *Config) dialer() func(context.Context, string) (net.Conn, error) {
	if c.Network == nil {
		return nil
	}
	return c.Network.Dial
}
