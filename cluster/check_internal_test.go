package cluster

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

// other is a node that has handed partition 1 over. It answers calls for partition 2 only once released is closed.
type other struct {
	peer.Handler
	answered func() // is called after each answer for partition 1
	released chan struct{}
}

func (*other) HandleFrame(string, uint64, *ownership.Frame)                  {}
func (*other) HandleReplication(string, uint64, *ownership.ReplicationBatch) {}
func (*other) ReplicationRestarted(string)                                   {}
func (*other) ProcessEnded(string, uint64)                                   {}
func (*other) NewerProcess(uint64)                                           {}

// Decide answers all calls as undecided: by then another node may hold the partition.
func (o *other) Decide(_ context.Context, calls []*peer.Call, done func(int, peer.Answer)) {
	for i, c := range calls {
		if c.Key.Partition == 2 {
			go func() {
				<-o.released
				done(i, peer.Answer{Undecided: true})
			}()
			continue
		}
		done(i, peer.Answer{Undecided: true, Holder: "me"})
		o.answered()
	}
}

// A call that comes back undecided is tried again at once, and does not wait for others that were forwarded with it.
func TestASlowCallDelaysNoOther(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 10, Per: time.Minute}}})
		if err != nil {
			t.Fatal(err)
		}
		clock := newClock()
		n := &Node{Name: "me", Partitions: 3, Clock: clock, MinMembers: 1, routes: make([]atomic.Pointer[route], 3)}
		n.rules.Store(&Rules{Tier: func(string) *limiter.Tier { return tier }})
		n.announceRoutes()
		n.pauses.ticked.Store(int64(clock().Add(time.Hour)))
		for i := range n.routes {
			n.routes[i].Store(&route{Holder: "other"})
		}
		if n.table, err = limiter.NewTable(limiter.Config{Partitions: 3, MaxKeys: 10, Shared: true}); err != nil {
			t.Fatal(err)
		}
		theirs := &other{released: make(chan struct{}), answered: func() { // the handoff of partition 1 ends
			n.table.Permit(1, clock().Add(time.Hour))
			n.routes[1].Store(&route{Holder: "me", Held: true, permitted: true})
			n.announceRoutes()
		}}
		mine, me := transportOf(t, nw, "me", &other{}, clock)
		theirTransport, them := transportOf(t, nw, "other", theirs, clock)
		n.transport = mine
		mine.SetPeers([]peer.Address{me, them})
		theirTransport.SetPeers([]peer.Address{me, them})

		var calls []*peer.Call
		for p := range limiter.PartitionID(3) {
			if p > 0 {
				calls = append(calls, &peer.Call{
					Kind: peer.Check, Key: limiter.Key{Partition: p}, Of: tier, Cost: 1, HasCost: true, Deadline: clock().Add(20 * time.Second),
				})
			}
		}
		first, second := make(chan peer.Answer, 1), make(chan peer.Answer, 1)
		ctx, cancel := context.WithCancel(t.Context())
		r := &request{node: n, ctx: ctx, calls: calls, respond: func(i int, a peer.Answer) { [2]chan peer.Answer{first, second}[i] <- a }}
		r.decide()
		if a := <-first; a.Undecided || !a.Decision.Allowed {
			t.Errorf("it was answered only after the slow one: %+v", a)
		}
		cancel()
		close(theirs.released)
		<-second
	})
}

func TestWaitingCallsAreNotOvertakenIfAPermitArrivesBetweenThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 1, Per: time.Minute}}})
		if err != nil {
			t.Fatal(err)
		}
		clock := newClock()
		later := clock().Add(time.Hour)
		n := &Node{Name: "me", Partitions: 2, Clock: clock, MinMembers: 1, routes: make([]atomic.Pointer[route], 2)}
		n.rules.Store(&Rules{Tier: func(string) *limiter.Tier { return tier }})
		n.announceRoutes()
		n.pauses.ticked.Store(int64(later))
		if n.table, err = limiter.NewTable(limiter.Config{Partitions: 2, MaxKeys: 10, Shared: true}); err != nil {
			t.Fatal(err)
		}
		permit := func(p limiter.PartitionID) {
			n.table.Permit(p, later)
			n.routes[p].Store(&route{Holder: "me", Held: true, permitted: true})
		}
		n.routes[0].Store(&route{Holder: "me", Held: true})
		permit(1)

		var calls []*peer.Call
		for _, p := range []limiter.PartitionID{0, 1, 0} {
			calls = append(calls, &peer.Call{Kind: peer.Check, Key: limiter.Key{Partition: p}, Of: tier, Cost: 1, HasCost: true, Deadline: later})
		}
		allowed := [3]chan bool{make(chan bool, 1), make(chan bool, 1), make(chan bool, 1)}
		r := &request{node: n, ctx: t.Context(), calls: calls, respond: func(i int, a peer.Answer) {
			permit(0) // the second call is answered first
			allowed[i] <- a.Decision.Allowed
		}}
		r.decide()
		if first, last := <-allowed[0], <-allowed[2]; !first || last {
			t.Errorf("with a limit of 1, the key's first check is allowed: %t, and its second: %t", first, last)
		}
	})
}

// A route that changes after a call was tried, and before it waits, wakes it at once.
func TestWaitingCallsMissNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{Clock: func() limiter.Instant { return 1000 }}
		n.announceRoutes()
		r := &request{node: n, ctx: t.Context()}
		seen := n.routesChanged.Load()
		n.announceRoutes()
		began := time.Now()
		if r.pause(seen, time.Hour); time.Since(began) > 0 {
			t.Error("it waited")
		}
	})
}

// The more requests wait, the longer is the delay of each, but none waits beyond its first deadline.
func TestManyWaitingRequestsTryLessOften(t *testing.T) {
	n := &Node{Clock: func() limiter.Instant { return 1000 }}
	calls := []*peer.Call{{Deadline: limiter.Instant(1000).Add(time.Minute)}, {Deadline: limiter.Instant(1000).Add(50 * time.Millisecond)}}
	for _, c := range []struct {
		requests int64
		calls    int
		want     time.Duration
	}{
		{1, 2, firstRetry},
		{4000, 1, 4000 * retryShare},
		{4000, 2, 50 * time.Millisecond},
		{1_000_000, 1, maxShared},
	} {
		n.retrying.Store(c.requests)
		r := &request{node: n, calls: calls[:c.calls]}
		if got := r.sharedDelay(firstRetry); got != c.want {
			t.Errorf("of %d requests, one with %d calls waits %v, want %v", c.requests, c.calls, got, c.want)
		}
	}
}

// transportOf starts a transport on a free port, and returns its address with it.
func transportOf(t *testing.T, nw gossip.Network, name string, h peer.Handler, clock func() limiter.Instant) (*peer.Transport, peer.Address) {
	t.Helper()
	lis, err := nw.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	tr := peer.New(peer.Config{Name: name, Listener: lis, Cluster: 7, Handler: h, Log: slog.New(slog.DiscardHandler), Clock: clock, Dial: nw.Dial})
	tr.SetBoot(1)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := tr.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return tr, peer.Address{Name: name, Addr: lis.Addr().String()}
}
