package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testrand"
	"github.com/overten/sluice/limiter"
)

// A call gets the same answer from a single node and from a cluster of three, whichever node is
// asked and wherever the keys are held.
//
// Three tables fill up at different moments than one, so the test compares the two states that
// mean the same on both sides: every table has room, and every table is full. Nothing is swept
// while they are full, so both sides know the same keys.
//
// For a second, a cluster still treats the units of a call over several holders as reserved. So a
// key gets one call in each round, and rounds are more than a second apart.
func TestOneNodeAndThreeGiveTheSameAnswers(t *testing.T) {
	shorttest.Skip(t)
	names := [...]string{limiter.Closed: "closed", limiter.Open: "open", limiter.Displace: "displace"}
	for _, mode := range []limiter.WhenFull{limiter.Open, limiter.Closed, limiter.Displace}[:racetest.Few(3)] {
		t.Run(names[mode], func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw gossip.Network) {
				c := startComparison(t, nw, mode)
				customers := make([]*customer, 4+racetest.Few(30))
				for i := range customers {
					customers[i] = c.newCustomer()
				}
				c.play(customers, 1+racetest.Few(4))
				c.fillTables()
				for _, u := range customers {
					u.keys = append(u.keys, c.newKey(), c.newKey())
				}
				c.play(customers, 2+racetest.Few(10))
			})
		})
	}
}

const (
	comparedPartitions = 7
	comparedMaxKeys    = 1500
	comparedHorizon    = 5 * time.Second // the longest window
	comparedTTL        = 3 * time.Second
	// comparedRound divides comparedHorizon and is longer than the other window. So two windows with
	// equal room never compete by their reset times, which a cluster can't recompute after a denial.
	comparedRound = 1250 * time.Millisecond
)

// A comparison sends each call to a single node and to a cluster.
type comparison struct {
	*linked
	single Alone
	rand   *rand.Rand
	tiers  []*limiter.Tier
	mode   limiter.WhenFull
	full   bool
}

// A customer has keys that only its own calls use.
type customer struct {
	keys     []tieredKey
	runs     []heldRun
	log      []string
	diverged bool // one side allowed what the other denied, so later answers can't be compared
}

type tieredKey struct {
	limiter.Key
	tier *limiter.Tier
}

// A heldRun is an acquisition that was granted, with the nonce of its lease on each side.
type heldRun struct {
	call            peer.Call
	single, cluster uint64
}

func comparedTiers(t *testing.T) (tiers []*limiter.Tier) {
	windows := func(limit uint32) []limiter.Window { return []limiter.Window{{Limit: limit, Per: comparedHorizon}} }
	meters := []limiter.MeterSpec{{Name: "tokens", Windows: windows(12)}, {Name: "images", Windows: windows(6)}}
	for _, spec := range []limiter.TierSpec{
		{Name: "plain", Concurrent: 2, Windows: windows(6)},
		{Name: "metered", Concurrent: 2, Windows: windows(4), Meters: meters},
		{Name: "burst", Concurrent: 1, Windows: append(windows(5), limiter.Window{Limit: 3, Per: time.Second}), Meters: meters},
		{Name: "shadow", Concurrent: 1, Windows: windows(3), Meters: meters, Shadow: true},
	} {
		tier, err := limiter.NewTier(spec)
		if err != nil {
			t.Fatal(err)
		}
		tiers = append(tiers, tier)
	}
	return tiers
}

func startComparison(t *testing.T, nw gossip.Network, mode limiter.WhenFull) *comparison {
	c := &comparison{linked: &linked{t: t}, rand: testrand.New(t), tiers: comparedTiers(t), mode: mode}
	tierOf := func(ref string) *limiter.Tier {
		if i := slices.IndexFunc(c.tiers, func(tier *limiter.Tier) bool { return tier.Ref() == ref }); i >= 0 {
			return c.tiers[i]
		}
		return nil
	}
	exact := newClock()
	// Units that are given back round the time of the key's previous hit up to a millisecond.
	clock := func() limiter.Instant {
		return exact() / limiter.Instant(time.Millisecond) * limiter.Instant(time.Millisecond)
	}
	var join []string
	for _, name := range []string{"alpha", "bravo", "charlie"} {
		config := configOf(nw, name, join...)
		config.Rules = Rules{Policy: "p", Tier: tierOf, Horizon: comparedHorizon, LargestLimit: 12}
		config.Partitions, config.Clock, config.MaxKeys, config.WhenFull = comparedPartitions, clock, comparedMaxKeys, mode
		n := startNode(t, config)
		join, c.nodes = append(join, n.GossipAddr()), append(c.nodes, n)
	}
	c.settle()
	time.Sleep(comparedHorizon) // until then the answers of a new cluster are degraded
	table, err := limiter.NewTable(limiter.Config{Partitions: comparedPartitions, MaxKeys: comparedMaxKeys, WhenFull: mode, LargestLimit: 12, Tier: tierOf})
	if err != nil {
		t.Fatal(err)
	}
	c.single = Alone{Table: table, Clock: clock}
	return c
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func (c *comparison) keyIn(p limiter.PartitionID) limiter.Key {
	return limiter.Key{Partition: p, ID: limiter.IdentityOf(c.rand.Uint64(), c.rand.Uint64())}
}

func (c *comparison) newKey() tieredKey {
	return tieredKey{c.keyIn(limiter.PartitionID(c.rand.IntN(comparedPartitions))), pick(c.rand, c.tiers...)}
}

func (c *comparison) newCustomer() *customer {
	return &customer{keys: []tieredKey{c.newKey(), c.newKey(), c.newKey(), c.newKey()}}
}

// fillTables removes what has expired from all tables, and fills them with keys that were last used
// long ago. With Displace these are the keys that are evicted.
func (c *comparison) fillTables() {
	time.Sleep(comparedTTL) // a lease that was given back keeps its key in the table until it expires
	tables, now := []*limiter.Table{c.single.Table}, c.single.Clock()
	for _, n := range c.nodes {
		tables = append(tables, n.table)
	}
	for _, table := range tables {
		for range 10 { // one call sweeps only a part of the table
			table.Sweep(now, comparedMaxKeys)
		}
	}
	for i := 0; slices.ContainsFunc(tables, func(t *limiter.Table) bool { return t.Keys() < comparedMaxKeys }); i++ {
		key := c.keyIn(limiter.PartitionID(i % comparedPartitions))
		for _, table := range tables {
			table.Check(key, c.tiers[0], 1, now) // only its holder counts it
		}
	}
	c.full = true
	time.Sleep(comparedRound)
}

// play makes one call for each customer in each round.
func (c *comparison) play(customers []*customer, rounds int) {
	for range rounds {
		for _, u := range customers {
			if !u.diverged {
				c.step(u)
			}
		}
		time.Sleep(comparedRound)
	}
}

func (c *comparison) step(u *customer) {
	switch n := c.rand.IntN(20); {
	case n < 9:
		c.compare(u, true, c.severalCalls(u, peer.Check))
	case n < 14:
		c.compare(u, true, c.severalCalls(u, peer.Acquire))
	case n < 17 && len(u.runs) > 0:
		c.followUp(u)
	default: // a batch, which may have a key twice
		kind := pick(c.rand, peer.Check, peer.Check, peer.Acquire)
		c.compare(u, false, []peer.Call{c.call(kind, pick(c.rand, u.keys...)), c.call(kind, pick(c.rand, u.keys...))})
	}
}

// severalCalls returns calls for one to four different keys.
func (c *comparison) severalCalls(u *customer, kind peer.Kind) (calls []peer.Call) {
	peek := c.rand.IntN(10) == 0
	for _, i := range c.rand.Perm(len(u.keys))[:pick(c.rand, 1, 2, 2, 2, 3, 4)] {
		call := c.call(kind, u.keys[i])
		call.Peek = peek
		calls = append(calls, call)
	}
	return calls
}

func (c *comparison) call(kind peer.Kind, key tieredKey) peer.Call {
	r := c.rand
	call := peer.Call{Kind: kind, Key: key.Key, Tier: key.tier.Ref(), Of: key.tier, Cost: pick[uint32](r, 0, 0, 1, 1, 1, 2, 2, 3, 4), Meters: c.someMeters()}
	call.IsOrganization = r.IntN(4) == 0
	if kind == peer.Check {
		call.Explain = r.IntN(3) == 0
		return call
	}
	run := r.Uint64N(3)
	call.Run, call.RunID, call.Nonce, call.TTL = limiter.RunHashOf(run, run), fmt.Sprint("run-", run), r.Uint64(), comparedTTL
	call.HasCost = call.Cost > 0 || r.IntN(2) == 0
	call.NoSlot = call.Cost > 0 && r.IntN(3) == 0
	return call
}

func (c *comparison) someMeters() (meters limiter.Meters) {
	for _, name := range []string{"images", "tokens"} {
		if c.rand.IntN(3) == 0 {
			meters = append(meters, limiter.Meter{Name: name, Cost: pick[limiter.Cost](c.rand, 0, 1, 3, 5, 7)})
		}
	}
	return meters
}

// followUp renews or settles the customer's latest run, or retries its acquisition.
func (c *comparison) followUp(u *customer) {
	run := u.runs[len(u.runs)-1]
	call := peer.Call{Key: run.call.Key, Tier: run.call.Tier, Of: run.call.Of}
	switch c.rand.IntN(4) {
	case 0:
		c.compare(u, true, []peer.Call{run.call})
		return
	case 1:
		call.Kind, call.TTL = peer.Renew, comparedTTL
	default:
		call.Kind, call.HasCost, call.Cost, call.Meters = peer.Release, c.rand.IntN(4) > 0, c.rand.Uint32N(4), c.someMeters()
	}
	call.Ref = limiter.LeaseRef{Key: call.Key, Tier: 1, Run: run.call.Run, Nonce: run.single, NoSlot: run.call.NoSlot}
	forCluster := call
	forCluster.Ref.Nonce = run.cluster
	c.ask(u, false, []peer.Call{call}, []peer.Call{forCluster})
}

// compare makes the same checks or acquisitions on both sides, and remembers the runs that began.
func (c *comparison) compare(u *customer, together bool, calls []peer.Call) {
	single, cluster := c.ask(u, together, calls, calls)
	for i, call := range calls {
		if single[i].Grant.Nonce != 0 {
			u.runs = append(u.runs, heldRun{call, single[i].Grant.Nonce, cluster[i].Grant.Nonce})
		}
	}
}

// ask returns the answers of both sides, and fails the test if they differ.
func (c *comparison) ask(u *customer, together bool, forSingle, forCluster []peer.Call) (single, cluster []peer.Answer) {
	n := pick(c.rand, c.nodes...)
	askSingle, askCluster := c.single.Ask, n.Ask
	if together {
		askSingle, askCluster = c.single.AskAll, n.AskAll
	}
	single = askSingle(c.t.Context(), c.withDeadline(forSingle))
	cluster = askCluster(c.t.Context(), c.withDeadline(forCluster))
	synctest.Wait() // for what is given back in the background

	u.log = append(u.log, fmt.Sprintf("at %v, asked %s, together %t, full %t:", time.Duration(n.Clock())%time.Hour, n.Name, together, c.full))
	differences := ""
	for i := range forSingle {
		u.log = append(u.log, "  "+c.describeCall(u, &forSingle[i]))
		if call := &forSingle[i]; call.Kind == peer.Acquire && call.Of.Shadow() && single[i].Grant.Nonce == 0 {
			// A run that takes the last unit of a shadow tier is told no reset time, and giving the
			// unit back can't restore that.
			single[i].Grant.Decision.Reset, cluster[i].Grant.Decision.Reset = 0, 0
		}
		if want, got := c.describeAnswer(single[i]), c.describeAnswer(cluster[i]); got != want {
			differences += fmt.Sprintf("\nanswer %d\n  one node:    %s\n  three nodes: %s", i, want, got)
		}
	}
	switch one, three := allPass(forSingle, single), allPass(forCluster, cluster); {
	case one != three:
		u.diverged = true
		c.t.Errorf("the last call passes on one node: %t, on three: %t\n%s%s", one, three, strings.Join(u.log, "\n"), differences)
	case differences != "":
		c.t.Errorf("the answers to the last call differ\n%s%s", strings.Join(u.log, "\n"), differences)
	}
	return single, cluster
}

func allPass(calls []peer.Call, answers []peer.Answer) bool {
	for i, a := range answers {
		if !a.Decision.Allowed && !a.Grant.Granted && (calls[i].Kind != peer.Check || !calls[i].Of.Shadow()) {
			return false
		}
	}
	return true
}

func (c *comparison) withDeadline(calls []peer.Call) (sent []*peer.Call) {
	for _, call := range calls {
		call.Deadline = c.single.Clock().Add(time.Second)
		sent = append(sent, &call)
	}
	return sent
}

func (c *comparison) describeCall(u *customer, call *peer.Call) string {
	key := slices.IndexFunc(u.keys, func(k tieredKey) bool { return k.Key == call.Key })
	kind := [...]string{peer.Check: "check", peer.Acquire: "acquire", peer.Renew: "renew", peer.Release: "release"}[call.Kind]
	text := fmt.Sprintf("%s key %d (%s, on %s) cost %d", kind, key, call.Tier, c.nodes[0].route(call.Key.Partition).Holder, call.Cost)
	for _, m := range call.Meters {
		text += fmt.Sprintf(";%s=%d", m.Name, m.Cost)
	}
	return fmt.Sprintf("%s %s peek=%t", text, call.RunID, call.Peek)
}

// describeAnswer returns all that a client can learn from an answer.
func (c *comparison) describeAnswer(a peer.Answer) string {
	if a.Err != nil || a.Undecided || a.Unknown {
		return fmt.Sprintf("error %v, undecided %t, unknown %t", a.Err, a.Undecided, a.Unknown)
	}
	text := c.describeDecision(a.Decision, a.Windows)
	if g := a.Grant; g != (limiter.Grant{}) {
		text = fmt.Sprintf("granted=%t %v exactness=%d lease=%t slots=%d/%d expires=%v frees=%v %s", g.Granted, g.Reason,
			c.exactness(g.Exactness), g.Nonce != 0, g.InUse, g.Limit, g.ExpiresIn, g.FreesIn, c.describeDecision(g.Decision, a.Windows))
	}
	for _, m := range a.Meters {
		text += fmt.Sprintf(" meter %s reserved=%d", c.describeDecision(m.Decision, m.Windows), m.Reserved)
	}
	if a.Left > 0 || a.Released || a.Settled {
		text += fmt.Sprintf(" left=%v released=%t settled=%t", a.Left, a.Released, a.Settled)
	}
	return text
}

func (c *comparison) describeDecision(d limiter.Decision, windows []limiter.WindowState) string {
	return fmt.Sprintf("{allowed=%t %v exactness=%d left=%d/%d reset=%v retry=%v %v}",
		d.Allowed, d.Reason, c.exactness(d.Exactness), d.Remaining, d.Limit, d.Reset, d.RetryAfter, windows)
}

// exactness hides which answer reports an eviction. A holder evicts for a new key before it can
// know that another holder denies the call, so it may report that one call earlier.
func (c *comparison) exactness(e limiter.Exactness) limiter.Exactness {
	if c.full && c.mode == limiter.Displace {
		return min(e, limiter.Exact)
	}
	return e
}
