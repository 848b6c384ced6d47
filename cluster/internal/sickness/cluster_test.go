package sickness

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/limiter"
)

const ms = time.Millisecond

func TestMain(m *testing.M) {
	debug.SetGCPercent(1600) // the heap is tiny, and every event allocates
	m.Run()
}

// A cluster runs detectors in virtual time. Messages arrive in order, as over TCP.
type cluster struct {
	*testing.T
	rand   *rand.Rand
	now    limiter.Instant
	events []event // sorted by time, the next one last
	nodes  []*node
	delay  func(from, to *node) time.Duration // of a message, beyond the usual; may be nil
}

type event struct {
	at   limiter.Instant
	node *node
	run  func()
}

type node struct {
	Member   // as gossip has spread it
	detector *Detector
	boot     uint64
	load     Load
	dropped  bool                                      // by gossip
	alone    bool                                      // its own gossip has dropped all others
	resumes  func(now limiter.Instant) limiter.Instant // returns when the process next runs; may be nil
	arrival  map[*node]limiter.Instant                 // of the last message to each peer
}

// forSeeds runs a test on several clusters of a size, each of which has been well for a few seconds.
// The clusters run in parallel.
func forSeeds(t *testing.T, size int, test func(c *cluster)) {
	t.Helper()
	for seed := range shorttest.Seeds(10) {
		t.Run(fmt.Sprintf("%d nodes, seed %d", size, seed), func(t *testing.T) {
			t.Parallel()
			test(newCluster(t, size, seed))
		})
	}
}

func newCluster(t *testing.T, size int, seed uint64) *cluster {
	racetest.InOneGoroutine(t)
	c := &cluster{T: t, rand: rand.New(rand.NewPCG(seed, 1)), now: limiter.Instant(time.Hour)}
	for i := range size {
		name := fmt.Sprint("n", i)
		c.nodes = append(c.nodes, &node{
			Name: name, Allows: true, detector: New(name, c.rand), boot: 1,
			load: Load{CPU: 0.05, Capacity: 2, Memory: 0.4}, arrival: map[*node]limiter.Instant{},
		})
	}
	for _, n := range c.nodes {
		c.tick(n)
	}
	c.run(3 * time.Second)
	return c
}

func (c *cluster) at(at limiter.Instant, n *node, run func()) {
	i := sort.Search(len(c.events), func(i int) bool { return c.events[i].at <= at })
	c.events = slices.Insert(c.events, i, event{at, n, run})
}

func (c *cluster) run(d time.Duration) {
	end := c.now.Add(d)
	for c.events[len(c.events)-1].at <= end {
		e := c.events[len(c.events)-1]
		c.now, c.events = e.at, c.events[:len(c.events)-1]
		if e.node != nil && e.node.resumes != nil && e.node.resumes(c.now) > c.now {
			c.at(e.node.resumes(c.now), e.node, e.run)
		} else {
			e.run()
		}
	}
	c.now = end
}

func (c *cluster) members(viewer *node) []Member {
	members := make([]Member, 0, len(c.nodes))
	for _, n := range c.nodes {
		if !n.dropped && !viewer.alone || n == viewer {
			members = append(members, n.Member)
		}
	}
	return members
}

func (c *cluster) tick(n *node) {
	next := n.detector.Tick(c.now, c.members(n), n.load, func(name string, p Probe) {
		to, boot := c.nodes[name[1]-'0'], n.boot
		c.send(n, to, func() {
			to.detector.ReceiveProbe(c.now, n.Name, boot, p)
			c.send(to, n, func() { n.detector.ReceiveEcho(c.now, to.Name, to.boot, p.Sent) })
		})
	})
	aside := n.status().Aside
	c.at(c.now.Add(100*ms), nil, func() { n.WantsAside = aside })
	c.at(c.now.Add(next), n, func() { c.tick(n) })
}

func (c *cluster) send(from, to *node, deliver func()) {
	delay := 200 * time.Microsecond
	if c.delay != nil {
		delay += c.delay(from, to)
	}
	if delay < time.Hour { // otherwise the link is cut
		from.arrival[to] = max(from.arrival[to], c.now.Add(delay))
		c.at(from.arrival[to], to, deliver)
	}
}

func (n *node) status() Status { return n.detector.Status() }

// pause stops n again and again from now on.
func (c *cluster) pause(n *node, stopped, running time.Duration) {
	start := c.now
	n.resumes = func(now limiter.Instant) limiter.Instant {
		return now.Add(max(0, stopped-now.Sub(start)%(stopped+running)))
	}
}

func (c *cluster) stutter(n *node) { c.pause(n, 80*ms, 20*ms) }

// delayLinks delays the messages from and to n.
func (c *cluster) delayLinks(n *node, delay func() time.Duration) {
	c.delay = func(from, to *node) time.Duration {
		if from == n || to == n {
			return delay()
		}
		return 0
	}
}

// loss returns the delays of a link that has to retransmit a share of its packets.
func (c *cluster) loss(share float64) func() time.Duration {
	return func() time.Duration {
		if c.rand.Float64() < share {
			return 30*ms + time.Duration(c.rand.Int64N(int64(170*ms)))
		}
		return 0
	}
}

func steady(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

// await runs until n is aside or not, and returns how long that took.
func (c *cluster) await(n *node, aside bool, within time.Duration) time.Duration {
	c.Helper()
	start := c.now
	for n.status().Aside != aside {
		if c.now.Sub(start) > within {
			c.Fatalf("after %v, %s has %+v", within, n.Name, n.status())
		}
		c.run(10 * ms)
	}
	return c.now.Sub(start)
}

// setAside makes the first node stutter until it is set aside.
func (c *cluster) setAside() *node {
	c.Helper()
	c.stutter(c.nodes[0])
	c.await(c.nodes[0], true, 5*time.Second)
	return c.nodes[0]
}

func (c *cluster) wantNeverAside(nodes []*node) {
	c.Helper()
	for _, n := range nodes {
		if n.status().Times > 0 {
			c.Errorf("%s was set aside: %+v", n.Name, n.status())
		}
	}
}
