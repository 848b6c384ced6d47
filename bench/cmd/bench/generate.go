package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/bench/internal/load"
	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/scenario"
)

// generateCommand is the first argument with which this program is the load generator of one contender. Each contender has its own
// process, so that it can be of another build, and so that its processor time is that of one client alone.
const generateCommand = "generate"

// An assignment is the first request to a generator: what to ask, and where.
type assignment struct {
	scenario.Contender
	Addrs []string
	HTTP  []string
}

// An order is each further request: one load.
type order struct {
	For   time.Duration
	Rate  float64 // calls a second of an open loop; 0: a closed loop
	Bound int     // see load.Open
}

// A loadResult answers an order.
type loadResult struct {
	Calls, Failed int    // as in load.Result
	Error         string // of one call that failed
	Denied        int    // decisions
	Elapsed       time.Duration
	CPU           time.Duration // of the generator
	Measures      sample        // those that need nothing of the target
}

// abusiveKeys is how many keys get a contender's abusive calls. They are of the tier free.
const abusiveKeys = 100

// A generator makes the load of one contender.
type generator struct {
	assignment
	way, bystander ask.Way
	keys           keys // the last abusiveKeys of them are the abusive ones
}

// generate reads an assignment and then orders from in, and answers each on out, until in ends.
func generate(in io.Reader, out io.Writer) error {
	defer runtime.KeepAlive(make([]byte, 32<<20)) // a heap as real callers have: without one Go collects all the time
	requests, answers := json.NewDecoder(in), json.NewEncoder(out)
	g := new(generator)
	if err := requests.Decode(&g.assignment); err != nil {
		return err
	}
	if err := g.prepare(); err != nil {
		return err
	}
	for answer := any(struct{}{}); ; {
		var o order
		if err := errors.Join(answers.Encode(answer), requests.Decode(&o)); err != nil {
			return err
		}
		answer = g.run(o)
	}
}

// prepare connects to the target and fills it.
func (g *generator) prepare() (err error) {
	g.keys = makeKeys(g.Keys + abusiveKeys)
	config := ask.Config{Via: g.Via, Addrs: g.Addrs, HTTP: g.HTTP, Conns: g.Conns, Workers: g.Workers, Tier: g.Tier, Timeout: g.Deadline}
	if g.way, err = ask.Connect(config); err != nil {
		return err
	}
	if g.Batch > 1 && (g.Abusive > 0 || !slices.Contains([]string{"call", "stream", "client", "ratelimit", "gubernator"}, g.Via)) {
		return errors.New("batch must be 1 with abusive keys, and with a way that asks for one key")
	}
	if g.Open.Bystander {
		config.Via = "client"
		if g.bystander, err = ask.Connect(config); err != nil {
			return err
		}
	}
	switch {
	case g.Lookup != ask.NoLookup:
		return g.prepareLookups()
	case g.Via == "client":
		return g.fill(g.way, 8, 1000)
	case g.Target == "sluice" || g.Target == "gateway":
		config.Via = "call"
		way, err := ask.Connect(config)
		if err != nil {
			return err
		}
		return g.fill(way, 8, 1000)
	case g.Target == "gubernator" || g.Target == "ratelimit":
		return g.fill(g.way, 1, 100) // nodes of Gubernator fail more, after half a second of waiting for each other
	}
	return nil
}

// fill has so many workers ask for each key once, in calls of batch keys, so that the target holds all keys before it is measured.
func (g *generator) fill(way ask.Way, workers, batch int) error {
	open, closeConnections := context.WithCancel(context.Background())
	defer closeConnections()
	errs := make([]error, workers)
	var all sync.WaitGroup
	for w := range workers {
		all.Go(func() {
			asker := way(open, w, g.Tier)
			for from := w * batch; from < g.Keys && errs[w] == nil; from += workers * batch {
				some := make([]string, min(batch, g.Keys-from))
				for i := range some {
					some[i] = g.keys.at(from + i)
				}
				ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
				denied, err := asker(ctx, some)
				cancel()
				if errs[w] = err; err == nil && denied > 0 && g.Lookup != ask.NoLookup {
					errs[w] = fmt.Errorf("%d keys were denied, so their lookups may have failed", denied)
				}
			}
		})
	}
	all.Wait()
	if err := cmp.Or(errs...); err != nil {
		return fmt.Errorf("filling: %w", err)
	}
	return nil
}

// run carries out an order.
func (g *generator) run(o order) loadResult {
	turn, end := context.WithCancel(context.Background())
	defer end()
	var denied atomic.Int64
	workers := 0
	newCall := func() load.Call {
		workers++
		return g.newCall(turn, workers, &denied)
	}
	deadline := g.Deadline
	if g.ClientTimeout {
		deadline = 0
	}
	var r, small load.Result
	var beside sync.WaitGroup
	if g.bystander != nil && o.Rate > 0 {
		beside.Go(func() { small = g.runBystander(turn, o.For) })
	}
	cpuBefore, _ := process.CPU(os.Getpid()) // bench has read that of the target, so this system has such clocks
	if o.Rate > 0 {
		r = load.Open{Rate: o.Rate, Poisson: g.Open.Poisson, Settle: g.Open.Settle, For: o.For, Deadline: deadline, Bound: o.Bound}.Run(turn, newCall)
	} else {
		r = load.Closed{Workers: g.Workers, For: o.For, Deadline: deadline}.Run(turn, newCall)
	}
	cpuAfter, _ := process.CPU(os.Getpid())
	beside.Wait()

	s := sample{"failed": float64(r.Failed)}
	if r.Calls > 0 {
		for name, q := range map[string]float64{"p50": 0.5, "p99": 0.99, "p999": 0.999, "longest": 1} {
			s[name] = r.Quantile(q).Seconds() * 1000
		}
	}
	if calls := small.Calls + small.Failed; calls > 0 {
		s["bystander"] = 100 * float64(small.Failed) / float64(calls)
	}
	result := loadResult{Calls: r.Calls, Failed: r.Failed, Denied: int(denied.Load()), Elapsed: r.Elapsed, CPU: cpuAfter - cpuBefore, Measures: s}
	if r.Err != nil {
		result.Error = r.Err.Error()
	}
	if small.Err != nil {
		result.Error += "; bystander: " + small.Err.Error()
	}
	return result
}

// newCall returns the call of worker i, which asks for keys at random and adds its denials to denied. Connections that the worker
// has for itself are closed when turn ends.
func (g *generator) newCall(turn context.Context, i int, denied *atomic.Int64) load.Call {
	usual, abusive := g.way(turn, i, g.Tier), g.way(turn, i, "free")
	batch := make([]string, g.Batch)
	return func(ctx context.Context) error {
		asker, first, count := usual, 0, g.Keys
		if g.Abusive > 0 && rand.Float64() < g.Abusive {
			asker, first, count = abusive, g.Keys, abusiveKeys
		}
		for k := range batch {
			batch[k] = g.keys.at(first + rand.IntN(count))
		}
		n, err := asker(ctx, batch)
		if n > 0 && err == nil {
			denied.Add(int64(n))
		}
		return err
	}
}

// runBystander has a Go client make 400 checks a second, beside an open loop whose calls count for period.
func (g *generator) runBystander(turn context.Context, period time.Duration) load.Result {
	asker := g.bystander(turn, 0, g.Tier) // it keeps no state for a single key, so workers can share it
	return load.Open{Rate: 400, Settle: g.Open.Settle, For: period, Deadline: g.Deadline}.Run(turn, func() load.Call {
		return func(ctx context.Context) error {
			_, err := asker(ctx, []string{g.keys.at(rand.IntN(g.Keys))})
			return err
		}
	})
}

// keys are keys of ask.KeyLength bytes in one string. So a worker reads slow memory once to get a key, and not twice.
type keys string

// makeKeys returns n different keys.
func makeKeys(n int) keys {
	text := make([]byte, 0, n*ask.KeyLength)
	for i := range uint64(n) {
		text = strconv.AppendUint(append(text, "sk_live_00000000"...), 1<<60+i, 16)
	}
	return keys(text)
}

func (k keys) at(i int) string { return string(k[i*ask.KeyLength:][:ask.KeyLength]) }
