package decide

import (
	"cmp"
	"context"
	"hash/maphash"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/nameindex"
	"github.com/overten/sluice/server/internal/topkeys"
	"github.com/overten/sluice/server/metrics"
)

// A Cluster decides calls, each on the node that holds its key: this node or another. cluster.Node is one, and
// cluster.Alone for a node without others.
type Cluster interface {
	// Check decides a check at once, and counts it if it is allowed. The Exactness is Undecided, and nothing has changed, if
	// this node cannot decide now: pass the check to Ask then.
	Check(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) limiter.Decision
	// Explain is Check, and also returns the state of each window of the tier.
	Explain(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) (limiter.Decision, []limiter.WindowState)
	// CheckIdempotent is Check for a check with an ID. It is faster than CheckMeters.
	CheckIdempotent(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, id limiter.CheckID, now limiter.Instant) limiter.Decision
	// CheckMeters is Check for a check with meters, which get their answers. It may have an ID too.
	CheckMeters(check limiter.KeyCheck, meters limiter.Meters, now limiter.Instant) limiter.KeyDecision
	// CheckAll decides checks of several keys at once, and counts all of them or none. If the Exactness of the decisions is
	// Undecided, nothing has changed: pass the checks to AskAll then.
	CheckAll(checks []limiter.KeyCheck, now limiter.Instant) ([]limiter.KeyDecision, bool)
	// Ask returns the answers to calls, in their order. It blocks until all are answered: at the latest some 50 ms after
	// the last deadline, or after ctx has ended.
	Ask(ctx context.Context, calls []*peer.Call) []peer.Answer
	// AskAll is Ask for calls that are allowed together or not at all: checks or acquisitions, each for another key.
	AskAll(ctx context.Context, calls []*peer.Call) []peer.Answer
}

// Config is the configuration of a Service. All fields up to Log are required.
type Config struct {
	Table  *limiter.Table // the caller sets its wall clock
	Hasher limiter.Hasher
	Sealer *limiter.Sealer
	Policy *policy.Policy                               // at first: see SetPolicy
	Clock  func() (now limiter.Instant, wall time.Time) // now is monotonic and for decisions, wall is for what people read
	Log    *slog.Logger

	Metrics   *metrics.Metrics // gets the counts; nil: nobody reads them
	TopKeys   *topkeys.Sketch  // finds the keys that are denied most; nil: nobody reads them
	Requests  *topkeys.Sketch  // finds the keys with the most requests; nil: nobody reads them
	WouldDeny *topkeys.Sketch  // finds the keys that shadow tiers would deny most; nil: nobody reads them
	Seen      *nameindex.Seen  // notes the listed keys that had calls; nil: nobody reads them
	Tracer    Tracer           // makes spans of calls that their callers trace; nil: nothing is traced
	Cluster   Cluster          // decides all calls; nil: this node does, as Table is its own
	// Lookups knows the keys of the policy's key_lookup. The Service sets its policy, and the caller closes it. nil: the
	// Service makes one, which the caller must close if a policy has had a key_lookup.
	Lookups *lookup.Cache
	// WhyUndecided returns what may have kept a call from being decided, "" if nothing is known. Its caller gets that. nil: nothing ever is.
	WhyUndecided func() string
	// Admission decides when calls start, and rejects them under overload. nil: the Service makes one.
	Admission *admission.Controller
	// UsageReader serves Call.Usage. nil: Table does.
	UsageReader UsageReader
	// Recent gets the callers' mistakes and the internal errors, for the node's status. nil: nobody reads them.
	Recent *diagnosis.Recent
}

// A Service decides for all ports of a node. Its methods are safe for concurrent use.
type Service struct {
	Config
	rules atomic.Pointer[rules]
	ended context.Context // ends with CutOff
	end   context.CancelFunc

	denied       deniedKeys
	fallbackRuns fallbackRuns

	shadowLines, refusalLines, otherTierLines, meterLines throttle.Throttle
	tierLines                                             throttle.Set
}

// New returns a Service that is ready for calls. The fields of c up to Log must be set, which it does not check. It starts no
// goroutine, though c.Lookups may.
func New(c Config) *Service {
	alone := cluster.Alone{Table: c.Table, Clock: func() limiter.Instant {
		now, _ := c.Clock()
		return now
	}}
	if c.Cluster == nil {
		c.Cluster = alone
	}
	if c.UsageReader == nil {
		c.UsageReader = alone
	}
	if c.WhyUndecided == nil {
		c.WhyUndecided = func() string { return "" }
	}
	if c.Lookups == nil {
		c.Lookups = lookup.New(lookup.Config{Log: c.Log})
	}
	_, wall := c.Clock()
	c.Metrics, c.Seen = cmp.Or(c.Metrics, metrics.New()), cmp.Or(c.Seen, new(nameindex.Seen))
	c.TopKeys, c.Requests = cmp.Or(c.TopKeys, topkeys.New(wall)), cmp.Or(c.Requests, topkeys.NewSparse(wall))
	c.WouldDeny = cmp.Or(c.WouldDeny, topkeys.NewExact(wall))
	if c.Admission == nil {
		c.Admission = admission.New(admission.NewPoller())
	}
	s := &Service{Config: c, denied: deniedKeys{seed: maphash.MakeSeed()}, fallbackRuns: fallbackRuns{seed: maphash.MakeSeed()}}
	s.ended, s.end = context.WithCancel(context.Background())
	s.SetPolicy(c.Policy)
	return s
}

// SetPolicy has calls go by p if they begin from now on. One goroutine at a time may call it.
func (s *Service) SetPolicy(p *policy.Policy) {
	s.Lookups.SetPolicy(p)
	next := newRules(p, nameindex.New(p, s.Hasher, s.Seen), s.Sealer, s.Metrics, s.rules.Load())
	s.Table.SetCoverage(next.coverage)
	s.rules.Store(next)
}

// CutOff ends the releases that outlive their callers. A node calls it when its shutdown waits for calls no longer.
func (s *Service) CutOff() { s.end() }

// Tier returns the policy's tier with this Ref, nil if there is none: see limiter.Config.Tier.
func (s *Service) Tier(ref string) *limiter.Tier {
	tier, _ := s.rules.Load().policy.ByRef(ref)
	return tier
}

// Now returns the wall clock.
func (s *Service) Now() time.Time {
	_, wall := s.Clock()
	return wall
}
