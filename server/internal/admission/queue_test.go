package admission

import (
	"fmt"
	"testing"
	"time"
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

func TestALastingSurgeMostlyHasAShortQueue(t *testing.T) {
	for _, timeout := range []time.Duration{500 * ms, time.Second, DefaultTimeout} {
		s := newSim(t)
		flood := s.add(4, 2*s.capacity(1), timeout)
		s.run(timeout + time.Second)
		short := 0
		for range 100 {
			s.callers = flood
			if s.run(100 * ms); s.queue.backlog.calls <= int(2*shortQueue.Seconds()*s.capacity(1)) {
				short++
			}
		}
		if short < 75 {
			t.Errorf("with a timeout of %v, the queue was short in %d of 100 samples", timeout, short)
		}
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
}

func TestSequentialCallersAreSlowedDownByTheirRejections(t *testing.T) {
	s := newSim(t)
	flood := s.add(8, 0, 100*ms, func(c *caller) { c.window, c.sequential = 125, true })
	quiet := s.add(1, 50, 100*ms, func(c *caller) { c.sequential = true })
	s.run(3 * time.Second)
	s.finish()
	wantServed(t, flood, 0.5*3*s.capacity(1))
	wantAllServed(t, "the quiet caller", quiet)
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

func TestOtherWorkDoesNotStarveCalls(t *testing.T) {
	s := newSim(t)
	s.otherWork = 20 * ms
	callers := s.add(4, 0.3*s.capacity(1), time.Second)
	s.run(5 * time.Second)
	s.finish()
	wantAllServed(t, "the callers", callers)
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

func TestALongQueueIsRejectedOverSeveralRounds(t *testing.T) {
	s := newSim(t)
	callers := s.add(4, 0, time.Second)
	for i := range 1000 {
		s.arrive(callers[i%len(callers)], s.now)
	}
	s.now, s.cpu = s.now.Add(time.Second), 0
	for len(s.calls) > 0 {
		before := total(callers).rejected
		if s.round(); total(callers).rejected-before > 250 {
			t.Fatalf("one round has rejected %d calls", total(callers).rejected-before)
		}
	}
	if got := total(callers); got.rejected != 1000 || s.rounds > 10 {
		t.Errorf("after %d rounds: %+v", s.rounds, got)
	}
}
