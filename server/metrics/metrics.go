package metrics

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/overten/sluice/customer/policymetrics"
)

// stripes is how many counters each count is spread over. They are on different cache lines.
const stripes = 8

// A Stripe is the number of one of these counters. A count is the sum over all stripes.
type Stripe uint8

// stripePool gives each processor the same stripe most of the time, so that its counters stay in its own cache. This works as a
// sync.Pool has a list for each processor. The pool may drop a stripe; the processor then gets another one.
var (
	stripePool = sync.Pool{New: func() any { return &allStripes[lastStripe.Add(1)%stripes] }}
	allStripes = [stripes]Stripe{0, 1, 2, 3, 4, 5, 6, 7}
	lastStripe atomic.Uint32
)

// AnyStripe returns the Stripe to use for one call. Any other would be right too, but slower.
func AnyStripe() Stripe {
	s, _ := stripePool.Get().(*Stripe)
	stripePool.Put(s)
	return *s
}

// Metrics has the metrics of one node. It is safe for concurrent use.
type Metrics struct {
	policymetrics.Policy

	calls      [stripes]callCounts
	refused    [methods]atomic.Uint64
	admission  admissionCounts
	tierErrors [tierErrorCount]atomic.Uint64
	envoy      envoyCounts
	read       atomic.Pointer[func() Readings] // nil until SetReader is called

	mu    sync.Mutex // guards tiers
	tiers map[string]*Tier
}

// New returns the metrics of a node, all at zero.
func New() *Metrics {
	m := &Metrics{tiers: make(map[string]*Tier)}
	m.envoy.rules, m.envoy.domains = make(map[[2]string]*Rule), make(map[string]*Domain)
	return m
}

// Tier returns the counters of the tier with this name, and makes them at the first call. The name is "" for keys
// without a tier. The counters are never removed: if a policy drops a tier and a later one has it again, its counts
// continue. It locks m.mu.
func (m *Metrics) Tier(name string) *Tier {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, ok := m.tiers[name]
	if !ok {
		t = new(Tier)
		m.tiers[name] = t
	}
	return t
}

// allTiers returns the counters of all tiers by name. The map is the caller's.
func (m *Metrics) allTiers() map[string]*Tier {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.tiers)
}

// sumStripes returns the sum of a count over all stripes.
func sumStripes(counter func(s Stripe) *atomic.Uint64) (sum uint64) {
	for s := range Stripe(stripes) {
		sum += counter(s).Load()
	}
	return sum
}
