package limiter

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testrand"
)

// A retriedRequest is what the oracle knows about all tries of one request.
type retriedRequest struct {
	id           CheckID
	cost, tokens Cost
	counts       int         // how often it is counted
	served       bool        // a try has passed for good
	remembered   Instant     // until then
	undoable     *pendingTry // the try whose count can be undone, until undoableEnd
	undoableEnd  Instant
}

// A pendingTry waits for another node's verdict.
type pendingTry struct {
	request *retriedRequest
	PendingCheck
}

const retryLimit, retryTokens = 25, 300

// checkEitherWay uses CheckIdempotent if fast is set and the check allows it, and otherwise CheckMeters.
func checkEitherWay(t *Table, c KeyCheck, meters Meters, now Instant, fast bool) Decision {
	if fast && meters == nil && !c.Explain && !c.Peek && c.Pending == nil {
		return t.CheckIdempotent(c.Key, c.Tier, c.Cost, c.ID, now)
	}
	return t.CheckMeters(c, meters, now).Decision
}

// retryModel sends tries to a leader that has a replica, and compares with the oracle.
type retryModel struct {
	t               *testing.T
	r               *rand.Rand
	leader, replica *Table
	tier            *Tier
	now             Instant
	requests        []*retriedRequest
	pending         []*pendingTry
	seen            map[string]int
}

func (m *retryModel) used() (cost, tokens Cost) {
	for _, q := range m.requests {
		cost, tokens = cost+q.cost*Cost(q.counts), tokens+q.tokens*Cost(q.counts)
	}
	return cost, tokens
}

func (q *retriedRequest) meters(cost Cost) Meters {
	if q.tokens == 0 {
		return nil
	}
	return Meters{{Name: "tokens", Cost: cost}}
}

func (m *retryModel) newRequest() {
	costs := [][2]Cost{{1, 0}, {2, 0}, {1, 20}, {0, 30}}[m.r.IntN(4)]
	m.requests = append(m.requests, &retriedRequest{id: CheckID{m.r.Uint64(), m.r.Uint64()}, cost: costs[0], tokens: costs[1]})
}

func (m *retryModel) try(q *retriedRequest) {
	check := KeyCheck{Key: meteredKey, Tier: m.tier, Cost: q.cost, ID: q.id, Explain: m.r.IntN(4) == 0, Peek: m.r.IntN(10) == 0}
	try := &pendingTry{q, PendingCheck{Run: q.id.Run(), Nonce: m.r.Uint64()}}
	if m.r.IntN(4) > 0 {
		check.Pending = &try.PendingCheck
	}
	cost, tokens := m.used()
	repeat, fits := m.now < q.remembered, cost+q.cost <= retryLimit && tokens+q.tokens <= retryTokens
	d := checkEitherWay(m.leader, check, q.meters(q.tokens), m.now, m.r.IntN(2) == 0)
	if d.Allowed != (repeat || fits) || d.Repeat != repeat {
		m.t.Fatalf("got %+v, but repeat is %t and fits is %t", d, repeat, fits)
	}
	switch {
	case !d.Allowed || check.Peek:
		return
	case repeat:
		if q.undoable = nil; !fits {
			m.seen["repeat at the limit"]++
		}
	default:
		q.counts, q.remembered = q.counts+1, m.now.Add(RepeatWindow)
		if check.Pending != nil && (q.undoable == nil || m.now >= q.undoableEnd) {
			q.undoable, q.undoableEnd = try, m.now.Add(MinTTL)
		}
	}
	if check.Pending == nil {
		q.served = true
	} else {
		m.pending = append(m.pending, try)
	}
}

// undo undoes a try as package cluster does.
func (m *retryModel) undo(try *pendingTry) {
	q, ref := try.request, LeaseRef{Key: meteredKey, Run: try.Run, Nonce: try.Nonce, NoSlot: true}
	if !m.leader.CancelMeters(ref, q.meters(0), m.now) {
		if _, _, err := m.leader.SettleMeters(ref, new(Cost), q.meters(0), m.now); err != nil {
			m.t.Fatal(err)
		}
	}
	if q.undoable == try && m.now < q.undoableEnd {
		q.counts, q.remembered, q.undoable = q.counts-1, 0, nil
		m.seen["undone"]++
	} else if try.Counted && m.now < q.undoableEnd {
		m.seen["kept for a repeat"]++
	}
}

// changeLeader promotes the replica, which has followed the changes. The old leader gets a snapshot.
func (m *retryModel) changeLeader(handoff bool) {
	if changes := m.leader.Take(0).Bytes; len(changes) > 0 {
		if err := m.replica.Apply(0, changes, 0, m.now); err != nil {
			m.t.Fatal(err)
		}
	}
	if handoff {
		m.replica.AdoptChecks(0, m.leader.RecentChecks(0, m.now), m.now)
	}
	m.leader, m.replica = m.replica, m.leader
	m.leader.Record(0, true)
	m.replica.Record(0, false)
	snapshot, _ := m.leader.Snapshot(nil, 0, 0)
	if err := m.replica.Install(0, snapshot, 0, m.now); err != nil {
		m.t.Fatal(err)
	}
	for _, q := range m.requests {
		if !handoff {
			q.remembered = 0
		}
	}
}

func (m *retryModel) step() {
	switch n := m.r.IntN(100); {
	case n < 15 || m.requests == nil:
		m.newRequest()
	case n < 55:
		m.try(m.requests[len(m.requests)-1-m.r.IntN(min(3, len(m.requests)))])
	case n < 90 && len(m.pending) > 0:
		i := m.r.IntN(len(m.pending))
		if m.r.IntN(3) == 0 {
			m.pending[i].request.served = true
		} else {
			m.undo(m.pending[i])
		}
		m.pending = slices.Delete(m.pending, i, i+1)
	case n >= 97:
		m.changeLeader(n == 97)
	default:
		m.now += millis([]int64{1, 10, 100, 1000, 2500}[m.r.IntN(5)])
	}
}

func (m *retryModel) verify() {
	meters := Meters{{Name: "tokens"}}
	d := m.leader.CheckMeters(KeyCheck{Key: meteredKey, Tier: m.tier}, meters, m.now)
	if cost, tokens := m.used(); d.Remaining != uint32(retryLimit-cost) || meters[0].Remaining != uint32(retryTokens-tokens) {
		m.t.Fatalf("%d units and %d tokens are left, want %d and %d", d.Remaining, meters[0].Remaining, retryLimit-cost, retryTokens-tokens)
	}
	for _, q := range m.requests {
		if q.served && q.counts == 0 {
			m.t.Fatalf("a request was allowed, but isn't counted: %+v", q)
		}
	}
}

// Tries of the same requests overlap with each other, with undone counts and with changes of the leader.
func TestRepeatsAndUndoneCountsEqualTheOracle(t *testing.T) {
	shorttest.Skip(t)
	r, seen := testrand.New(t), map[string]int{}
	for _, per := range []time.Duration{time.Hour, CalendarMonth} {
		tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{retryLimit, per}}, Meters: []MeterSpec{{"tokens", []Window{{retryTokens, per}}}}})
		if err != nil {
			t.Fatal(err)
		}
		for range 150 {
			m := retryModel{t: t, r: r, tier: tier, now: Instant(3 * MaxPer), seen: seen}
			m.leader, m.replica = meteredTable(t, Config{MaxKeys: 10}), meteredTable(t, Config{MaxKeys: 10})
			m.leader.Record(0, true)
			m.leader.ListChecks(true)
			m.replica.ListChecks(true)
			for range 300 {
				m.step()
				m.verify()
			}
		}
	}
	if len(seen) != 3 {
		t.Errorf("the test has covered only %v", seen)
	}
}

func TestConcurrentTriesCountOnce(t *testing.T) {
	r, table, tier := testrand.New(t), meteredTable(t, Config{MaxKeys: 10}), meteredTier(t, false)
	var tries sync.WaitGroup
	for range 60 {
		check := KeyCheck{Key: meteredKey, Tier: tier, Cost: 1, ID: CheckID{r.Uint64(), r.Uint64()}}
		for try := range 4 {
			tries.Go(func() {
				if table.ExpectRepeats([]CheckID{check.ID}); !checkEitherWay(table, check, nil, 1, try%2 == 0).Allowed {
					t.Error("a try was denied")
				}
			})
		}
	}
	tries.Wait()
	if got, stats := left(table, meteredKey, tier)[0], table.RepeatStats(); got != 0 || stats.Repeats != 180 {
		t.Errorf("%d units are left, and the stats are %+v", got, stats)
	}
}

func TestARepeatCountsAgainIfTheMemoryIsFull(t *testing.T) {
	table, tier := meteredTable(t, Config{MaxKeys: 10}), meteredTier(t, false)
	table.repeats.set.maxPages = 0
	for try, want := range []uint32{59, 58} {
		if d := checkEitherWay(table, KeyCheck{Key: meteredKey, Tier: tier, Cost: 1, ID: CheckID{1, 2}}, nil, 1, try == 0); !d.Allowed || d.Remaining != want {
			t.Errorf("got %+v, want %d left", d, want)
		}
	}
	if stats := table.RepeatStats(); stats != (RepeatStats{Unremembered: 2}) {
		t.Errorf("the stats are %+v", stats)
	}
}

func TestACheckThatPassesUncountedIsNotRemembered(t *testing.T) {
	table, tier := meteredTable(t, Config{MaxKeys: 1, WhenFull: Open}), meteredTier(t, false)
	table.Check(Key{ID: Identity{7, 7}}, tier, 1, 1)
	for _, fast := range []bool{false, true, false} {
		d := checkEitherWay(table, KeyCheck{Key: meteredKey, Tier: tier, Cost: 1, ID: CheckID{1, 2}}, nil, 1, fast)
		if !d.Allowed || d.Repeat || d.Exactness != Degraded {
			t.Errorf("got %+v", d)
		}
	}
}
