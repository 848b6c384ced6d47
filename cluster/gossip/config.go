package gossip

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/overten/sluice/cluster/internal/proof"
	"github.com/overten/sluice/cluster/internal/upgrade"
	"github.com/overten/sluice/internal/socket/address"
)

// A Config configures a node's gossip.
type Config struct {
	Meta Meta // what other members see of this node

	Bind      string   // host:port to listen on, both TCP and UDP; port 0 picks one
	Advertise string   // IP or host name, without a port, at which others reach this node; "": an address of the machine
	Seeds     []string // host:port of members to join; a name stands for all its addresses
	Label     string   // clusters of different labels never mix; at most 255 bytes, no secret
	Keys      [][]byte // AES keys of 16, 24 or 32 bytes: the first encrypts, all decrypt; none: plain
	KeyMode   Mode     // which messages are encrypted, and must be; needs Keys

	Key  proof.Key     // only nodes with the same key are heard
	Gate *upgrade.Gate // makes the exception for nodes of the old release; nil: a new one

	Log    *slog.Logger // nil: silent. Gossip stands still while it blocks
	Timing Timing

	// For tests; nil outside of them.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error) // in place of DNS
	Network Network                                                      // in place of the operating system's sockets
}

// A Timing holds the intervals of gossip. Zero values stand for the defaults, by which all members know after 1.5
// to 2.5 s that one has crashed. If several are lost at once, that takes up to 7 s.
type Timing struct {
	Probe        time.Duration // between probes of another member (500 ms)
	ProbeTimeout time.Duration // how long that member has to answer (250 ms)
	Gossip       time.Duration // between messages that spread changes (100 ms)
	Sync         time.Duration // between full exchanges with one other member (10 s)
	Reconcile    time.Duration // between comparisons of the roster with memberlist's members (5 s)
	Rejoin       time.Duration // between attempts to reach missing members, ±25 % (3 s; a quarter of it before the first success, and for a missing seed)
	Connect      time.Duration // bound of one connection (2 s)
	Lookup       time.Duration // bound of looking up a name (8 s, as DNS clients retry after 5 s)
	Dead         time.Duration // for how long a dead member still gets messages, so that it can object (30 s)
}

// withDefaults returns a copy of t in which each interval that is 0 has its default.
func (t Timing) withDefaults() Timing {
	t.Probe = cmp.Or(t.Probe, 500*time.Millisecond)
	t.ProbeTimeout = cmp.Or(t.ProbeTimeout, 250*time.Millisecond)
	t.Gossip = cmp.Or(t.Gossip, 100*time.Millisecond)
	t.Sync = cmp.Or(t.Sync, 10*time.Second)
	t.Reconcile = cmp.Or(t.Reconcile, 5*time.Second)
	t.Rejoin = cmp.Or(t.Rejoin, 3*time.Second)
	t.Connect = cmp.Or(t.Connect, 2*time.Second)
	t.Lookup = cmp.Or(t.Lookup, 8*time.Second)
	t.Dead = cmp.Or(t.Dead, 30*time.Second)
	return t
}

// settled is a valid Config with defaults and resolved addresses.
type settled struct {
	Config
	bind      netip.AddrPort
	advertise netip.Addr // the zero Addr stands for that of bind
	seeds     []seed
}

// A seed is the address of a member to join; the host may be a name.
type seed struct {
	host string
	port uint16
}

func (s seed) String() string { return net.JoinHostPort(s.host, strconv.Itoa(int(s.port))) }

// withDefaults returns c with the defaults of Timing, Gate, Log and Resolve, and with no address resolved.
func withDefaults(c Config) settled {
	s := settled{Config: c}
	s.Timing = c.Timing.withDefaults()
	if s.Gate == nil {
		s.Gate = upgrade.NewGate(false, nil)
	}
	if s.Log == nil {
		s.Log = slog.New(slog.DiscardHandler)
	}
	if s.Resolve == nil {
		s.Resolve = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	return s
}

// settle validates a Config, and returns it with defaults and with its own addresses resolved, which may block for DNS. It parses
// the seeds, but does not resolve them. Its error names the field or the flag.
func settle(ctx context.Context, c Config) (settled, error) {
	s := withDefaults(c)
	if _, err := c.Meta.encode(); err != nil {
		return settled{}, err
	}
	if len(c.Label) > maxLabel {
		return settled{}, fmt.Errorf("--label: has %d bytes, at most %d are allowed", len(c.Label), maxLabel)
	}
	if err := checkKeys(c.Keys); err != nil {
		return settled{}, err
	}
	if err := c.KeyMode.validate(len(c.Keys)); err != nil {
		return settled{}, err
	}
	for i, text := range c.Seeds {
		host, port, err := address.Dial(text, "7946")
		if err != nil {
			return settled{}, fmt.Errorf("seeds[%d]: %w", i, err)
		}
		s.seeds = append(s.seeds, seed{host: host, port: port})
	}
	if err := s.resolveAddresses(ctx); err != nil {
		return settled{}, err
	}
	return s, nil
}

// checkKeys returns an error for the first key that has not 16, 24 or 32 bytes. An empty list is valid.
func checkKeys(keys [][]byte) error {
	for i, key := range keys {
		if n := len(key); n != 16 && n != 24 && n != 32 {
			return fmt.Errorf("keys[%d]: has %d bytes, must have 16, 24 or 32", i, n)
		}
	}
	return nil
}
