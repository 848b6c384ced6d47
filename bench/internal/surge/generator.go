package surge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/bench/internal/load"
	"github.com/overten/sluice/bench/internal/wire"
)

// GenerateCommand is the first argument with which the running program must call Generate.
const GenerateCommand = "generate-surge"

const (
	closedLoopCallers = 64
	floodKeys         = "flood" // see keysOf
)

// A job is what the load generator is told to do.
type job struct {
	Plan      Plan
	Path      Path
	Addresses []string
}

// A Flood is the load generator's result.
type Flood struct {
	Capacity float64 // in calls a second
	Conns    int
	Phases   []Sent
	Leases   Leases
}

// Generate is the load generator's process. It reads a job from in, and writes an empty JSON object
// to out when it is ready. After the next value from in, it runs the phases and writes a Flood.
func Generate(ctx context.Context, in io.Reader, out io.Writer) (err error) {
	debug.SetGCPercent(800) // its heap is so small that it would collect garbage all the time
	requests, responses := json.NewDecoder(in), json.NewEncoder(out)
	var j job
	if err := requests.Decode(&j); err != nil {
		return err
	}
	var flood Flood
	if flood.Capacity, err = j.capacity(ctx); err != nil {
		return err
	}
	rates := j.Plan.rates(flood.Capacity)
	flood.Conns = j.Plan.conns(j.Path, slices.Max(rates)*j.Plan.Deadline.Seconds())
	g, err := connect(ctx, j.Path, net.Dialer{}, j.Addresses, flood.Conns)
	if err != nil {
		return err
	}
	defer g.close()
	keeper := &leaseKeeper{gateway: g, plan: j.Plan}
	if err := keeper.acquire(len(rates)); err != nil {
		return err
	}
	if err := errors.Join(responses.Encode(struct{}{}), requests.Decode(new(struct{}))); err != nil {
		return err
	}
	leases := make(chan Leases)
	go func() { leases <- keeper.run(ctx) }()
	loop := openLoop{gateway: g, name: floodKeys, period: j.Plan.For, deadline: j.Plan.Deadline}
	flood.Phases = loop.run(ctx, rates)
	flood.Leases = <-leases
	return responses.Encode(flood)
}

// capacity warms the nodes up. It then measures the calls a second in a closed loop, unless the
// plan has a capacity.
func (j job) capacity(ctx context.Context) (float64, error) {
	// All callers may be waiting for the same node.
	conns := j.Plan.conns(j.Path, float64(closedLoopCallers*len(j.Addresses)))
	g, err := connect(ctx, j.Path, net.Dialer{}, j.Addresses, conns)
	if err != nil {
		return 0, err
	}
	defer g.close()
	j.closedLoop(ctx, g, "warm-up", j.Plan.For/4)
	if j.Plan.Capacity > 0 {
		return j.Plan.Capacity, nil
	}
	r := j.closedLoop(ctx, g, "capacity", j.Plan.For)
	if r.Calls == 0 {
		return 0, errors.Join(errors.New("no call of the closed loop was served"), r.Err)
	}
	if r.Failed > 0 {
		fmt.Fprintf(os.Stderr, "the capacity may be too low, because %d of %d calls of the closed loop failed: %v\n", r.Failed, r.Failed+r.Calls, r.Err)
	}
	return float64(r.Calls) / r.Elapsed.Seconds(), nil
}

func (j job) closedLoop(ctx context.Context, g *gateway, name string, period time.Duration) load.Result {
	keys := keysOf(name, 0)
	var serials atomic.Int64
	call := func(context.Context) error {
		serial := int(serials.Add(1))
		deadline := time.Now().Add(j.Plan.patience())
		if outcome, err := wire.Do(g.client(serial), j.Path.call(keys[serial%len(keys)], serial, deadline)); outcome != wire.Served {
			return cmp.Or(err, errors.New("a call was rejected or timed out"))
		}
		return nil
	}
	return load.Closed{Workers: closedLoopCallers, For: period}.Run(ctx, func() load.Call { return call })
}
