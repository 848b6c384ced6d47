package admission

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/racetest"
)

type slowPoller struct{ round time.Duration }

func (slowPoller) Close() {}

func (p slowPoller) Poll(bool) time.Duration {
	time.Sleep(p.round)
	return 0
}

func TestRejectionsAreHeldAndThenSpreadOverRounds(t *testing.T) {
	for _, cost := range []int{ParsedHTTP, UnparsedHTTP} {
		racetest.Bubble(t, func(t *testing.T) {
			const rounds, round = 5, 2 * ms
			c := New(slowPoller{round})
			c.queue.rejectedAt = time.Now()
			c.overloaded.Store(true)
			perRound := runtime.GOMAXPROCS(0) * heldBudget / cost
			var sent atomic.Int64
			var responses sync.WaitGroup
			defer time.Sleep(time.Second) // for the last round
			defer responses.Wait()
			for range rounds * perRound {
				responses.Go(func() {
					c.HoldResponse(&Request{Arrived: time.Now(), Timeout: 600 * ms, outcome: LongQueue}, cost)
					sent.Add(1)
				})
			}
			c.HoldResponse(&Request{Arrived: time.Now(), Timeout: 600 * ms}, cost) // was admitted, so takes no time
			time.Sleep(300*ms - round/2)
			for i := range rounds + 1 {
				if got := int(sent.Load()); got != i*perRound {
					t.Errorf("cost %d: %d responses after %d rounds, want %d", cost, got, i, i*perRound)
				}
				time.Sleep(round)
			}
		})
	}
}

func TestADenialWaitsOnlyForItsTurn(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		const round = 2 * ms
		c, began := New(slowPoller{round}), time.Now()
		c.queue.rejectedAt = began
		c.overloaded.Store(true)
		defer time.Sleep(time.Second) // for the last round
		for range 3 * runtime.GOMAXPROCS(0) * heldBudget / ParsedHTTP {
			r := &Request{Arrived: time.Now(), Timeout: 600 * ms}
			if c.Bypass(r); c.AwaitTurn(r) != Admitted || r.FoundBusy() {
				t.Fatal("the request was rejected or queued")
			}
			c.HoldResponse(r, ParsedHTTP)
		}
		if took := time.Since(began); took != 2*round {
			t.Errorf("the denials of three rounds took %v", took)
		}
	})
}

func TestReadsAreHeldOnlyInALongRound(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		poller := make(manualPoller)
		c := New(poller)
		defer close(poller)
		perRound := runtime.GOMAXPROCS(0) * heldBudget / readCost
		var done atomic.Int64
		read := func() {
			for range 3 * perRound {
				go func() {
					c.HoldIfBehind()
					done.Add(1)
				}()
			}
		}
		wantDone := func(when string, rounds int) {
			if synctest.Wait(); int(done.Swap(0)) != rounds*perRound {
				t.Errorf("%s: want %d reads to go on", when, rounds*perRound)
			}
		}
		c.endRoundSoon()
		time.Sleep(farBehind)
		read()
		wantDone("in a short round", 3)
		time.Sleep(ms)
		read()
		wantDone("in a long round", 1)
		poller <- 0
		wantDone("in the next round", 1)
	})
}

func TestAConnectionIsHeldAfterItsRejections(t *testing.T) {
	for name, c := range map[string]struct {
		callsPerRead, rejectEvery, perRound int
		waited, timeout                     time.Duration
	}{
		"a flood":                        {100, 1, 64, 30 * ms, 100 * ms},
		"half of the calls rejected":     {100, 2, 128, 0, 100 * ms},
		"a flood that is behind":         {100, 1, 128, 30 * ms, 50 * ms},
		"a patient flood that is behind": {100, 1, 128, 50 * ms, DefaultTimeout},
		"a connection out of streams":    {512, 1, 512, 0, 100 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
			racetest.Bubble(t, func(t *testing.T) {
				poller := make(manualPoller)
				node := New(poller)
				socket := node.newSocket(nil, nil)
				var calls atomic.Int64
				var reader sync.WaitGroup
				defer time.Sleep(time.Second) // for the last round
				defer reader.Wait()
				defer close(poller)
				reader.Go(func() {
					for i := range 10_000 {
						if i%c.callsPerRead == 0 {
							socket.meter.noteEmptied()
						}
						if cost := socket.meter.take(); cost > 0 {
							node.hold(cost)
						}
						now := time.Now()
						r := &Request{Arrived: now.Add(-c.waited), Timeout: c.timeout}
						if i%c.rejectEvery == 0 {
							r.outcome = LongQueue
						}
						socket.meter.noteCall(r, now)
						calls.Add(1)
					}
				})
				for round := range 8 { // it takes four to see that a connection is crowded
					synctest.Wait()
					if got := int(calls.Swap(0)); round > 4 && got != c.perRound {
						t.Errorf("round %d read %d calls, want %d", round, got, c.perRound)
					}
					poller <- 0
				}
			})
		})
	}
}

// A manualPoller ends a round for each value that it gets.
type manualPoller chan time.Duration

func (manualPoller) Close()                    {}
func (p manualPoller) Poll(bool) time.Duration { return <-p }
