// Package stack runs a gateway in front of three real nodes and a trivial API.
//
// Everything listens on the addresses that the files of deploy/gateways have as shipped, so those
// files run without being rewritten. That takes a network namespace (see [fleet.OwnLoopback]), and
// only one Stack can run in it at a time. A second Gateway needs [Stack.LaunchAt].
package stack

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/client"
)

// Address is where gateways listen as shipped.
const Address = "127.0.0.1:8080"

const (
	apiAddress    = "127.0.0.1:9000"
	behindAddress = "127.0.0.1:8081" // of `sluice gateway` in the simple setup
	gatewayAdmin  = "127.0.0.1:8090" // of `sluice gateway`
	nodeCount     = 3

	// startTimeout is far more than anything takes to start, so that a slow machine is no failure.
	startTimeout = time.Minute
)

// A Version is a build of Sluice with its gateway files.
type Version struct {
	Binary string // of sluice
	Files  string // a folder like deploy/gateways
}

// Config says what a Stack runs. All paths are absolute.
type Config struct {
	Version
	Dir      string // for logs and copies of the files; it is created if necessary
	Programs string // the folder with the gateways' executables: bin/gateways/current
	Clients  string // the TEST_DIR in which the tests of clients/ were prepared; only apps need it
	Policy   string // the text of the nodes' policy file
	ProbeKey string // a key that Policy always allows, to find out whether a gateway is ready
}

// A Stack is three nodes and the API.
type Stack struct {
	config Config
	fleet  *fleet.Fleet
	api    *process.Child
}

// Start starts the API and the nodes, and waits until the cluster has settled. The running program
// must pass its arguments to [RunChild].
func Start(ctx context.Context, c Config) (*Stack, error) {
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, err
	}
	nodes, err := fleet.New(fleet.Config{Binary: c.Binary, Dir: c.Dir, Nodes: nodeCount, Policy: c.Policy, Tokens: true, Standard: true, Ready: startTimeout})
	if err != nil {
		return nil, err
	}
	s := &Stack{config: c, fleet: nodes}
	if s.api, err = process.Start(context.WithoutCancel(ctx), apiCommand); err == nil {
		err = s.StartNodes(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// RunChild reports whether args are those of a process that this package has started. If so, it has
// done that process's job.
func RunChild(args []string) (ran bool, err error) {
	switch {
	case len(args) == 1 && args[0] == apiCommand:
		return true, runAPI()
	case len(args) == 2 && args[0] == httplimitCommand:
		return true, runHTTPLimit(args[1])
	case len(args) == 2 && args[0] == allowanceCommand:
		return true, runHTTPLimit(args[1], client.WithAllowance(client.Allowance{}))
	}
	return false, nil
}

// Close stops the nodes and the API. Logs stay.
func (s *Stack) Close() error {
	err := s.fleet.Close()
	if s.api != nil {
		err = errors.Join(err, s.api.Stop())
	}
	return err
}

// StartNodes starts the nodes that do not run, and waits until the cluster has settled.
func (s *Stack) StartNodes(ctx context.Context) error {
	errs := make([]error, nodeCount)
	var starts sync.WaitGroup
	for i, n := range s.fleet.Nodes {
		if !n.Answers() {
			starts.Go(func() { errs[i] = n.Start(ctx) })
		}
	}
	starts.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return s.fleet.Settle(ctx)
}

// StopNodes kills the nodes that run.
func (s *Stack) StopNodes() error {
	var errs []error
	for _, n := range s.fleet.Nodes {
		errs = append(errs, n.Kill())
	}
	return errors.Join(errs...)
}

// Nodes returns the nodes, running or not.
func (s *Stack) Nodes() []*fleet.Node { return s.fleet.Nodes }

// RestartNodes has one node after the other leave and start again, and lets the cluster settle
// after each.
func (s *Stack) RestartNodes(ctx context.Context) error {
	for _, n := range s.fleet.Nodes {
		stop, cancel := context.WithTimeout(ctx, startTimeout)
		err := n.Stop(stop)
		cancel()
		if err != nil {
			return err
		}
		if err := s.StartNodes(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Crashed returns an error if a node has ended by itself.
func (s *Stack) Crashed() error {
	if dead := s.fleet.Dead(); dead != "" {
		return errors.New(dead)
	}
	return nil
}

// WithFrozenNode keeps one node from running, with its connections open, until wait has returned.
func (s *Stack) WithFrozenNode(wait func()) error {
	n := s.nodeToFreeze()
	if err := n.Pause(); err != nil {
		return err
	}
	wait()
	return n.Resume()
}

// ReplaceFrozenNode gives the node of WithFrozenNode a new process. A process that freezes again and
// again is set aside, and freezing it would then test nothing.
func (s *Stack) ReplaceFrozenNode(ctx context.Context) error {
	n := s.nodeToFreeze()
	if err := n.Kill(); err != nil {
		return err
	}
	return n.Start(ctx)
}

// nodeToFreeze is the first of each list of addresses, which some clients prefer.
func (s *Stack) nodeToFreeze() *fleet.Node { return s.fleet.Nodes[0] }

// Checks returns how many checks gateways have sent to the running nodes. Each check of a batch
// counts, and forwarding between nodes does not.
func (s *Stack) Checks(ctx context.Context) (uint64, error) {
	return s.fleet.Counter(ctx, "sluice_requests_total")
}

// nodeList returns the nodes' gRPC addresses, separated by commas.
func (s *Stack) nodeList() string {
	var addresses []string
	for _, n := range s.fleet.Nodes {
		addresses = append(addresses, n.Address())
	}
	return strings.Join(addresses, ",")
}
