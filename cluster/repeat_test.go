package cluster

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testrand"
	"github.com/overten/sluice/limiter"
)

// The retry comes through a node that has just seen the key denied.
func TestARepeatOfTheLastUnitPassesThroughEveryNode(t *testing.T) {
	for _, minMembers := range []int{1, 2} {
		inBubble(t, func(t *testing.T, nw gossip.Network) {
			l := startLinked(t, nw, minMembers)
			last := peer.Call{Kind: peer.Check, Cost: 1, CheckID: limiter.CheckIDOf(1, 2)}
			l.ask(l.nodes[0], 0, peer.Call{Kind: peer.Check, Cost: 9})
			l.ask(l.nodes[0], 0, last)
			for _, n := range l.nodes {
				if d := l.ask(n, 0, peer.Call{Kind: peer.Check, Cost: 1}).Decision; d.Reason != limiter.ReasonRateLimited {
					t.Errorf("%s: another request got %+v", n.Name, d)
				}
				if d := l.ask(n, 0, last).Decision; !d.Allowed || !d.Repeat || d.Remaining != 0 {
					t.Errorf("%s: the repeat got %+v", n.Name, d)
				}
			}
		})
	}
}

// A slowNetwork delays what nodes send, so that calls overlap in virtual time.
type slowNetwork struct{ gossip.Network }

func (n slowNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return slowConn{conn}, nil
}

type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(time.Millisecond)
	return c.Conn.Write(b)
}

// hedge sends overlapping tries of a check for several keys through random nodes, and reports whether
// one was allowed. Some tries run out of time halfway, and undo their counts.
func (l *linked) hedge(r *rand.Rand, keys []limiter.Key) bool {
	var tries sync.WaitGroup
	var allowed atomic.Bool
	id := r.Uint64()
	for range 3 {
		time.Sleep(time.Duration(r.IntN(1500)) * time.Microsecond)
		n, timeout := l.nodes[r.IntN(3)], []time.Duration{time.Millisecond / 2, 2 * time.Millisecond, time.Second}[r.IntN(3)]
		calls := make([]*peer.Call, len(keys))
		for i, k := range keys {
			calls[i] = &peer.Call{
				Kind: peer.Check, Key: k, Tier: "t", Of: l.tier, Cost: 1, IsOrganization: i == 1,
				CheckID: limiter.CheckIDOf(id, id<<i), Deadline: n.Clock().Add(timeout),
			}
		}
		tries.Go(func() {
			if !slices.ContainsFunc(n.AskAll(l.t.Context(), calls), func(a peer.Answer) bool { return !a.Decision.Allowed }) {
				allowed.Store(true)
			}
		})
	}
	tries.Wait()
	return allowed.Load()
}

// Each request has keys of its own, so that one that counts twice can't hide one that isn't counted.
func TestOverlappingTriesOfSeveralKeysCountOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		r, l := testrand.New(t), startLinked(t, slowNetwork{nw}, 1)
		allowed := map[limiter.Key]bool{}
		for range 300 {
			keys := make([]limiter.Key, 2+r.IntN(2))
			for i := range keys {
				keys[i] = limiter.Key{Partition: limiter.PartitionID(r.IntN(l.nodes[0].Partitions)), ID: limiter.IdentityOf(r.Uint64(), r.Uint64())}
			}
			passed := l.hedge(r, keys)
			for _, k := range keys {
				allowed[k] = passed
			}
		}
		time.Sleep(maxReturn)
		n, keysByCount := l.nodes[0], map[uint32]int{}
		for k, passed := range allowed {
			peek := &peer.Call{Kind: peer.Check, Key: k, Tier: "t", Of: l.tier, Deadline: n.Clock().Add(time.Second)}
			counted := 10 - n.Ask(t.Context(), []*peer.Call{peek})[0].Decision.Remaining
			if keysByCount[counted]++; counted > 1 || passed && counted == 0 {
				t.Errorf("a request is counted %d times, and allowed is %t", counted, passed)
			}
		}
		if keysByCount[0] == 0 || n.table.RepeatStats().Repeats == 0 {
			t.Errorf("the test has missed a case: %v, %+v", keysByCount, n.table.RepeatStats())
		}
	})
}
