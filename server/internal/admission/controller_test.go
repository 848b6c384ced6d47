package admission

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster"
)

// Rounds of the real poller take no virtual time, so nothing may be rejected.
func TestAnIdleNodeStartsEverythingAndKeepsNothing(t *testing.T) {
	for _, closed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := New(NewPoller())
			defer c.Close()
			if closed {
				c.Close()
			}
			var flows [7]Flow
			var calls sync.WaitGroup
			for i := range 2 * maxCalls {
				r := &Request{Context: t.Context(), Flow: &flows[i%len(flows)], Arrived: time.Now(), Timeout: 10 * ms}
				checks := 1 + i%100/99*10_000
				r.Work = Work{Checks: checks, Bytes: 100}
				c.Submit(r)
				if i%3 == 0 {
					continue // gRPC may end a call before its handler runs
				}
				calls.Go(func() {
					if got, _ := r.Wait(); got != Admitted {
						t.Errorf("call %d: %v", i, got)
					}
					for range checks / cluster.TurnCalls / (i % 3) { // some batches end early
						r.Share()
					}
					r.Leave()
					r.End(true)
				})
			}
			c.awaitRoom(&flows[0])
			calls.Wait()
			synctest.Wait()
			if c.Queued() != 0 || c.queue.backlog != (backlog{}) || c.queue.pace.inFlight.Load() != 0 || c.pacing.Load() {
				t.Errorf("left behind: %+v, %d in flight", c.queue.backlog, c.queue.pace.inFlight.Load())
			}
		})
	}
}

func TestAnIdleNodeRejectsACallThatHasWaitedInItsSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(NewPoller())
		defer c.Close()
		for _, waited := range []time.Duration{80 * ms, 95 * ms, 80 * ms} {
			r := &Request{Context: t.Context(), Flow: new(Flow), Arrived: time.Now().Add(-waited), Timeout: 100 * ms}
			if got, want := c.AwaitTurn(r) == Admitted, waited == 80*ms; got != want {
				t.Errorf("after %v: admitted is %v", waited, got)
			}
		}
	})
}

func TestOnePauseIsNoOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(NewPoller())
		defer c.Close()
		c.pacing.Store(true) // the node never catches up
		for i, step := range []struct {
			after time.Duration
			want  Outcome
		}{{0, Paused}, {5 * ms, Paused}, {200 * ms, ReadLate}, {900 * ms, ReadLate}, {time.Minute, Paused}} {
			time.Sleep(step.after)
			r := &Request{Context: t.Context(), Flow: new(Flow), Arrived: time.Now().Add(-300 * ms), Timeout: 250 * ms}
			if got := c.AwaitTurn(r); got != step.want {
				t.Errorf("call %d: got %v, want %v", i, got, step.want)
			}
		}
	})
}

func TestRepeatedPausesAreNoOverloadIfTheNodeCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(NewPoller())
		defer c.Close()
		for i := range 20 {
			r := &Request{Context: t.Context(), Flow: new(Flow), Arrived: time.Now().Add(-80 * ms), Timeout: 50 * ms}
			if got := c.AwaitTurn(r); got != Paused {
				t.Errorf("pause %d: %v", i, got)
			}
			time.Sleep(100 * ms)
		}
	})
}

func TestARoundStartsHalfAsManyAcquisitionsAsChecks(t *testing.T) {
	started := func(acquires bool) (calls int) {
		synctest.Test(t, func(t *testing.T) {
			c := New(NewPoller())
			defer c.Close()
			c.pacing.Store(true) // the round never ends
			for ; ; calls++ {
				r := &Request{Context: t.Context(), Flow: new(Flow), Arrived: time.Now(), Timeout: time.Second, Acquires: acquires}
				if c.Submit(r); r.FoundBusy() {
					return
				}
			}
		})
		return calls
	}
	if checks, acquisitions := started(false), started(true); checks == 0 || checks != 2*acquisitions {
		t.Errorf("%d checks, %d acquisitions", checks, acquisitions)
	}
}

func TestCallsInAStreamAreWeighedByTheirKeys(t *testing.T) {
	started := func(w Work) (calls int) {
		synctest.Test(t, func(t *testing.T) {
			c := New(NewPoller())
			defer c.Close()
			c.pacing.Store(true) // the round never ends
			for stream := c.NewStream(nil); ; calls++ {
				r := &Request{Context: t.Context(), Flow: new(Flow), Arrived: time.Now(), Timeout: time.Second, Work: w}
				if stream.SubmitCall(r); r.FoundBusy() {
					return
				}
			}
		})
		return calls
	}
	const unaryChecks = idleBudget / callCost
	for w, want := range map[Work]int{
		{Checks: 2}:                 unaryChecks,
		{Checks: 8}:                 unaryChecks / 4,
		{Checks: 1, Acquires: true}: unaryChecks,
		{Checks: 2, Acquires: true}: unaryChecks / 2,
	} {
		if got := started(w); got != want {
			t.Errorf("a round starts %d calls like %+v, want %d", got, w, want)
		}
	}
}

// A countingPoller counts the rounds, which take a millisecond on an overloaded node.
type countingPoller struct{ polls, yields atomic.Int64 }

func (*countingPoller) Close() {}

func (p *countingPoller) Poll(yield bool) {
	if p.polls.Add(1); yield {
		p.yields.Add(1)
		time.Sleep(ms)
	}
}

// submitAndWait has a node admit so many calls, one after another.
func submitAndWait(t *testing.T, c *Controller, calls int) {
	flow := new(Flow)
	for range calls {
		if got := c.AwaitTurn(&Request{Context: t.Context(), Flow: flow, Arrived: time.Now(), Timeout: time.Second}); got != Admitted {
			t.Fatal(got)
		}
		synctest.Wait()
	}
	time.Sleep(time.Second) // for the last round
}

func TestANodeWithTimeToSpareRarelyPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		poller := new(countingPoller)
		submitAndWait(t, New(poller), 1000)
		if polls, yields := poller.polls.Load(), poller.yields.Load(); polls > 5 || yields > 0 {
			t.Errorf("%d polls, of which %d yielded", polls, yields)
		}
	})
}

// Go may have many more processors than the system gives it CPU time for.
func TestRoundsFollowTheCPUTimeAndNotTheProcessors(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	synctest.Test(t, func(t *testing.T) {
		poller := new(countingPoller)
		submitAndWait(t, newOverloaded(poller), 5*minBudget/callCost)
		if polls, yields := poller.polls.Load(), poller.yields.Load(); polls < 4 || yields != polls {
			t.Errorf("%d polls, of which %d yielded", polls, yields)
		}
	})
}

func TestGoroutinesThatYieldLetTheRoundEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newOverloaded(slowPoller{ms}), time.Now()
		for range 10 * minBudget / yieldCost {
			c.Yield()
		}
		if took := time.Since(began); took < 5*ms {
			t.Errorf("the yields of ten rounds took %v", took)
		}
	})
}

// Most of each burst is admitted before the node begins to poll, so the poll's length says nothing.
func TestShortBurstsDontMakeANodeSeemFast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(slowPoller{ms / 10})
		for range 300 {
			for range idleBudget/callCost + 1 {
				c.Submit(&Request{Context: t.Context(), Flow: new(Flow), Arrived: time.Now(), Timeout: time.Second})
			}
			time.Sleep(100 * ms)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.queue.budget > idleBudget {
			t.Errorf("a round starts %d calls", c.queue.budget/callCost)
		}
	})
}
