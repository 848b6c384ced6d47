package sim

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/overten/sluice/limiter"
)

// A biller is a store that keeps the accounts of customers. It decides at its node's present instant.
type biller interface {
	// charge counts a request, and reports whether it did.
	charge(k key, cost int) bool
	chargeEstimate(k key, run uint64, cost int) (nonce uint64, ok bool)
	renewEstimate(k key, run, nonce uint64) (decided, renewed bool)
	settleEstimate(k key, run, nonce uint64, cost int) (decided, settled bool)
	// correct sets the monthly counts of a customer, or resets all its counts if used is resetAll.
	correct(k key, used int) bool
	bill(k key) (b bill, ok bool)
	permit(p partitionID, until instant)
}

const resetAll = -1

// counts has one number for each of countNames. A request adds its cost to all of them.
type counts [5]int

var countNames = [...]string{"month", "30 days", "month's tokens", "30 days' tokens", "hour's work"}

const shortCount = 4 // the index of the one count whose history is not lasting

type bill struct {
	counts counts
	exact  bool
}

// The kinds of customers. Each partition has one of each, and its key has this number.
const (
	steadyCustomer    = iota // sends checks
	otherCustomer            // the same, with the other plan
	reservingCustomer        // also reserves an estimate, and settles it
	nearCustomer             // the same, but during a split it is served on only one side
	farCustomer              // the same, on the other side
	correctedCustomer        // an operator sets or resets its counts between incidents
	meddledCustomer          // the same, and also during incidents
	customerKinds
)

const estimate = 500 // of each reservation

// billing compares the counts of customers with what they have really used, after each incident:
//
//   - No count is above the earlier usage plus the requests that nodes have counted since.
//   - A reservation counts with its real cost if a node has confirmed that. So it does if the cost was
//     reported in time on a side of a split that doesn't know the lease.
//     Only the end of a process during a split can undo either.
//   - No count is below the earlier usage, or below what any node has shown meanwhile.
//   - A count that lacks a confirmed request isn't reported as exact.
//   - After an incident with a single fault, no confirmed request is missing. If the logs have
//     overflowed, that still holds for the customers that only one side has served.
//
// Nodes of the last release keep fewer promises: see billedReservation.mustCount.
type billing struct {
	w            *world
	accounts     []*account
	reservations []*billedReservation // of the present incident
	incident     incident             // the present one
	sending      bool
	split        bool             // the network was split during this incident
	cutAt        moment           // when that happened first
	isFar        func(*node) bool // tells the sides apart while the network is split; otherwise nil
	faults       int              // counts the cuts and repairs of the network, and the ends of processes after a cut
	ends         int              // counts only those ends
	lastRun      uint64
	checked      int // how many bills were compared
}

// An account is what is known of one customer during an incident.
type account struct {
	key      key
	earlier  counts           // the usage before the incident
	requests []*billedRequest // since then
	highest  int              // of the counts that were set during the incident
	meddled  bool             // an operator has corrected it during the incident
}

// A billedRequest is a request that a node has counted.
type billedRequest struct {
	entry
	least, most int    // what it may cost
	shown       counts // what its node counted afterwards
}

func newBilling(w *world) *billing {
	b := &billing{w: w}
	for p := range partitionID(w.partitions) {
		for kind := range uint8(customerKinds) {
			b.accounts = append(b.accounts, &account{key: key{p, kind}})
		}
	}
	return b
}

// useForWeeks gives the customers three weeks of usage at n, which must be the only node and hold all
// partitions. Only the clock of n moves.
func (b *billing) useForWeeks(n *node) {
	const steps = 1200
	for range steps {
		n.clock.origin += limiter.Instant(b.w.between(0, 2*21*24*time.Hour/steps))
		for _, a := range b.accounts {
			n.store.(biller).permit(a.key.p, math.MaxInt64)
			n.store.(biller).charge(a.key, 1+b.w.rand.IntN(9))
		}
		n.machine.Replicate(n.local())
	}
	n.clock.origin += limiter.Instant(2 * time.Hour) // so that nothing leaves the short window during the run
	n.machine.Tick(n.local())                        // withdraws the permits, as after any pause
	n.flush()
}

// holderOf returns the node that may decide for a customer in a settled cluster.
func (b *billing) holderOf(a *account) *node {
	for _, n := range b.w.nodes {
		if n.mayDecide(int(a.key.p)) {
			return n
		}
	}
	b.w.fail("no node decides for partition %d", a.key.p)
	return nil
}

// billOf returns what a settled cluster counts for a customer.
func (b *billing) billOf(a *account) (got bill) {
	if n := b.holderOf(a); n != nil {
		got, _ = n.store.(biller).bill(a.key)
	}
	return got
}

func (b *billing) someCorrection() int {
	if b.w.chance(0.4) {
		return resetAll
	}
	return b.w.rand.IntN(4) * 3000
}

// begin corrects some counts of a settled cluster, accepts all, and starts the traffic of an incident.
func (b *billing) begin() {
	w := b.w
	for _, a := range b.accounts {
		if n := b.holderOf(a); n != nil && a.key.n >= correctedCustomer && w.chance(0.5) {
			used := b.someCorrection()
			w.logf("%s corrects %v to %d", n.name, a.key, used)
			n.store.(biller).correct(a.key, used)
		}
	}
	for _, n := range w.nodes {
		if n.up {
			n.machine.(interface{ acceptCounts(instant) }).acceptCounts(n.local())
			n.flush()
		}
	}
	w.run(w.now.add(600 * time.Millisecond)) // until the copies and the disks have that
	for _, a := range b.accounts {
		*a = account{key: a.key, earlier: b.billOf(a).counts}
	}
	b.sending, b.split, b.reservations = true, false, nil
	b.send()
}

// send sends requests until the incident ends.
func (b *billing) send() {
	if !b.sending {
		return
	}
	w := b.w
	a := b.accounts[w.rand.IntN(len(b.accounts))]
	c := new(w.newCall(a.key.p))
	switch {
	case (a.key.n == reservingCustomer || a.isSided()) && w.chance(0.5):
		c.decide = func(n *node, _ instant, _ moment) bool { return b.reserve(c, n, a) }
	case a.key.n == meddledCustomer && w.chance(0.01):
		c.decide = func(n *node, _ instant, _ moment) bool { return b.meddle(n, a) }
	default:
		c.decide = func(n *node, _ instant, _ moment) bool { return b.charge(c, n, a) }
	}
	b.sendFor(a, c)
	w.schedule(w.now.add(w.between(0, 45*time.Millisecond)), b.send)
}

func (a *account) isSided() bool { return a.key.n == nearCustomer || a.key.n == farCustomer }

// sendFor sends a call of a customer. If the customer has a side, the other side drops the call. If the
// logs overflow, so does every node before and after the split, when there may be two leaders too.
func (b *billing) sendFor(a *account, c *call) {
	decide := c.decide
	c.decide = func(n *node, read instant, readAt moment) bool {
		onOtherSide := b.isFar != nil && b.isFar(n) != (a.key.n == farCustomer)
		if a.isSided() && (onOtherSide || b.incident.overflows && b.isFar == nil) {
			return true
		}
		return decide(n, read, readAt)
	}
	c.send()
}

func (b *billing) charge(c *call, n *node, a *account) bool {
	cost := 1 + b.w.rand.IntN(9)
	if !n.store.(biller).charge(a.key, cost) {
		return false
	}
	r := a.record(n, cost)
	shown, _ := n.store.(biller).bill(a.key)
	c.whenReplicated(n, func(safe bool) {
		if r.answered = safe; safe && a.key.n < reservingCustomer { // refunds and corrections lower the other counts
			r.shown = shown.counts
		}
	})
	return true
}

func (b *billing) meddle(n *node, a *account) bool {
	used := b.someCorrection()
	if !n.store.(biller).correct(a.key, used) {
		return false
	}
	b.w.logf("%s corrects %v to %d", n.name, a.key, used)
	a.meddled, a.highest = true, max(a.highest, used)
	return true
}

func (a *account) record(n *node, cost int) *billedRequest {
	r := &billedRequest{at: n.w.now, node: n, life: n.life, least: cost, most: cost}
	a.requests = append(a.requests, r)
	return r
}

// noteEnd must be called before a process ends. If that destroys the only state of one side of a split,
// the requests of that side may be gone, and no other node can know that they existed.
func (b *billing) noteEnd(n *node) {
	if b.split {
		b.faults++
		b.ends++
	}
	for _, a := range b.accounts {
		p := a.key.p
		copied := n.hasCopiedTo(int(p), func(c *node) bool { return b.w.net.reaches(n, c) })
		if !n.machine.HasUnmergedWrites() && (copied || !n.machine.Route(p).Held) {
			continue
		}
		for _, r := range a.requests {
			r.mayBeLost = true
		}
	}
}

// forgetOpenReservations allows that reservations cost nothing if they are still open. After a late disk
// nobody may know how they have ended.
func (b *billing) forgetOpenReservations() {
	for _, r := range b.reservations {
		r.mayBeFree = true
	}
}

// check compares the bills of a settled cluster with their bounds.
func (b *billing) check() {
	for _, r := range b.reservations {
		r.setBounds()
	}
	for _, a := range b.accounts {
		got := b.billOf(a)
		for i, name := range countNames {
			if err := b.verify(a, i, got); err != nil {
				b.w.fail("after %s, customer %v has %d in the %s, and had %d before: %v", b.incident.name, a.key, got.counts[i], name, a.earlier[i], err)
			}
		}
		b.checkCopy(a, got)
		b.checked++
	}
}

// checkCopy fails the run unless the copy in a settled cluster has the same counts as the holder.
func (b *billing) checkCopy(a *account, want bill) {
	holder := b.holderOf(a)
	if holder == nil {
		return
	}
	for _, name := range holder.machine.RegisteredCopies(a.key.p) {
		store := b.w.byName[name].store.(biller)
		store.permit(a.key.p, math.MaxInt64)
		got, _ := store.bill(a.key)
		if store.permit(a.key.p, 0); got.counts != want.counts {
			b.w.fail("customer %v has %v at %s, and %v at its copy %s", a.key, want.counts, holder.name, got.counts, name)
		}
	}
}

// verify checks count i of a bill.
func (b *billing) verify(a *account, i int, actual bill) error {
	got, shown, confirmed, most := actual.counts[i], a.earlier[i], a.earlier[i], max(a.earlier[i], a.highest)
	for _, r := range a.requests {
		if most += r.most; r.answered && !r.mayBeLost {
			shown, confirmed = max(shown, r.shown[i]), confirmed+r.least
		}
	}
	switch {
	case i == shortCount && b.split && b.w.base != nil: // the last release may count such requests twice
	case got > most:
		return fmt.Errorf("it has used %d at most", most)
	case a.meddled:
	case got < confirmed && actual.exact:
		return fmt.Errorf("it has used %d at least, and the count is called exact", confirmed)
	case got < a.earlier[i]:
		return errors.New("earlier usage is lost")
	case got < shown:
		return fmt.Errorf("one side had %d", shown)
	case got < confirmed && (b.incident.isSimple || b.incident.overflows && a.isSided() && b.w.base == nil):
		return fmt.Errorf("it has used %d at least", confirmed)
	}
	return nil
}
