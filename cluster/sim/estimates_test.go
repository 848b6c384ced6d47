package sim

import "time"

// A billedReservation is a request of a billed customer that reserves an estimate, and reports its real
// cost later. Its renewal and its releases go to any node, and so to either side of a split.
type billedReservation struct {
	*billedRequest
	b          *billing
	account    *account
	run, nonce uint64
	cost       int

	expires      moment // not after any node lets the lease expire, as far as the client knows
	faults, ends int    // those of billing when it was reserved
	afterCut     bool   // it was reserved after the network was cut
	grantedTwice bool   // two holders have granted it
	isOnNewNode  bool   // its node has started during the split, and may never have heard of the other side
	mayBeFree    bool   // see forgetOpenReservations
	adopted      bool   // a node may have made the lease again from its renewal

	sent        bool // a node has got the cost
	reported    bool // a node and its copy have got it in time, during a split
	confirmed   bool // a node and its copy have counted it
	undisturbed bool // nothing has failed between the reservation and its confirmation
}

func (b *billing) reserve(c *call, n *node, a *account) bool {
	w := b.w
	b.lastRun++
	nonce, ok := n.store.(biller).chargeEstimate(a.key, b.lastRun, estimate)
	if !ok {
		return false
	}
	r := &billedReservation{
		billedRequest: a.record(n, estimate), b: b, account: a, run: b.lastRun, nonce: nonce, cost: w.rand.IntN(10),
		expires: w.now.add(maxTTL), faults: b.faults, ends: b.ends, afterCut: b.split,
	}
	if w.base == nil && w.chance(0.2) {
		r.cost += estimate
	}
	b.reservations = append(b.reservations, r)
	r.isOnNewNode = b.split && n.started > b.cutAt
	if w.base == nil && !b.split && w.chance(0.3) {
		w.schedule(w.now.add(w.between(0, time.Second)), r.retry)
	} else {
		r.awaitResponse(c, n)
	}
	return true
}

func (r *billedReservation) awaitResponse(c *call, n *node) {
	c.whenReplicated(n, func(safe bool) {
		if r.answered = safe; safe {
			r.scheduleEnd()
		}
	})
}

// retry repeats the acquisition, whose response the client has lost. The network may have split since.
func (r *billedReservation) retry() {
	b := r.b
	c := new(b.w.newCall(r.account.key.p))
	c.decide = func(n *node, _ instant, _ moment) bool {
		nonce, ok := n.store.(biller).chargeEstimate(r.account.key, r.run, estimate)
		if ok {
			b.w.logf("%s grants run %d of %v again, with the same lease: %v", n.name, r.run, r.account.key, nonce == r.nonce)
			r.grantedTwice, r.nonce = nonce != r.nonce, nonce
			r.awaitResponse(c, n)
		}
		return ok
	}
	b.sendFor(r.account, c)
}

// scheduleEnd has the client settle the reservation. Some renew it first, or run for longer than the
// first lease. Some send the release twice, as after a lost response.
func (r *billedReservation) scheduleEnd() {
	w := r.b.w
	end := w.now.add(w.between(0, maxTTL-time.Second))
	if w.base == nil && w.chance(0.2) {
		end = end.add(maxTTL)
		for at := w.now.add(time.Second); at < end; at = at.add(time.Second) {
			w.schedule(at, r.renew)
		}
	}
	w.schedule(end, r.settle)
	if w.base == nil && w.chance(0.3) {
		w.schedule(w.momentIn(w.now, end), r.renew)
	}
	if w.base == nil && w.chance(0.3) {
		w.schedule(end.add(w.between(0, time.Second)), r.settle)
	}
}

func (r *billedReservation) renew() {
	c := new(r.b.w.newCall(r.account.key.p))
	c.decide = func(n *node, _ instant, _ moment) bool {
		if r.sent { // a client doesn't renew a lease that it has released
			return true
		}
		decided, renewed := n.store.(biller).renewEstimate(r.account.key, r.run, r.nonce)
		r.adopted = r.adopted || renewed
		return decided
	}
	r.b.sendFor(r.account, c)
}

func (r *billedReservation) settle() {
	b := r.b
	c := new(b.w.newCall(r.account.key.p))
	c.decide = func(n *node, _ instant, _ moment) bool {
		decided, settled := n.store.(biller).settleEstimate(r.account.key, r.run, r.nonce, r.cost)
		if !decided {
			return false
		}
		b.w.logf("%s gets the cost %d of run %d of %v, settled: %v", n.name, r.cost, r.run, r.account.key, settled)
		inTime := b.split && b.w.now < r.expires && n.started < b.cutAt
		r.sent = true
		c.whenReplicated(n, func(safe bool) {
			// Without a copy, a crash can lose the release. A node that is alone on its side has none.
			if !safe || len(n.machine.RegisteredCopies(r.account.key.p)) == 0 && (!b.split || b.w.base != nil) {
				return
			}
			r.reported, r.confirmed = r.reported || inTime, r.confirmed || settled
			r.undisturbed = r.undisturbed || settled && b.faults == r.faults
		})
		return true
	}
	b.sendFor(r.account, c)
}

// mustCount reports whether the real cost must count in the end. With nodes of the last release, a
// split may bring the estimate back.
func (r *billedReservation) mustCount() bool {
	b := r.b
	if b.w.base != nil {
		return r.undisturbed || r.confirmed && b.incident.isSimple && r.afterCut
	}
	survives := b.ends == r.ends && !r.mayBeFree
	if r.isOnNewNode { // it may forget the lease when that expires
		return survives && r.confirmed && !r.adopted
	}
	return r.undisturbed && !b.split || survives && (r.confirmed || r.reported)
}

// setBounds sets what the request may cost. Call it when the incident is over.
func (r *billedReservation) setBounds() {
	switch {
	case r.mustCount():
		r.least, r.most = r.cost, r.cost
	case r.sent && (r.adopted || r.b.ends != r.ends): // the cost may count next to the estimate
		r.least, r.most = 0, estimate+2*r.cost
	case r.sent:
		r.least, r.most = min(r.cost, estimate), max(r.cost, estimate)
	case r.mayBeFree:
		r.least = 0
	}
	if r.grantedTwice && r.b.ends != r.ends { // nothing may be left of the second holder's entries
		r.most += estimate
	}
}
