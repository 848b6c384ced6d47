// Package target runs what is measured: nodes of Sluice, other limiters, and baselines, which do nothing and so show the least that
// a call can cost. Each target is one or more processes on loopback, with the settings that its manual recommends. They end with
// the target, or with this program.
package target

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/process"
)

// Config says what to run.
type Config struct {
	Kind   string // see Start
	Nodes  int    // instances of a limiter; with more than one, Redis gets a replica
	Spare  bool   // one more node may Join
	Meters bool   // its nodes have the tiers of ask.HasFurtherCounts
	Keys   int    // about how many keys it will be asked for
	Dir    string // for logs and what the processes read; must exist
	Sluice string // the program
	Peers  string // absolute path of the directory with the programs gubernator and ratelimit

	Lookup       ask.Lookup // what the application returns for each key
	Tier         string     // of looked-up keys and organizations
	MeasureNodes bool       // the target gateway measures its nodes too

	RatelimitFiles string   // folder with the limits of envoyproxy/ratelimit; "": those of the measurements
	RatelimitEnv   []string // its further environment variables, NAME=value, which override others
}

// A Target is a running server or cluster.
type Target struct {
	Addrs    []string // where it takes gRPC, or the protocol of Redis: any will do
	HTTP     []string // where it takes HTTP, if it does: any will do
	Settings string   // what differs from its defaults, for the report

	config   Config
	pids     []int // of the processes that are measured
	programs []*process.Program
	fleet    *fleet.Fleet // nil: it has no nodes of Sluice

	application *httptest.Server // serves key lookups; nil: there are none
}

// kinds has the function that starts each kind of target.
var kinds = map[string]func(*Target, context.Context) error{
	"sluice":      (*Target).startNodes,
	"gateway":     (*Target).startGateway,
	"gubernator":  (*Target).startGubernator,
	"ratelimit":   (*Target).startRatelimit,
	"redis":       (*Target).startRedis,
	"proxy":       (*Target).startProxy,
	"echo":        (*Target).startBaseline, // gRPC with a fixed answer, and a node's codec, connections and timers
	"echo-plain":  (*Target).startBaseline, // the same with grpc-go's own
	"web":         (*Target).startBaseline, // an empty handler of net/http
	"web-headers": (*Target).startBaseline, // one that sets the headers of /v1/auth
}

// ErrNoProgram means that a program of another limiter is not installed.
var ErrNoProgram = errors.New("a program is missing, which make bench-peers builds if its modules are available")

// Start starts a target of the kind c.Kind, a key of the map kinds, and returns when it takes connections. The error is
// ErrNoProgram (errors.Is) if a program is missing.
func Start(ctx context.Context, c Config) (*Target, error) {
	start := kinds[c.Kind]
	if start == nil {
		return nil, fmt.Errorf("there is no target %q", c.Kind)
	}
	t := &Target{config: c}
	if err := start(t, ctx); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

// Close kills all processes, and waits until they have ended. It fails if a node was set aside,
// because the figures would then be those of a smaller cluster.
func (t *Target) Close() error {
	if t.application != nil {
		defer t.application.Close()
	}
	for _, p := range slices.Backward(t.programs) {
		_ = p.Signal(syscall.SIGKILL) // it may have ended
		<-p.Done
	}
	if t.fleet == nil {
		return nil
	}
	return errors.Join(t.fleet.CheckNoneSetAside(), t.fleet.Close())
}

// Counts are what a target reports besides its processor time.
type Counts struct {
	Resident  int64         // bytes of memory that the measured processes have now
	Collector time.Duration // processor time that nodes of Sluice have taken to collect garbage; 0 for other kinds
	Decisions uint64        // that nodes of Sluice have made for their callers; 0 for other kinds
}

// Counts returns the target's counts. Reading them costs nodes processor time.
func (t *Target) Counts(ctx context.Context) (c Counts, err error) {
	for _, pid := range t.pids {
		memory, err := process.ReadMemory(pid)
		if err != nil {
			return c, err
		}
		c.Resident += memory.Resident
	}
	if t.config.Kind != "sluice" {
		return c, nil
	}
	if c.Collector, err = t.collectorTime(); err != nil {
		return c, err
	}
	c.Decisions, err = t.fleet.Counter(ctx, "sluice_decisions_total")
	return c, err
}

// CPU returns the processor time that the measured processes have used. It fails if one has ended.
func (t *Target) CPU() (sum time.Duration, err error) {
	for _, pid := range t.pids {
		cpu, err := process.CPU(pid)
		if err != nil {
			return 0, err
		}
		sum += cpu
	}
	return sum, nil
}

// Throttle lets the target have only so many cores, a fraction, until ctx ends: it stops the processes while they are over
// their budget. That leaves the load generator enough of a small machine to overload them. If cores is 0 it returns at once.
func (t *Target) Throttle(ctx context.Context, cores float64) error {
	if cores == 0 {
		return nil
	}
	const step = 2 * time.Millisecond
	// The target saves, or owes, at most its budget of 150 ms. So it is never stopped for longer, even if this process wakes late.
	maxBudget := time.Duration(cores * float64(150*time.Millisecond))
	signal := func(s syscall.Signal) {
		for _, pid := range t.pids {
			_ = syscall.Kill(pid, s) // CPU reports a process that has ended
		}
	}
	defer signal(syscall.SIGCONT)
	var budget, usedBefore time.Duration
	var before time.Time
	for ; ctx.Err() == nil; time.Sleep(step) {
		used, err := t.CPU()
		if err != nil {
			return err
		}
		now := time.Now()
		if !before.IsZero() {
			budget += time.Duration(cores*float64(now.Sub(before))) - (used - usedBefore)
			budget = max(-maxBudget, min(budget, maxBudget))
		}
		before, usedBefore = now, used
		if budget < 0 {
			signal(syscall.SIGSTOP)
		} else {
			signal(syscall.SIGCONT)
		}
	}
	return nil
}

// startWithin is how long a process may take to answer, and a cluster to agree.
const startWithin = time.Minute

// launch starts the command line with the further environment variables env, and waits until address takes connections. The
// process counts as measured, and writes to name.log.
func (t *Target) launch(ctx context.Context, name, address string, env []string, line ...string) error {
	if _, err := exec.LookPath(line[0]); err != nil {
		return fmt.Errorf("%w: %s", ErrNoProgram, filepath.Base(line[0]))
	}
	log := filepath.Join(t.config.Dir, name+".log")
	p, err := process.Launch(line, append(os.Environ(), env...), log)
	if err != nil {
		return err
	}
	t.programs, t.pids = append(t.programs, p), append(t.pids, p.PID())
	err = poll(ctx, func() error {
		if p.Ended() {
			return nil
		}
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			return fmt.Errorf("%s does not answer, see %s: %w", name, log, err)
		}
		return conn.Close()
	})
	if p.Ended() {
		return fmt.Errorf("%s ended as it started, see %s", name, log)
	}
	return err
}

// poll calls try until that returns nil. After startWithin, or when ctx ends, it returns the last error.
func poll(ctx context.Context, try func() error) error {
	for end := time.Now().Add(startWithin); ; time.Sleep(20 * time.Millisecond) {
		if err := try(); err == nil || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}
