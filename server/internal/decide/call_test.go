package decide

import (
	"context"
	"log/slog"
	"math"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	grpcpeer "google.golang.org/grpc/peer"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

// newService returns a Service whose clock says *now. change may be nil.
func newService(t testing.TB, now *limiter.Instant, change func(*Config)) *Service {
	t.Helper()
	const partitions = 7
	table, err := limiter.NewTable(limiter.Config{Partitions: partitions, MaxKeys: 100})
	if err != nil {
		t.Fatal(err)
	}
	secrets, err := limiter.NewSecrets([]byte("the secret of the cluster"))
	if err != nil {
		t.Fatal(err)
	}
	p, err := policy.Parse([]byte(`
tiers:
  small: {windows: [{limit: 1, per: 1m}], concurrent: 1}
  trial: {windows: [{limit: 1, per: 1m}], concurrent: 1, shadow: true}
default_tier: small
`))
	if err != nil {
		t.Fatal(err)
	}
	c := Config{
		Table: table, Hasher: limiter.NewHasher(secrets, partitions), Sealer: limiter.NewSealer(secrets, partitions), Policy: p,
		Clock: func() (limiter.Instant, time.Time) { return *now, time.Unix(1_700_000_000, int64(*now)) }, Log: slog.New(slog.DiscardHandler),
	}
	if change != nil {
		change(&c)
	}
	return New(c)
}

// A call gives up early enough for its error, which says why, to reach the caller.
func TestCallEndsBeforeItsCallersDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var now limiter.Instant
		s := newService(t, &now, nil)
		for timeout, want := range map[time.Duration]time.Duration{2 * time.Second: 1950 * time.Millisecond, 100 * time.Millisecond: 95 * time.Millisecond} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			c := s.Begin(ctx, metrics.Check, "")
			if got := c.Deadline().Sub(now); got != want {
				t.Errorf("with a timeout of %v it waits for %v, want %v", timeout, got, want)
			}
		}
	})
}

// A deadline beyond what an Instant holds was once in the past.
func TestFarDeadline(t *testing.T) {
	now := limiter.Instant(3 * limiter.MaxPer)
	s := newService(t, &now, nil)
	for _, far := range []time.Duration{2 * time.Hour, 2562047 * time.Hour, math.MaxInt64} {
		ctx, cancel := context.WithTimeout(t.Context(), far)
		defer cancel()
		c := s.Begin(ctx, metrics.Check, "")
		if got := c.Deadline(); got <= now || got > now.Add(longestWait) {
			t.Errorf("%v: it waits for %v, want nearly an hour", far, got.Sub(now))
		}
	}
}

// After a gap between two permits another node may have decided, even if this one has a permit again.
func TestPermitsWithAGap(t *testing.T) {
	const ms = limiter.Instant(time.Millisecond)
	var now limiter.Instant
	s := newService(t, &now, func(c *Config) {
		var err error
		if c.Table, err = limiter.NewTable(limiter.Config{Partitions: 7, MaxKeys: 10, Shared: true}); err != nil {
			t.Fatal(err)
		}
	})
	for _, test := range []struct{ at, want limiter.Instant }{{100*ms - 1, 300 * ms}, {100 * ms, 100 * ms}} {
		now = 0
		c := s.Begin(t.Context(), metrics.CheckBatch, "")
		c.items = cluster.TurnCalls + 1
		c.renewPermits(now)
		c.permits.add(1, 100*ms)
		c.permits.add(6, 200*ms)
		c.permits.add(0, math.MaxInt64) // a decision that needs no permit
		s.Table.Permit(1, 400*ms)
		s.Table.Permit(6, 300*ms)
		now = test.at
		if c.renewPermits(now); c.permits.until != test.want {
			t.Errorf("at %d: until %d, want %d", test.at, c.permits.until, test.want)
		}
	}
}

// A log may write its lines later, when the memory of a request has the keys of others.
func TestLoggedRequestIDOutlivesItsRequest(t *testing.T) {
	received := []byte("req-1")
	c := newService(t, new(limiter.Instant), nil).Begin(t.Context(), metrics.CheckBatch, "")
	id := c.requestIDOf(&Item{RequestID: unsafe.String(&received[0], len(received))})
	copy(received, "a key")
	if id != "req-1" {
		t.Errorf("the request id has become %q", id)
	}
}

func TestDenialsOfUnknownReasonsAreNoPanic(t *testing.T) {
	d, now := new(denialLines), time.Unix(1_700_000_000, 0)
	if !d.due(limiter.Reason(255), now) || d.due(limiter.Reason(255), now.Add(1)) || !d.due(limiter.Reason(255), now.Add(denialEvery)) {
		t.Error("due is wrong")
	}
}

// Nothing is decided for a run that another key keeps from starting, so its shadow tier would not have denied it either.
func TestAnOverruledRunIsNotShadowed(t *testing.T) {
	log, now := new(testlog.Log), limiter.Instant(3*limiter.MaxPer)
	s := newService(t, &now, func(c *Config) { c.Log = log.Logger(slog.LevelInfo) })
	for _, id := range []string{"first", "second"} {
		run, results := &Run{ID: id, TTL: time.Minute}, make([]Result, 2)
		c := s.Begin(t.Context(), metrics.AcquireAll, "")
		err := c.Together([]Item{{Key: "a", Tier: "trial", Run: run}, {Key: "b", Run: run}}, results)
		c.End(&err)
		if granted, _ := VerdictOfAll(results); err != nil || granted != (id == "first") {
			t.Fatalf("the %s run: granted %t, %v", id, granted, err)
		}
	}
	if lines := log.Lines("a shadow tier would have denied"); len(lines) > 0 {
		t.Errorf("the log has %q", lines)
	}
}

// overloaded is a cluster whose other nodes have no time for calls.
type overloaded struct{ Cluster }

func (overloaded) Ask(_ context.Context, calls []*peer.Call) []peer.Answer {
	return slices.Repeat([]peer.Answer{{Err: cluster.ErrOverloaded}}, len(calls))
}

func TestRenewalsAreNoRefusedBatch(t *testing.T) {
	log := new(testlog.Log)
	s := newService(t, new(limiter.Instant), func(c *Config) { c.Cluster, c.Log = overloaded{}, log.Logger(slog.LevelInfo) })
	c, results := s.Begin(t.Context(), metrics.Renew, ""), make([]Result, 1)
	err := c.Renew([]Renewal{{LeaseID: s.Sealer.Seal(limiter.LeaseRef{Key: s.Hasher.Key("k")}), TTL: time.Minute}}, results)
	if c.End(&err); err != nil || status.Code(results[0].Err) != codes.Unavailable || log.String() != "" {
		t.Errorf("%v, the lease has %v, and the log %q", err, results[0].Err, log)
	}
}

// flowRecorder is a Cluster that defers all checks, and records the flow of the last call.
type flowRecorder struct {
	Cluster
	flow any
}

func (*flowRecorder) Check(limiter.Key, *limiter.Tier, limiter.Cost, limiter.Instant) limiter.Decision {
	return limiter.Decision{}
}

func (r *flowRecorder) Ask(_ context.Context, calls []*peer.Call) []peer.Answer {
	r.flow = calls[0].Flow
	return slices.Repeat([]peer.Answer{{Undecided: true}}, len(calls))
}

func TestBatchesOfAConnectionShareAFlow(t *testing.T) {
	now, recorder := limiter.Instant(time.Hour), new(flowRecorder)
	s := newService(t, &now, func(c *Config) { c.Cluster = recorder })
	flowOf := func(ctx context.Context, method metrics.Method) any {
		recorder.flow = nil
		c := s.Begin(ctx, method, "")
		if err := c.Each([]Item{{Key: "key"}}, make([]Result, 1)); err != nil {
			t.Fatal(err)
		}
		return recorder.flow
	}
	one := grpcpeer.NewContext(t.Context(), &grpcpeer.Peer{Addr: &net.TCPAddr{Port: 1}})
	other := grpcpeer.NewContext(t.Context(), &grpcpeer.Peer{Addr: &net.TCPAddr{Port: 2}})
	if flow := flowOf(one, metrics.Check); flow != nil {
		t.Errorf("a single check has the flow %v", flow)
	}
	flow := flowOf(one, metrics.CheckBatch)
	if flow == nil || flow != flowOf(one, metrics.CheckStream) || flow == flowOf(other, metrics.CheckBatch) {
		t.Error("flows are not those of connections")
	}
	if flow := flowOf(t.Context(), metrics.CheckBatch); flow == nil || flow == flowOf(t.Context(), metrics.CheckBatch) {
		t.Error("a batch over HTTP has no flow of its own")
	}
}

func TestReadingUsageIsNoDenialOfTheKey(t *testing.T) {
	var now limiter.Instant
	s := newService(t, &now, nil)
	for i, step := range []struct {
		item   Item
		denied int // keys
	}{{Item{Key: "k"}, 0}, {Item{Key: "k", HasCost: true, Explain: true}, 0}, {Item{Key: "k", Explain: true}, 1}} {
		c := s.Begin(t.Context(), metrics.Check, "")
		r, err := c.One(step.item)
		c.End(&err)
		if got := s.TopKeys.Top(9, s.Now()); err != nil || r.Allowed != (i == 0) || len(got.Keys) != step.denied {
			t.Errorf("step %d: allowed %v, %v, %+v", i, r.Allowed, err, got)
		}
	}
}
