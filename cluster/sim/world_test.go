package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
)

// world is a simulated cluster, its clients, and what is known to be true of both.
type world struct {
	dice
	now   moment
	until moment // the present or last call of run ends then
	eventQueue
	running action // that of the event which run has taken from the queue last
	trace   *trace
	onEvent func(string) // is called when a node starts or stops holding a partition, or leaves; or nil
	nodes   []*node
	byName  map[string]*node

	partitions     int
	window         time.Duration // of the one limit that there is
	uptime         time.Duration // the least that the clock of a new process shows
	retryWithin    time.Duration // the longest time after which a call that waits at a node tries again
	minMembers     int
	lostClosed     bool // nobody decides for a partition whose state was lost
	engine         bool // nodes keep their state in a limiter.Table, not in a naiveStore
	mergesSlowly   bool // each key is a batch of its own, and requests take time to decode
	reshuffles     bool // each change of the members moves many partitions, as the real ring's limit on load does with some
	hangingClients bool // some clients stop for longer than their leases live, and renew them then
	repeatedRuns   bool // each run begins once again after its release

	versions
	net      network
	ledger   ledger
	leases   leases
	meters   metering
	calendar *calendar    // nil: no client has calendar windows
	kinds    *kindClients // nil: no client has a token bucket or a fixed window
	operator *operator    // nil: nobody sets counts
	calm     calmCheck
	coverage coverage
	faults   faultInjector
	checks   pool[check]           // that have ended
	restarts *restarts             // nil: nodes have no disks
	views    map[uint64]*ring.View // by id
	failed   error                 // the first failure
}

// newWorld returns a cluster of nodes that have not started. The seed determines all that happens at random.
// t may be nil.
func newWorld(seed uint64, nodes, partitions int, t *trace) *world {
	w := &world{
		dice: dice{rand.New(rand.NewPCG(seed, 0x5eed))}, trace: t, partitions: partitions, window: window, minMembers: 1,
		byName: make(map[string]*node), views: make(map[uint64]*ring.View), retryWithin: 30 * time.Millisecond,
	}
	w.today = new(todayVersion)
	w.net.init(w, nodes)
	w.ledger.init(w)
	w.leases.init(w)
	w.meters.init(w)
	w.calm.decided = make([]moment, partitions)
	for i := range nodes {
		n := &node{w: w, name: fmt.Sprintf("n%d", i+1), index: i, version: w.today, policy: w.meters.deployed}
		w.nodes = append(w.nodes, n)
		w.byName[n.name] = n
	}
	return w
}

// dice is a source of random choices.
type dice struct{ rand *rand.Rand }

// between returns a duration from low to high, at random.
func (d dice) between(low, high time.Duration) time.Duration {
	return low + time.Duration(d.rand.Int64N(int64(high-low)+1))
}

// momentIn returns a moment between from and to, at random.
func (d dice) momentIn(from, to moment) moment { return from.add(d.between(0, to.since(from))) }

// chance returns true with probability p.
func (d dice) chance(p float64) bool { return d.rand.Float64() < p }

// nodeNamed is a faster byName for the names that machines report: those of nodes, and "" for none.
func (w *world) nodeNamed(name string) *node {
	if name == "" {
		return nil
	}
	number := 0
	for i := 1; i < len(name); i++ {
		number = 10*number + int(name[i]-'0')
	}
	return w.nodes[number-1]
}

// anyNode returns a node at random, up or not.
func (w *world) anyNode() *node { return w.nodes[w.rand.IntN(len(w.nodes))] }

// run lets all that is scheduled happen, until the given moment or the first failure.
func (w *world) run(until moment) {
	w.until = until
	for w.failed == nil {
		it, at := w.next(until)
		if it == nil {
			break
		}
		w.now, w.running = at, it.action
		it.happen()
	}
	w.now = until
}

// fail records a failure, which ends the run. Later ones are ignored.
func (w *world) fail(format string, args ...any) {
	if w.failed == nil {
		w.failed = fmt.Errorf("at %v: "+format, append([]any{time.Duration(w.now)}, args...)...)
		w.logf("FAILED %v", w.failed)
	}
}
