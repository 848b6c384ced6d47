package admission

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

const ms = time.Millisecond

func wantAllServed(t *testing.T, who string, callers []*caller) {
	t.Helper()
	if got := total(callers); got.inTime == 0 || got.inTime != got.sent() {
		t.Errorf("%s: %+v, want all in time", who, got)
	}
}

func wantServed(t *testing.T, callers []*caller, atLeast float64) {
	t.Helper()
	if got := total(callers); float64(got.inTime) < atLeast || got.late > got.sent()/100 {
		t.Errorf("%+v, want %.0f in time and at most 1%% late", got, atLeast)
	}
}

func TestASurgeIsServedAtCapacity(t *testing.T) {
	shorttest.Skip(t)
	for _, timeout := range []time.Duration{50 * ms, 100 * ms, time.Second} {
		for _, flows := range []int{1, 4, 64} {
			for _, load := range []float64{2, 3} {
				t.Run(fmt.Sprintf("%v, %d flows, %vx", timeout, flows, load), func(t *testing.T) {
					s := newSim(t)
					flood, quiet := s.add(flows, load*s.capacity(1), timeout), s.add(1, 20, timeout)
					s.run(3 * time.Second)
					after := s.add(flows, s.capacity(1)/2, timeout)
					s.run(2 * time.Second)
					s.finish()
					possible := (6 - load) / 5 // after paying for the rejections
					wantServed(t, flood, 0.95*possible*3*s.capacity(1))
					wantAllServed(t, "the quiet caller", quiet)
					wantServed(t, after, 0.98*float64(total(after).sent()))
				})
			}
		}
	}
}

// The flood's backlog after each stop would make a round long enough to miss the deadline.
func TestAQuietCallerIsServedNextToAFarLargerFlood(t *testing.T) {
	for _, load := range []float64{4, 5.5} {
		s := newSim(t)
		s.stopEvery, s.stopFor = 500*ms, 40*ms
		s.add(8, load*s.capacity(1), 100*ms)
		quiet := s.add(1, 100, 100*ms)
		s.run(3 * time.Second)
		s.finish()
		wantAllServed(t, "the quiet caller", quiet)
	}
}

func TestANodeAdaptsWhenItLosesCPUTime(t *testing.T) {
	s := newSim(t)
	rate := 0.7 * s.capacity(1)
	before := s.add(4, rate, 100*ms)
	s.run(time.Second)
	s.finish()
	s.callTime *= 3
	during := s.add(4, rate, 100*ms)
	s.run(3 * time.Second)
	s.finish()
	wantAllServed(t, "with the whole CPU", before)
	wantServed(t, during, 0.7*3*s.capacity(1))
}

func TestABurstThatFitsItsTimeoutIsServed(t *testing.T) {
	for _, timeout := range []time.Duration{100 * ms, time.Second} {
		s := newSim(t)
		s.add(4, 3*s.capacity(1), timeout) // an earlier overload must leave no trace
		s.run(2 * time.Second)
		s.run(2 * time.Second)
		burst := s.add(1, 0, timeout)
		arrived := s.now
		for range int(0.7 * timeout.Seconds() * s.capacity(1)) {
			s.arrive(burst[0], arrived)
		}
		s.finish()
		wantAllServed(t, timeout.String(), burst)
	}
}

// These callers always have calls queued, but they slow down by themselves.
func TestCallersThatWaitForResponsesAreNotRejected(t *testing.T) {
	s := newSim(t)
	callers := s.add(3, 0, 100*ms, func(c *caller) { c.window = 100 })
	s.run(2 * time.Second)
	wantAllServed(t, "at first", callers)

	s.callers, s.now = callers, s.now.Add(200*ms)
	s.run(3 * time.Second)
	for _, c := range callers {
		c.outcomes = outcomes{}
	}
	s.callers = callers
	s.run(2 * time.Second)
	s.finish()
	wantAllServed(t, "some seconds after a pause", callers)
}

func TestWaitingForOthersIsNoOverload(t *testing.T) {
	for name, remote := range map[string]time.Duration{"a distant peer": 5 * ms, "a failover": 90 * ms, "a frozen peer": 101 * ms} {
		s := newSim(t)
		waiting := s.add(2, 0.4*s.capacity(1), 100*ms, func(c *caller) { c.remote = remote })
		others := s.add(2, 0.4*s.capacity(1), 100*ms)
		s.run(2 * time.Second)
		s.finish()
		wantAllServed(t, name, others)
		if got := total(waiting); got.rejected > 0 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// Envoy sends the timeout of all its tries, and cancels each try sooner.
func TestCallersThatGiveUpEarlyAreServed(t *testing.T) {
	s := newSim(t)
	flood := s.add(16, 2*s.capacity(1), time.Second, func(c *caller) { c.givesUp = 300 * ms })
	s.run(5 * time.Second)
	s.finish()
	wantServed(t, flood, 0.7*5*s.capacity(1))
	if got := total(flood); got.causes[Canceled] == 0 {
		t.Errorf("%+v, want the first calls that were given up to be rejected as canceled", got)
	}
}

func TestCallersThatSendAgainAtOnceAreServed(t *testing.T) {
	for _, window := range []int{100, 200, 250} {
		s := newSim(t)
		callers := s.add(4, 0, 100*time.Millisecond, func(c *caller) { c.window = window })
		s.run(5 * time.Second)
		s.finish()
		if got := total(callers); float64(got.inTime) < 0.6*5*s.capacity(1) || got.late > got.sent()/100 {
			t.Errorf("%d calls in flight on each connection: %+v", window, got)
		}
	}
}

func TestAGatewayGetsMoreThanAnEqualShareNextToManyFloods(t *testing.T) {
	s := newSim(t)
	floods := s.add(50, 0, DefaultTimeout, func(c *caller) { c.window = 80 })
	s.run(time.Second)
	s.callers = floods
	gateway := s.add(1, 0.1*s.capacity(1), 50*ms)
	s.run(2 * time.Second)
	s.finish()
	wantAllServed(t, "the gateway", gateway)
}

// After each stop, the gateway has nearly as many calls queued as a flood.
func TestABusyGatewayGoesAheadOfPatientFloods(t *testing.T) {
	s := newSim(t)
	s.stopEvery, s.stopFor = 200*ms, 30*ms
	floods := s.add(50, 0, DefaultTimeout, func(c *caller) { c.window = 80 })
	s.run(time.Second)
	s.callers = floods
	gateway := s.add(1, 0.15*s.capacity(1), 100*ms)
	s.run(1500 * ms)
	s.finish()
	wantAllServed(t, "the gateway", gateway)
}

func TestAGatewayWorksOffItsBacklogNextToManyFloods(t *testing.T) {
	s := newSim(t)
	s.stopEvery, s.stopFor = time.Second, 100*ms
	gateway := s.add(1, 0.1*s.capacity(1), DefaultTimeout)
	s.run(2500 * ms)
	s.callers = gateway
	s.add(50, 0, DefaultTimeout, func(c *caller) { c.window = 50 })
	s.run(4 * time.Second)
	s.finish()
	wantAllServed(t, "the gateway", gateway)
	if got := total(gateway).slowest; got > 400*ms {
		t.Errorf("a call took %v", got)
	}
}

// The stream sends more messages than any flood gets calls served, but they take less CPU time.
func TestAStreamOfSingleChecksIsServedNextToFloods(t *testing.T) {
	s := newSim(t)
	s.stopEvery, s.stopFor = 100*ms, 75*ms
	s.add(8, 0, time.Second, func(c *caller) { c.window = 80 })
	stream := s.add(1, 0.3*s.capacity(1)/4, time.Second, func(c *caller) { c.streamed = true })
	s.run(10 * time.Second)
	s.finish()
	wantAllServed(t, "the stream", stream)
}

func TestABusyNodeSpendsLittleOnEndingRounds(t *testing.T) {
	s := newSim(t)
	s.callTime, s.otherWork, s.trips = 20*time.Microsecond, 200*time.Microsecond, 0
	callers := s.add(8, 0, time.Second, func(c *caller) { c.window = 32 })
	s.run(2 * time.Second)
	s.finish()
	wantServed(t, callers, 0.9*2*s.capacity(1))
}

// floodWithBatches has eight callers send batches of 1,000 checks, next to one with small batches.
func (s *sim) floodWithBatches(load float64, d time.Duration) (flood, small []*caller) {
	s.trips = 0
	flood = s.add(8, load*s.capacity(1000), time.Second, func(c *caller) { c.checks = 1000 })
	small = s.add(1, 100, time.Second, func(c *caller) { c.checks = 8 })
	s.run(d)
	s.finish()
	return flood, small
}

func TestAFloodOfBatchesLeavesAnswersUseful(t *testing.T) {
	for _, processors := range []int{1, 2} {
		for _, load := range []float64{1.2, 3} {
			s := newSim(t)
			s.processors = processors
			flood, small := s.floodWithBatches(load, 5*time.Second)
			wantServed(t, flood, 0.9*5*s.capacity(1000))
			wantAllServed(t, "the small caller", small)
			if got := total(small).slowest; got > 10*ms {
				t.Errorf("%d processors, %vx: a small call took %v", processors, load, got)
			}
		}
	}
}

// A container that may use half a processor is stopped for 75 ms of each 100 ms while two threads run.
func TestANodeThatIsStoppedAgainAndAgainAnswersInTime(t *testing.T) {
	s := newSim(t)
	s.processors, s.stopEvery, s.stopFor = 2, 100*ms, 75*ms
	flood, small := s.floodWithBatches(0.75, 10*time.Second)
	most := 10 * s.capacity(1000) / 4
	if got := total(flood); float64(got.inTime) < 0.9*most || float64(got.late) > most/100 {
		t.Errorf("%+v; the node can serve %.0f", got, most)
	}
	wantAllServed(t, "the small caller", small)
}

func TestNothingIsRefusedAfterAPause(t *testing.T) {
	s := newSim(t)
	s.processors, s.stopEvery, s.stopFor = 2, 10*time.Second, 300*ms
	flood, small := s.floodWithBatches(0.8, time.Minute)
	wantAllServed(t, "the batches", flood)
	wantAllServed(t, "the small caller", small)
}

func TestQueuedBytesAreLimited(t *testing.T) {
	var q queue
	now, size := time.Unix(1e9, 0), backlog{cost: 100, calls: 1, bytes: 8 << 20}
	for i, want := range []int{8, 8, 8, 8, 0} {
		r := &Request{Flow: new(Flow), Arrived: now, Timeout: time.Hour}
		for range 10 {
			if outcome, _ := q.judge(r, size, now); outcome == Admitted {
				q.push(&job{request: r}, size, now)
			}
		}
		if got := r.Flow.backlog.calls; got != want {
			t.Errorf("flow %d has %d calls queued, want %d", i, got, want)
		}
	}
}

func TestCallsAreRejectedOnArrivalRatherThanInTheQueue(t *testing.T) {
	s := newSim(t)
	flood := s.add(4, 2*s.capacity(1), 100*ms)
	s.run(3 * time.Second)
	s.finish()
	if got := total(flood); got.causes[LongQueue] < got.rejected*3/4 {
		t.Errorf("%+v, want most rejections for a long queue", got)
	}
}

// The node has time to start every call, but it shares its CPU with a peer that can finish only half.
func TestANodeStartsNoMoreCallsThanItCanFinish(t *testing.T) {
	s := newSim(t)
	s.otherWork, s.peerTime = 3*ms, 10*s.callTime
	callers := s.add(4, s.capacity(1)/5, 100*ms)
	s.run(10 * time.Second)
	s.finish()
	wantServed(t, callers, 0.9*10*s.capacity(1)/10)
	if got := total(callers); got.causes[InFlight] < got.rejected*3/4 {
		t.Errorf("%+v, want most rejections for calls in flight", got)
	}
}

func TestLateCallsWithAShortTimeoutDontAffectPatientOnes(t *testing.T) {
	s := newSim(t)
	s.stopEvery, s.stopFor = 50*ms, 20*ms
	hasty := s.add(1, 0.1*s.capacity(1), 20*ms)
	patient := s.add(12, 0, time.Second, func(c *caller) { c.window = 150 })
	s.run(3 * time.Second)
	s.finish()
	wantAllServed(t, "the patient callers", patient)
	if total(hasty).rejected == 0 {
		t.Error("the node was never overloaded")
	}
}

func TestAQueuedCallIsRejectedBeforeItsTimeout(t *testing.T) {
	s := newSim(t)
	s.callTime = time.Millisecond
	callers := s.add(32, 0, 400*ms, func(c *caller) { c.window = 20 })
	for range 200 {
		s.round()
		for _, c := range s.calls {
			if waited := s.now.Sub(c.request.Arrived); c.worked == 0 && waited > c.request.Timeout {
				t.Fatalf("a call is still queued after %v", waited)
			}
		}
	}
	if total(callers).causes[QueueTimeout] == 0 {
		t.Error("every call had its turn in time")
	}
}

// No flow is quiet here, because the floods' calls are still in their sockets.
func TestAGatewayThatTheNodeKeepsUpWithMayWaitLonger(t *testing.T) {
	now := time.Unix(1e9, 0)
	for besideFloods, want := range map[bool]Outcome{false: ReadLate, true: Admitted} {
		q := queue{budget: minBudget, rejectedAt: now}
		r := &Request{Flow: new(Flow), Arrived: now.Add(-80 * ms), Timeout: 100 * ms, besideFloods: besideFloods}
		q.tolerances.of(r).lower(now)
		if got, quiet := q.judge(r, backlog{cost: callCost, calls: 1}, now); got != want || quiet {
			t.Errorf("next to floods is %v: got %v, and quiet is %v", besideFloods, got, quiet)
		}
	}
}

func TestRetriesGoAheadOfTheFloodOnTheirConnection(t *testing.T) {
	s := newSim(t)
	flood := s.add(1, 2*s.capacity(1), 100*ms)
	retries := s.add(1, 0.05*s.capacity(1), 100*ms, func(c *caller) { c.retried, c.flow = true, flood[0].flow })
	s.run(3 * time.Second)
	s.finish()
	wantAllServed(t, "the retries", retries)
}

func TestAFloodThatTakesABreakIsStillAFlood(t *testing.T) {
	s := newSim(t)
	floods := s.add(50, 0, DefaultTimeout, func(c *caller) { c.window = 80 })
	s.run(3 * time.Second)
	s.finish()
	s.callers = floods
	gateway := s.add(1, 0.1*s.capacity(1), 50*ms)
	s.run(time.Second)
	s.finish()
	wantServed(t, gateway, 0.9*float64(total(gateway).sent()))
}

func TestAnOverloadedNodeRejectsOnArrivalWhatHasWaitedBeyondTheTolerance(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, c := range []struct {
		lastRejection, waited time.Duration
		want                  Outcome
	}{{0, 60 * ms, Admitted}, {0, 70 * ms, ReadLate}, {time.Minute, 70 * ms, Admitted}} {
		q := queue{budget: minBudget, rejectedAt: now.Add(-c.lastRejection)}
		r := &Request{Flow: new(Flow), Arrived: now.Add(-c.waited), Timeout: 100 * ms}
		q.tolerances.of(r).lower(now) // to 61%
		if got, _ := q.judge(r, backlog{cost: callCost, calls: 1}, now); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// Reading the floods and collecting their garbage make each round long, so the budget falls to its minimum.
func TestAGatewayKeepsUpWhenFloodsMakeRoundsLong(t *testing.T) {
	s := newSim(t)
	gateway := s.add(1, 0.15*s.capacity(1), DefaultTimeout)
	s.run(2500 * ms)
	s.callers, s.otherWork = gateway, 25*ms
	floods := s.add(50, 0, time.Minute, func(c *caller) { c.window = 50 })
	s.run(10 * time.Second)
	wantServed(t, floods, 1000)
	s.finish()
	wantAllServed(t, "the gateway", gateway)
	if got := total(gateway).slowest; got > 400*ms {
		t.Errorf("a call took %v", got)
	}
}

func TestARejectionDoesNotWaitForItsFlowsTurn(t *testing.T) {
	s := newSim(t)
	callers := s.add(200, 0, 400*time.Millisecond, func(c *caller) { c.checks = 500 })
	for _, c := range callers {
		s.arrive(c, s.now)
	}
	// These flows are ahead in the order of turns, and keep the node busy for seconds.
	for _, call := range s.calls[:199] {
		call.request.Timeout = time.Minute
	}
	s.callTime = time.Millisecond
	s.run(400 * time.Millisecond)
	if last := callers[199]; last.rejected != 1 {
		t.Errorf("at its deadline: %+v", last.outcomes)
	}
}
