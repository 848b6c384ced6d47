package server_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/rpc"
)

// While nodes join and leave, each key gets exactly its limit, whichever node is asked.
func TestCountsAreKeptAsNodesComeAndGo(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.partitions = manyPartitions
		const keys = 300
		used := 0
		hit := func(when string) {
			t.Helper()
			used++
			for i := range keys {
				d := c.any(i+used).check(t, key(i))
				if !d.Allowed || int(d.Remaining) != 10-used || d.Exactness != sluicev1.Exactness_EXACTNESS_EXACT {
					t.Fatalf("%s: %s: allowed %v, remaining %d, %v; want %d left", when, key(i), d.Allowed, d.Remaining, d.Exactness, 10-used)
				}
			}
		}
		c.start("a")
		if d := c.any(0).check(t, "other"); d.Exactness != sluicev1.Exactness_EXACTNESS_DEGRADED {
			t.Errorf("after the first start: %v", d)
		}
		c.pass(10 * time.Minute) // from then on its history covers the window
		hit("alone")
		c.start("b")
		hit("after a join")
		c.start("c")
		hit("after another join")
		c.stop("a")
		hit("after the first has left")
		c.start("a")
		hit("after it came back")
		c.start("d")
		hit("with four")
		c.stop("b")
		c.stop("c")
		hit("with two")
		c.stop("d")
		hit("alone again")
		for range 2 {
			hit("at the end")
		}
		for i := range keys {
			if d := c.any(0).check(t, key(i)); d.Allowed || d.Reason != sluicev1.Reason_REASON_RATE_LIMITED {
				t.Fatalf("%s: the eleventh passed", key(i))
			}
		}
	})
}

// The checks of a batch may have different holders. The results are in the order of the checks.
func TestBatchOverTheCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.start("a")
		c.start("b")
		req := new(sluicev1.CheckBatchRequest)
		for i := range 500 {
			req.Checks = append(req.Checks, &sluicev1.CheckRequest{Key: key(i), Tier: "ten", Cost: new(uint32(i%10 + 1)), Explain: i%2 == 0})
		}
		req.Checks[77].Tier = "none such"
		resp, err := c.any(0).rpc.CheckBatch(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		for i, r := range resp.Results {
			if i == 77 {
				if codes.Code(r.GetError().GetCode()) != codes.InvalidArgument {
					t.Errorf("an unknown tier: %v", r)
				}
				continue
			}
			if d := r.GetDecision(); !d.GetAllowed() || int(d.Remaining) != 10-(i%10+1) || (len(d.Windows) == 1) != (i%2 == 0) {
				t.Fatalf("result %d: %v", i, r)
			}
		}
		c.stopAll()
	})
}

// Leases move with their partition. Every node can renew and release them, and a released lease stays released.
func TestLeasesAreKeptAsNodesComeAndGo(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.start("a")
		c.start("b")
		const keys = 60
		ids := make(map[string]string)
		acquire := func(i int, run string) *sluicev1.AcquireResponse {
			t.Helper()
			resp, err := c.any(i).rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: key(i), Tier: "ten", RunId: run, TtlMs: 60_000})
			if err != nil {
				t.Fatal(err)
			}
			return resp
		}
		for i := range keys {
			for _, run := range []string{"one", "two"} {
				resp := acquire(i, run)
				if !resp.Granted {
					t.Fatalf("%s of %s: %v", run, key(i), resp)
				}
				ids[key(i)+run] = resp.LeaseId
			}
		}
		release := func(i int, run string) bool {
			t.Helper()
			resp, err := c.any(i+1).rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: ids[key(i)+run]})
			if err != nil {
				t.Fatal(err)
			}
			return resp.Released
		}
		for i := range keys {
			if !release(i, "two") {
				t.Fatalf("%s: two was not held", key(i))
			}
		}
		c.start("c")
		c.stop("a")
		for i := range keys {
			if release(i, "two") {
				t.Fatalf("%s: two was released twice", key(i))
			}
			again := acquire(i, "one")
			if again.LeaseId != ids[key(i)+"one"] || again.InUse != 1 {
				t.Fatalf("%s: the lease of one is another now, with %d in use", key(i), again.InUse)
			}
			renewed, err := c.any(i).rpc.Renew(t.Context(), &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{
				{LeaseId: ids[key(i)+"one"], TtlMs: 30_000}, {LeaseId: ids[key(i)+"two"], TtlMs: 30_000},
			}})
			if err != nil || renewed.Results[0].GetExpiresInMs() < 30_000 || codes.Code(renewed.Results[1].GetError().GetCode()) != codes.FailedPrecondition {
				t.Fatalf("%s: %v %v", key(i), renewed, err)
			}
			if !release(i, "one") {
				t.Fatalf("%s: one was not held", key(i))
			}
			if last := acquire(i, "three"); last.InUse != 1 {
				t.Fatalf("%s: %d in use, of one that is held", key(i), last.InUse)
			}
		}
	})
}

// A node with a wrong wall clock decides as the others do. Only the dates in its answers are wrong.
func TestWallClocksDoNotMatter(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		off := func(wrong func(time.Time) time.Time) func(*server.Config) {
			return func(config *server.Config) {
				right := rpc.NewClock()
				config.Clock = func() (limiter.Instant, time.Time) {
					now, wall := right()
					return now, wrong(wall)
				}
			}
		}
		calls := 0
		var mu sync.Mutex
		c.start("a")
		c.start("ahead", off(func(wall time.Time) time.Time { return wall.Add(time.Hour) }))
		c.start("back", off(func(wall time.Time) time.Time {
			mu.Lock()
			defer mu.Unlock()
			calls++
			return wall.Add(-time.Duration(calls) * time.Minute)
		}))
		began := time.Now()
		for n := 1; n <= 10; n++ {
			for i := range 50 {
				d := c.any(i+n).check(t, key(i))
				earliest := 600_000 - uint32(time.Since(began).Milliseconds()) - 1 // the first hit came after began
				if !d.Allowed || int(d.Remaining) != 10-n || d.ResetAfterMs < earliest || d.ResetAfterMs > 600_000 {
					t.Fatalf("%s: %v", key(i), d)
				}
			}
			if n == 5 {
				c.stop("ahead")
			}
		}
	})
}

// A node that sees fewer members than MinMembers refuses calls.
func TestTooFewMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.min = 2
		m := c.launch("a")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := m.rpc.Check(ctx, &sluicev1.CheckRequest{Key: "k", Tier: "ten"}); status.Code(err) != codes.Unavailable && status.Code(err) != codes.DeadlineExceeded {
			t.Fatalf("alone: %v", err)
		}
		c.start("b")
		if d := m.check(t, "k"); !d.Allowed || d.Remaining != 9 {
			t.Errorf("with two: %v", d)
		}
	})
}

// If MinMembers is set, a node answers that a request is allowed only when the copy has the request too. So neither a
// crash nor a split can lose it.
func TestAllowedIsCopiedBeforeItIsTold(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.min = 2
		c.launch("a")
		c.launch("b")
		c.start("c")
		secrets, err := limiter.NewSecrets(c.secret())
		if err != nil {
			t.Fatal(err)
		}
		hasher := limiter.NewHasher(secrets, partitions)
		for i := range 60 {
			asked := c.any(i)
			d := asked.check(t, key(i%20))
			if used := 10 - d.Remaining; !d.Allowed || used != uint32(i/20+1) {
				t.Fatalf("%s: %v", key(i%20), d)
			}
			k := hasher.Key(key(i % 20))
			s, err := asked.Cluster().Operator().Inspect(t.Context(), k, nil)
			if err != nil || len(s.Copies) != 1 {
				t.Fatalf("%v, %v", s, err)
			}
			units := 0
			state, _ := c.by[s.Copies[0]].Cluster().Table().Inspect(k, 0)
			for _, e := range state.History {
				units += int(e.Units)
			}
			if units != i/20+1 {
				t.Errorf("%s was allowed %d times, and its copy at %s has %d", key(i%20), i/20+1, s.Copies[0], units)
			}
		}
	})
}

// A node with another secret cannot join.
func TestAnotherSecretIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a")
		stranger := c.launch("stranger", func(n *server.Config) { n.Secret = []byte("quite another secret") })
		testwait.Until(t, "the stranger is refused", func() bool { return stranger.Cluster().Refusal() != nil })
		if s := a.Cluster().Reporter().Status(); s.Members != 1 {
			t.Errorf("the member sees %d members", s.Members)
		}
		if s := stranger.Cluster().Reporter().Status(); s.Members > 1 {
			t.Errorf("the stranger sees %d members", s.Members)
		}
	})
}
