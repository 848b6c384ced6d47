// Package surge sends real nodes more single calls than they can serve, and measures what happens
// to those calls, to other callers and to the cluster. bench/README.md describes the method.
//
// The nodes run on one core, and the load generator runs on another, in a process of its own. The
// quiet gateway and the probes run in the calling process, so they don't queue in the generator.
package surge

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/process"
)

const (
	setupTimeout = time.Minute // for each step before and after the phases
	quietRate    = 50          // calls a second
)

// ErrCannotPin means that this machine can't give the nodes and the load generator separate cores.
var ErrCannotPin = errors.New("a surge needs Linux, at least two cores, and taskset from util-linux")

// Config says which surge to run.
type Config struct {
	Plan   Plan
	Path   Path
	Sluice string // the binary
	Dir    string // for the nodes' files and logs; must exist

	// Profiles is the start of the file names for the nodes' CPU profiles. "" records none.
	Profiles string
}

// ControlPhase is the name of a control's only phase.
const ControlPhase = "control"

// Control returns the surge that shows whether the load generator keeps up. It sends the highest
// rate of c to a single node that has the core to itself.
func (c Config) Control(capacity float64) Config {
	c.Plan.Phases = []Phase{{Name: ControlPhase, Times: slices.Max(c.Plan.rates(1))}}
	c.Plan.Nodes, c.Plan.BusyLoops = 1, 0
	c.Plan.Capacity = capacity
	c.Plan.For /= 2
	c.Profiles = ""
	return c
}

// A Result is what a surge measured. Its slices have one element for each phase.
type Result struct {
	Flood
	Balances  []Balance
	Quiet     []Sent // the calls of the quiet gateway
	Probes    Tally  // of /readyz
	Failovers int    // elections, membership changes and lost partitions, summed over all nodes
}

// Run starts new nodes, measures one surge, and stops the nodes. It fails if a node was set aside.
func Run(ctx context.Context, c Config) (r Result, err error) {
	cores := process.Cores()
	if _, err := exec.LookPath("taskset"); err != nil || len(cores) < 2 {
		return r, ErrCannotPin
	}
	nodes, err := startCluster(ctx, c, cores[len(cores)-1])
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, nodes.CheckNoneSetAside(), nodes.stop()) }()
	before, err := nodes.failoverEvents(ctx)
	if err != nil {
		return r, err
	}
	generator, err := startGenerator(ctx, cores[0], job{Plan: c.Plan, Path: c.Path, Addresses: nodes.addresses(c.Path)})
	if err != nil {
		return r, err
	}
	defer generator.Stop()
	if r, err = c.runPhases(ctx, nodes, generator); err != nil {
		return r, err
	}
	if dead := nodes.Dead(); dead != "" {
		return r, errors.New(dead)
	}
	if err := nodes.stopLoops(); err != nil {
		return r, err
	}
	if r.Balances, err = readBalances(ctx, nodes.Nodes[0].Address(), r.Phases); err != nil {
		return r, err
	}
	after, err := nodes.failoverEvents(ctx)
	r.Failovers = int(after - before)
	return r, err
}

// startGenerator returns when the generator knows the capacity and is ready for the first phase.
func startGenerator(ctx context.Context, core int, j job) (*process.Worker, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	generator, err := process.StartWorker(ctx, process.OnCore(core, self, GenerateCommand)...)
	if err != nil {
		return nil, err
	}
	if err := generator.Call(j, new(struct{})); err != nil {
		generator.Stop()
		return nil, err
	}
	return generator, nil
}

// runPhases runs the flood, the quiet gateway and the probes at the same time.
func (c Config) runPhases(ctx context.Context, nodes *cluster, generator *process.Worker) (r Result, err error) {
	quiet, err := c.connectQuietGateway(ctx, nodes)
	if err != nil {
		return r, err
	}
	defer quiet.close()
	loop := openLoop{gateway: quiet, name: "quiet", period: c.Plan.For, deadline: c.Plan.Deadline}
	probing, stopProbing := context.WithCancel(ctx)
	var others sync.WaitGroup
	var profileErr error
	others.Go(func() { r.Quiet = loop.run(ctx, slices.Repeat([]float64{quietRate}, len(c.Plan.Phases))) })
	others.Go(func() { r.Probes = probeReadiness(probing, nodes.probeAddresses(), c.Plan.patience()) })
	if c.Profiles != "" {
		others.Go(func() { profileErr = nodes.Profile(ctx, c.Profiles, time.Duration(len(c.Plan.Phases))*c.Plan.For) })
	}
	err = generator.Call(struct{}{}, &r.Flood)
	stopProbing()
	others.Wait()
	return r, errors.Join(err, profileErr)
}

// connectQuietGateway connects from another source address than the flood's, which is 127.0.0.1.
func (c Config) connectQuietGateway(ctx context.Context, nodes *cluster) (*gateway, error) {
	conns := c.Plan.Nodes
	if c.Path == Auth {
		conns += int(quietRate * c.Plan.Deadline.Seconds())
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	return connect(ctx, c.Path, dialer, nodes.addresses(c.Path), conns)
}
