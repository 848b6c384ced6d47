package surge

import (
	"context"
	"fmt"
	"math"
	"os"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/wire"
)

const keysPerPhase = 2000

// keysOf returns the API keys of one phase of a load. Phases share no keys, so the nodes' counts
// can be read for each phase after the whole surge.
func keysOf(load string, phase int) []string {
	keys := make([]string, keysPerPhase)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s-%d-%04d", load, phase, i)
	}
	return keys
}

// Sent describes the calls that were scheduled in one phase.
type Sent struct {
	Tally
	ServedByKey []int
	Late        int           // calls that started after more than a tenth of their deadline
	CPU         time.Duration // of the sending process
}

// An openLoop sends calls on a schedule, whether or not earlier calls have ended. Unlike load.Open
// it needs no goroutine for each call, and changes its rate without letting the nodes catch up.
type openLoop struct {
	gateway          *gateway
	name             string // see keysOf
	period, deadline time.Duration

	inFlight sync.WaitGroup
	mu       sync.Mutex // guards the Tally and ServedByKey of all phases
}

// run sends one phase for each rate, and returns when all calls have ended.
func (l *openLoop) run(ctx context.Context, rates []float64) []Sent {
	phases := make([]Sent, len(rates))
	start := time.Now()
	for i, rate := range rates {
		before, _ := process.CPU(os.Getpid()) // fails only on systems that can't run a surge
		l.sendPhase(ctx, &phases[i], keysOf(l.name, i), start, rate)
		after, _ := process.CPU(os.Getpid())
		phases[i].CPU = after - before
		start = start.Add(l.period)
	}
	l.inFlight.Wait()
	return phases
}

func (l *openLoop) sendPhase(ctx context.Context, sent *Sent, keys []string, start time.Time, rate float64) {
	sent.ServedByKey = make([]int, len(keys))
	calls := int(math.Ceil(rate * l.period.Seconds()))
	for serial := 0; serial < calls && ctx.Err() == nil; serial++ {
		due := start.Add(time.Duration(float64(serial) * float64(time.Second) / rate))
		if early := time.Until(due); early > 0 {
			time.Sleep(max(early, time.Millisecond)) // so that calls share system calls
		}
		if time.Since(due) > l.deadline/10 {
			sent.Late++
		}
		key := serial % len(keys)
		call := l.gateway.path.call(keys[key], serial, due.Add(l.deadline))
		call.Done = func(outcome wire.Outcome, err error) { l.record(sent, key, outcome, err) }
		l.inFlight.Add(1)
		l.gateway.client(serial).Send(call)
	}
}

func (l *openLoop) record(sent *Sent, key int, outcome wire.Outcome, err error) {
	defer l.inFlight.Done()
	l.mu.Lock()
	defer l.mu.Unlock()
	sent.add(outcome, err)
	if outcome == wire.Served {
		sent.ServedByKey[key]++
	}
}
