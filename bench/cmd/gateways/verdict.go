package main

import (
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/traffic"
)

// busyLimit is how many requests a minute the policy allows each busy customer.
const busyLimit = 10

// An allowance is how many requests may pass without a decision.
type allowance struct{ burst, perSecond int }

// The default allowances of the shipped gateway files.
var (
	keyAllowance   = allowance{burst: 20, perSecond: 10}
	totalAllowance = allowance{burst: 1000, perSecond: 1000}
)

// ownClientAllowance is for a whole flood: see subject.ownClient.
const ownClientAllowance = 40

// within returns how many requests may pass in a period. It adds a second, because some gateways
// refill their counters once a second, which can be just after the period has begun.
func (a allowance) within(period time.Duration) int {
	return a.burst + int(float64(a.perSecond)*(period.Seconds()+1))
}

const unlimited = math.MaxInt

// An outcome is what was observed in a trial.
type outcome struct {
	flood   traffic.Tally
	quiet   []traffic.Exchange
	reached map[string]int // requests that the API served, by path
	took    time.Duration  // from the first request until reached was read
}

// A verdict lists the promises that were not kept.
type verdict struct {
	broken []string
	slow   []string // a machine that is short of CPU time can cause these too
}

func (v *verdict) add(slow bool, format string, args ...any) {
	if slow {
		v.slow = append(v.slow, fmt.Sprintf(format, args...))
	} else {
		v.broken = append(v.broken, fmt.Sprintf(format, args...))
	}
}

// A bound is how many requests of a customer may reach the API.
type bound struct {
	promised int
	ifSlow   int // if the machine is so slow that nodes do not respond in time
}

// bounds returns the bound of each busy customer, and that of all random keys together. A random key
// is used once, so only the total allowance holds them back.
func (t trial) bounds(o outcome) (perKey, random bound) {
	key, total := keyAllowance.within(o.took), totalAllowance.within(o.took)
	s := t.subject
	if s.outage == passNone {
		key, total = 0, 0
	}
	if t.variant.nodes == allStopped {
		if s.outage == passAll {
			key, total = unlimited, unlimited
		}
		return bound{key, key}, bound{total, total}
	}
	// Starved nodes can take each other for dead, and then each may grant the limit again.
	const nodes = 3
	limit := busyLimit * (1 + int(o.took/time.Minute))
	perKey, random = bound{limit + key, nodes*limit + key}, bound{total, total}
	if s.ownClient {
		perKey.promised = limit + min(key, ownClientAllowance)
	}
	if s.outage == passAll { // nothing caps what passes while nodes are late, but they are not late most of the time
		half := o.flood.Total() / 2
		perKey.ifSlow = max(perKey.ifSlow, half/max(t.variant.busyKeys, 1))
		random.ifSlow = max(random.ifSlow, half)
	}
	return perKey, random
}

// busiest returns how many requests of the most successful busy customer reached the API.
func (t trial) busiest(o outcome) (most int) {
	for i := range t.variant.busyKeys {
		most = max(most, o.reached[t.path(busy(i))])
	}
	return most
}

func (t trial) judge(o outcome) (v verdict) {
	perKey, random := t.bounds(o)
	if n := t.busiest(o); n > perKey.promised {
		v.add(n <= perKey.ifSlow, "the API got %d requests of one busy customer, not at most %d", n, perKey.promised)
	}
	if n := o.reached[t.path(unknown)]; n > random.promised {
		v.add(n <= random.ifSlow, "the API got %d requests with random keys, not at most %d", n, random.promised)
	}
	t.judgeFlood(o, &v)
	t.judgeQuiet(o, &v)
	return v
}

// judgeFlood makes sure that the flood was one, and that the API's counts are those of this trial.
// Otherwise a gateway that drops every connection would keep all bounds.
func (t trial) judgeFlood(o outcome, v *verdict) {
	if lost := o.flood.Status(0); 10*lost >= 9*o.flood.Total() {
		v.add(true, "%d of the flood's %d requests got no response", lost, o.flood.Total())
	}
	if served, counted := o.flood.Status(http.StatusOK), t.floodReached(o); served > counted {
		v.add(false, "the flood got 200 for %d requests, but the API counted only %d", served, counted)
	}
}

// floodReached returns how many requests of the flood reached the API.
func (t trial) floodReached(o outcome) int {
	sum := o.reached[t.path(unknown)]
	for i := range t.variant.busyKeys {
		sum += o.reached[t.path(busy(i))]
	}
	return sum
}

// shortestTimeout is the least that a gateway waits for the API. A quicker error is no timeout.
const shortestTimeout = time.Second

func (t trial) judgeQuiet(o outcome, v *verdict) {
	s := t.subject
	want := http.StatusOK
	if s.outage == passNone && t.variant.nodes == allStopped {
		want = http.StatusServiceUnavailable
	}
	wrong, slow := 0, true
	for _, e := range o.quiet {
		if e.Status == want || e.Status == http.StatusServiceUnavailable && t.mayRejectQuiet(o) {
			continue
		}
		wrong++
		undecided := s.outage == passNone && e.Status == http.StatusServiceUnavailable
		timedOut := e.Status == 0 || e.Status >= http.StatusInternalServerError && e.Took >= shortestTimeout
		slow = slow && (undecided || timedOut)
	}
	if wrong > 0 {
		v.add(slow, "the quiet customer did not get %d for %d of its %d requests", want, wrong, len(o.quiet))
	}
}

// mayRejectQuiet reports whether 503 is by design the response to an undecided request of the quiet
// customer: if the subject fails closed and a node is frozen, or if random keys have used up the
// total allowance.
func (t trial) mayRejectQuiet(o outcome) bool {
	switch t.subject.outage {
	case passNone:
		return t.variant.nodes == oneFrozen
	case passAllowance:
		return t.variant.randomEvery > 0 && t.floodReached(o)+len(o.quiet) >= totalAllowance.burst
	}
	return false
}

// describe returns the figures of a trial as one line.
func (t trial) describe(o outcome) string {
	perKey, random := t.bounds(o)
	var reached []string
	if t.variant.busyKeys > 0 {
		reached = append(reached, fmt.Sprintf("%d of a busy key (%s)", t.busiest(o), atMost(perKey.promised)))
	}
	if t.variant.randomEvery > 0 {
		reached = append(reached, fmt.Sprintf("%d of random keys (%s)", o.reached[t.path(unknown)], atMost(random.promised)))
	}
	responses, longest := traffic.Tally{}, time.Duration(0)
	for _, e := range o.quiet {
		responses[e.Response]++
		longest = max(longest, e.Took)
	}
	return fmt.Sprintf("the API got %s; flood {%v}; quiet {%v} within %v",
		strings.Join(reached, " and "), o.flood, responses, longest.Round(time.Millisecond))
}

func atMost(n int) string {
	if n == unlimited {
		return "no limit"
	}
	return fmt.Sprint("at most ", n)
}
