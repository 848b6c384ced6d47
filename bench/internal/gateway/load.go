package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/client"
)

// Groups of gateways. Each has one with the Go client and one without, and keys of its own: so what the time-outs of one group
// leave uncounted, or counted twice, does not blur what the other finds.
const (
	Patient   = iota // with a deadline of 5 s
	Impatient        // with a deadline of 50 ms
	Groups
)

// Deadlines are those of the groups' calls, with all their tries.
var Deadlines = [Groups]time.Duration{Patient: 5 * time.Second, Impatient: 50 * time.Millisecond}

const (
	// Limit is how many units a key of the default tier must be allowed in a window.
	Limit = 60
	// minUsed is how many of them a key has used at least when the load begins.
	minUsed = 20
	// maxLate is by how much a unit may leave its window late: a quantum, and a millisecond for each time that the key moved.
	maxLate = 5 * time.Millisecond
)

// UnlimitedTier is a tier of Policy that counts every check and denies none.
const UnlimitedTier = "unlimited"

// Policy returns a policy file with the tiers that a load needs. window is that of the default tier.
func Policy(window time.Duration) string {
	return fmt.Sprintf(`default_tier: checked
tiers:
  checked: {windows: [{limit: %d, per: %s}], concurrent: %d}
  %s: {windows: [{limit: %d, per: %s}], concurrent: 0}
  %s: {windows: [{limit: 999999999, per: 1s}], concurrent: 0}
`, Limit, window, Concurrent, reservedTier, reservedLimit, reservedWindow, UnlimitedTier)
}

// Config says how a load reaches a cluster, and what it asks for.
type Config struct {
	Target        string // of the Go client
	ClientOptions []client.Option
	Addresses     []string // for gateways without the Go client
	DialOptions   []grpc.DialOption

	// DefaultTier is the name of the cluster's default tier; "" stands for that of Policy.
	DefaultTier string

	Prefix    string // of the names of keys: the cluster must know none that begin with it
	Keys      int
	Window    time.Duration // of the default tier
	Rate      int           // checks a second
	Impatient bool          // half of the checks are of that group
	Reserves  bool          // workers reserve units besides, of keys of their own
	Quotas    bool          // customers with quotas send checks too; the policy must end with QuotaPolicy
	LeadIn    time.Duration // until the first lease is released
	Seed      uint64
}

// A Load is all that gateways ask of one cluster. Call Run and then Audit, each once, and Close in the end.
type Load struct {
	*Desk
	Circle  *Circle
	Traffic *Traffic

	config   Config
	clients  []*Aware
	runs     *Runs
	workers  *Workers // nil: nothing is reserved
	reserved []audit.Reservation

	customers *customers // nil: there are no quotas

	mu      sync.Mutex // lets Locate and Lose run at the same time
	located []Sight    // by key: as Locate has found them
	faults  audit.Faults
	orphans map[int]bool // keys whose holder and copies were lost together
}

// Open connects the gateways, acquires the leases, and takes a random part of each key's limit, from minUsed units up to all.
func Open(ctx context.Context, c Config) (_ *Load, err error) {
	random := rand.New(rand.NewPCG(c.Seed, 0))
	l := &Load{Desk: &Desk{Keys: NameKeys(c.Prefix, c.Keys), Log: audit.NewLog(), defaultTier: cmp.Or(c.DefaultTier, "checked")}, config: c, located: make([]Sight, c.Keys), orphans: map[int]bool{}}
	l.faults.Moves = map[int][]audit.Span{}
	if l.Circle, err = Dial(c.Addresses, c.DialOptions...); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.Close())
		}
	}()
	l.runs = &Runs{Circle: l.Circle}
	l.Traffic = &Traffic{Keys: l.Keys, Rate: c.Rate, Random: random}
	for group, deadline := range Deadlines {
		if group == Impatient && !c.Impatient {
			continue
		}
		aware, err := l.OpenAware(c.Target, group, deadline, c.ClientOptions...)
		if err != nil {
			return nil, err
		}
		l.clients = append(l.clients, aware)
		l.Traffic.Gateways = append(l.Traffic.Gateways, []Gateway{aware, l.OpenPlain(l.Circle, group, deadline)})
	}
	if c.Reserves {
		desk := &Desk{Keys: NameKeys(reservedTier, reservedKeys), Tier: reservedTier, Log: l.Log.Sibling()}
		l.workers = &Workers{Desk: desk, Client: l.clients[Patient].Client, Circle: l.Circle, Seed: c.Seed}
	}
	if c.Quotas {
		if l.customers, err = l.openCustomers(ctx); err != nil {
			return nil, err
		}
	}
	if err := l.runs.Acquire(ctx); err != nil {
		return nil, err
	}
	used := make([]uint32, c.Keys)
	for k := range used {
		used[k] = minUsed + random.Uint32N(Limit-minUsed+1)
	}
	return l, l.Fill(ctx, l.Circle, used)
}

// Close closes all connections.
func (l *Load) Close() error {
	err := l.Circle.Close()
	for _, c := range l.clients {
		err = errors.Join(err, c.Close())
	}
	return err
}

// Run makes load until ctx ends, and returns when no call is under way. Meanwhile leases are renewed, and a quarter of them is
// released. The error says that a release has failed.
func (l *Load) Run(ctx context.Context) error {
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(func() { l.Traffic.Run(ctx) })
	all.Go(func() { l.runs.Hold(ctx) })
	if l.workers != nil {
		all.Go(func() { l.reserved = l.workers.Run(ctx) })
	}
	if l.customers != nil {
		all.Go(func() { l.customers.traffic.Run(ctx) })
	}
	_ = Wait(ctx, l.config.LeadIn) // if ctx ends, Release returns at once
	return l.runs.Release(ctx)
}
