package client

import (
	"context"
	"encoding/binary"
	"hash/maphash"
	"slices"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

// A group is the requests of a call of CheckAll, Acquire or AcquireAll, which all pass or all fail.
// These calls share their way through remembered denials, the key's queue and the fail policy. The
// answer to CheckAll is an AllGrant without leases here.
type group struct {
	// checks has what each request needs of its key's limits. For a run that needs no units,
	// takes[i] is slotOnly and only the key and tier count.
	checks []CheckRequest
	takes  []taking
	runs   []AcquireRequest // nil for CheckAll
	// repeatable says that a remembered denial may answer the call without asking a node.
	repeatable bool
	// refusal is the error with which every node would reject the call, or nil.
	refusal *Error
}

// minMeters returns the smallest reservations that will do for the request at index i.
func (g *group) minMeters(i int) Meters {
	if g.runs == nil {
		return Meters{}
	}
	return g.runs[i].MinMeters
}

// A taking says what a request of a group takes.
type taking byte

const (
	unitsOnly taking = iota
	reservation
	slotAndUnits
	slotOnly
)

// decideGroup returns a remembered denial, the answer that ask gets from the nodes, or what the
// fail policy says. asked is when the caller made the call, and the timeout begins now.
func (c *Client) decideGroup(ctx context.Context, g *group, asked time.Time, ask func(route) (AllGrant, *Error)) (AllGrant, error) {
	r := route{partition: c.topology.Load().partition(g.checks[0].counted()), limit: c.decisionLimit(ctx, settingsOf(ctx), time.Now())}
	var answer AllGrant
	if ctx.Err() == nil {
		find := func(now time.Time) *denial { return c.denials.findGroup(g, now) }
		denied, probe, now := awaitProbe(ctx, find, &r.limit)
		if denied != nil {
			c.slowDown(ctx, &r.limit, now)
			return denied.groupAt(now), nil
		}
		if probe != nil {
			defer func() {
				d := answer.Tightest().Decision
				d.Allowed = answer.Granted
				c.denials.endProbe(probe, &d, now, time.Now())
			}()
		}
	}
	answer, e := c.askInTurn(ctx, g, r, ask)
	if e == nil {
		return answer, nil
	}
	c.noteOutcome(ctx, asked, e)
	return c.failGroup(ctx, g, asked, e)
}

// askInTurn calls ask when it is the turn of the first key, and updates the remembered denials.
func (c *Client) askInTurn(ctx context.Context, g *group, r route, ask func(route) (AllGrant, *Error)) (AllGrant, *Error) {
	defer r.limit.stopWaiting()
	t, e := c.queues.enter(ctx, g.checks[0].Key, &r.limit)
	if e != nil {
		return AllGrant{}, e
	}
	sent := time.Now()
	if t.waited {
		if denied := c.denials.findGroup(g, sent); denied.isFresh(sent) {
			c.queues.giveBack(t)
			return denied.groupAt(sent), nil
		}
	}
	c.budget.earn()
	r.budgeted = true
	answer, e := ask(r)
	for i := range g.checks {
		if g.takes[i] != slotOnly && (answer.Granted || e != nil && e.sent) {
			c.denials.noteCounted(g.checks[i].counted(), sent)
		}
		if e == nil && !answer.Each[i].Granted {
			c.denials.noteDeniedKey(&g.checks[i], answer.Each[i].Reason)
		}
		if g.takes[i] != slotOnly && e == nil {
			decided, d := g.checks[i], &answer.Each[i].Decision
			decided.Meters = decided.Meters.fitted(d)
			c.denials.updateLasting(&decided, d, sent)
		}
	}
	if e == nil {
		c.outage.noteDecided()
		c.denials.rememberGroup(g, answer, sent)
	}
	return answer, c.queues.leave(t, r.limit.begun, e)
}

// failGroup returns what the caller gets of a call that has failed with e.
func (c *Client) failGroup(ctx context.Context, g *group, asked time.Time, e *Error) (AllGrant, error) {
	if err := c.unlessOutage(ctx, asked, e, g.refusal); err != nil {
		return AllGrant{}, err
	}
	now := time.Now()
	denied := AllGrant{Each: make([]Grant, len(g.checks))}
	closed := false
	for i := range g.checks {
		closed = c.denials.failsClosed(&g.checks[i], e, now) || closed
		if d, ok := c.lastingDenial(&g.checks[i], g.minMeters(i), e, now); ok && g.takes[i] != slotOnly {
			denied.Each[i], denied.RetryAfter = grantOf(d), max(denied.RetryAfter, d.RetryAfter)
		}
	}
	if denied.RetryAfter > 0 {
		c.denials.rememberGroup(g, denied, now)
		return denied, nil
	}
	if closed {
		return AllGrant{}, e
	}
	if err := c.applyPolicy(ctx, g.checks[0].counted(), g.readsUsage(), e); err != nil {
		return AllGrant{}, err
	}
	return AllGrant{Granted: true, Each: slices.Repeat([]Grant{{Granted: true}}, len(g.checks))}, nil
}

// grantOf returns a grant without a slot that says what d does.
func grantOf(d Decision) Grant {
	return Grant{Granted: d.Allowed, RetryAfter: d.RetryAfter, Reason: d.Reason, Exactness: d.Exactness, Decision: d, Subject: d.Subject}
}

// groupSubjects returns the two cache keys of a group. ofWindows is for a denial by a request window.
// It covers the keys, tiers, quotas, costs, Explain and the names of the meters, but not the meters'
// units, which differ for each request to an AI model. ofMeter is for a denial by a meter, and covers
// those units too.
func (d *denials) groupSubjects(g *group) (ofWindows, ofMeter subject) {
	var h maphash.Hash
	h.SetSeed(d.seed)
	write := func(s string) {
		_, _ = h.WriteString(s)
		_ = h.WriteByte(0xff) // no UTF-8 has this byte
	}
	for i := range g.checks {
		r := &g.checks[i]
		var numbers [14]byte
		if r.Explain {
			numbers[13] = 1
		}
		binary.BigEndian.PutUint32(numbers[:], r.unitsNeeded(""))
		numbers[4] = byte(g.takes[i])
		binary.BigEndian.PutUint64(numbers[5:], d.hash(r.counted()))
		_, _ = h.Write(numbers[:])
		write(r.tier())
		write(r.Quota)
		for name := range r.Meters.All() {
			write(name)
		}
		write("")
	}
	ofWindows.group = h.Sum64() | 1
	for i := range g.checks {
		for _, units := range g.checks[i].Meters.All() {
			maphash.WriteComparable(&h, units)
		}
	}
	return ofWindows, subject{group: h.Sum64() | 1}
}

// findGroup is like find, for a group. It searches all of the group's keys, because a denial is stored
// under the one that has to wait longest.
func (d *denials) findGroup(g *group, now time.Time) *denial {
	if d.isEmpty(now) || !g.repeatable {
		return nil
	}
	ofWindows, ofMeter := d.groupSubjects(g)
	for i := range g.checks {
		hash := d.hash(g.checks[i].counted())
		if e := d.table.find(hash, ofWindows, now); e != nil && !g.exceedsAMeter(e.group) {
			return e
		}
		if e := d.table.find(hash, ofMeter, now); e != nil && !g.hasMinimums() {
			return e
		}
	}
	return nil
}

func (g *group) hasMinimums() bool {
	return slices.ContainsFunc(g.runs, func(r AcquireRequest) bool { return !r.MinMeters.isNone() })
}

// exceedsAMeter reports whether g needs more of a meter than its limit, according to an earlier
// answer. No wait helps such a call, which only a node can say.
func (g *group) exceedsAMeter(earlier AllGrant) bool {
	for i := range earlier.Each {
		for name, units := range g.checks[i].Meters.All() {
			if least, ok := g.minMeters(i).units(name); ok {
				units = min(units, least)
			}
			if limit := earlier.Each[i].Decision.Meters[name].Limit; limit > 0 && units > limit {
				return true
			}
		}
	}
	return false
}

// rememberGroup keeps answer for repeating if a request window causes its longest wait. If a
// meter does, it keeps answer only for calls with the same units, and only if no open reservation
// could make room. The call was sent at asked.
func (d *denials) rememberGroup(g *group, answer AllGrant, asked time.Time) {
	if d == nil || answer.Granted || !g.repeatable {
		return
	}
	tightest, shortest := 0, answer.RetryAfter
	for i, one := range answer.Each {
		if one.standing().isTighterThan(answer.Each[tightest].standing()) {
			tightest = i
		}
		if one.RetryAfter > 0 {
			shortest = min(shortest, one.RetryAfter)
		}
	}
	denial := answer.Each[tightest].Decision
	byWindows := denial.DeniedBy == "" || denial.DeniedBy == contract.Requests
	byMeter := !byWindows && denial.Meters[denial.DeniedBy].Reserved == 0 && !g.hasMinimums()
	if !denial.isRememberable() || !byWindows && !byMeter {
		return
	}
	about, ofMeter := d.groupSubjects(g)
	if byMeter {
		about = ofMeter
	}
	denied, wait := &g.checks[tightest], min(shortest, denial.RetryAfter)
	e := newDenial(d.hash(denied.counted()), about, Decision{RetryAfter: wait}, asked, time.Now())
	e.group, e.left = answer.aged(0), denial.leastLeft()
	if byWindows && denial.Remaining > 0 || byMeter && denied.unitsNeeded(denial.DeniedBy) > 1 {
		d.restrictToFloods(e, asked)
	}
	d.storeUnlessChanged(e, asked)
}

// groupAt returns the remembered answer to a group, with the waits that are left at now.
func (e *denial) groupAt(now time.Time) AllGrant {
	return e.group.aged(e.decision.RetryAfter - e.waitAt(now))
}

// aged returns a deep copy of a denial, marked as cached and with all waits shorter by passed.
func (g AllGrant) aged(passed time.Duration) AllGrant {
	g.RetryAfter, g.Each = g.RetryAfter-passed, slices.Clone(g.Each)
	for i := range g.Each {
		one, d := &g.Each[i], &g.Each[i].Decision
		one.RetryAfter, d.RetryAfter, d.Cached = max(0, one.RetryAfter-passed), max(0, d.RetryAfter-passed), d.Decided()
		d.age(passed)
	}
	return g
}
