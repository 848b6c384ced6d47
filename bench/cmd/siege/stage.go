package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/bench/internal/disk"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/verdict"
)

// A stage is one cluster, on which one disturbance is played once.
type stage struct {
	options     options
	disturbance disturbance
	name        string // of the disturbance, and which time this is
	window      time.Duration
	random      *rand.Rand

	network  *fleet.Network // nil: nodes are on loopback
	fleet    *fleet.Fleet
	sick     *fleet.Node   // nil: no node was made slow
	flapping []*fleet.Node // their link keeps failing, so they may be set aside too
	disk     *disk.Disk    // the first node's, if the disturbance has faultyDisk
	load     *gateway.Load
	probe    *probe
	marks    []time.Duration // when something was done to nodes, by the clock of the load's log
	from, to time.Duration   // what the times of the result are of, by the same clock
	result   verdict.Result
}

// newStage prepares to play d for the nth time, with the window of the default tier.
func newStage(o options, d disturbance, nth int, window time.Duration) *stage {
	name := fmt.Sprintf("%s-%d", d.name, nth)
	return &stage{
		options: o, disturbance: d, name: name, window: window, result: verdict.Result{Name: d.name, Window: window},
		random: rand.New(rand.NewPCG(o.seed, uint64(crc32.ChecksumIEEE([]byte(name))))),
	}
}

// say prints a line of progress.
func (s *stage) say(format string, args ...any) {
	fmt.Fprintf(s.options.format.Progress(), "%s  %s: %s\n", time.Now().Format(gateway.ClockFormat), s.name, fmt.Sprintf(format, args...))
}

// dir returns the folder of the logs.
func (s *stage) dir() string { return filepath.Join(s.options.logs, s.name) }

// check notes err as a broken bound, unless it is nil.
func (s *stage) check(err error) {
	if err != nil {
		s.result.Break("%v", err)
	}
}

// checkUnlessBusy is check for an error that a busy machine can cause. The short form only reports it.
func (s *stage) checkUnlessBusy(err error) {
	if err != nil {
		s.result.Slow = append(s.result.Slow, err.Error())
	}
}

// play plays the disturbance, in network if it has use for one and that is not nil, and prints what did not hold. What could not
// be measured counts as broken too. The logs stay unless all held.
func (s *stage) play(ctx context.Context, network *fleet.Network) verdict.Result {
	if s.disturbance.network != loopback {
		s.network = network
	}
	began, r := time.Now(), &s.result
	s.check(s.run(ctx))
	r.Took = time.Since(began)
	if !s.options.short { // the short form runs wherever the tests do, beside whatever else does
		r.Broken, r.Slow = append(r.Broken, r.Slow...), nil
	}
	if len(r.Broken)+len(r.Slow) == 0 {
		r.Details = nil // they are of what the bounds allow
	}
	for _, line := range r.Details {
		s.say("    %s", line)
	}
	for _, line := range r.Slow {
		s.say("slow, which the short form does not judge: %s", line)
	}
	for _, line := range r.Broken {
		s.say("BROKEN: %s", line)
	}
	if len(r.Broken) == 0 && !s.options.keep {
		s.check(os.RemoveAll(s.dir()))
	}
	return *r
}

// run starts the cluster and the load, disturbs them, and audits. What does not hold is in s.result. The error says why the rest
// is not known.
func (s *stage) run(ctx context.Context) (err error) {
	o, d := s.options, s.disturbance
	config := fleet.Config{
		Binary: o.binary, Dir: s.dir(), Nodes: cmp.Or(d.nodes, 3) + d.spare, Policy: gateway.Policy(s.window),
		MinMembers: max(d.minMembers, o.minMembers), Network: s.network, Kept: d.kept, Ready: startTimeout,
	}
	if d.zoned {
		config.Zones = zones
	}
	if s.hasQuotas() {
		config.Policy += gateway.QuotaPolicy(time.Now())
	}
	if d.previous {
		config.Binary = o.previous
		config.Policy += "call_limits: {}\n" // only here, as it makes each Inspect ask all nodes
	}
	if err := errors.Join(os.RemoveAll(s.dir()), os.MkdirAll(s.dir(), 0o700)); err != nil {
		return err
	}
	if s.fleet, err = fleet.New(config); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.closeFleet()) }()
	defer s.checkOnlySickAside()
	if d.faultyDisk {
		if s.disk, err = disk.Mount(s.fleet.Nodes[0].DataDir()); err != nil {
			return err
		}
	}
	if err := s.assemble(ctx, s.fleet.Nodes[:config.Nodes-d.spare]); err != nil {
		return fmt.Errorf("the first start: %w", err)
	}
	if d.restored {
		if err := s.restart(ctx, s.fleet.Answering()...); err != nil {
			return fmt.Errorf("the restart before the load: %w", err)
		}
	}
	if s.load, err = s.openLoad(ctx); err != nil {
		return fmt.Errorf("before the disturbance: %w", err)
	}
	defer s.load.Close()
	if err := s.acceptCounts(ctx); err != nil {
		return fmt.Errorf("before the disturbance: %w", err)
	}
	if s.probe, err = newProbe(s.fleet, s.load, s.random); err != nil {
		return err
	}
	defer s.probe.circle.Close()
	empty, err := s.fleet.Counter(ctx, lostPartitions)
	if err := errors.Join(err, s.load.Locate(ctx, admins(s.fleet.Answering()))); err != nil {
		return err
	}
	if err := s.measureMachine(ctx, s.disturb); err != nil {
		return err
	}
	return s.audit(ctx, empty)
}

func (s *stage) closeFleet() error {
	err := s.fleet.Close()
	if s.disk != nil {
		err = errors.Join(err, s.disk.Unmount())
	}
	return err
}

// covered reports whether the window is so short that the stage waits until the nodes' histories cover it. Otherwise all answers
// are degraded, and only the counter lostPartitions shows what was lost.
func (s *stage) covered() bool { return s.window <= time.Minute }

// hasQuotas reports whether the load has customers with quotas. It has none with a covered window, because nodes merge counts
// differently if their histories cover the policy's longest window, and that must be tested too.
func (s *stage) hasQuotas() bool { return s.disturbance.quotas && !s.covered() }

// acceptCounts makes the quotas exact, so that the audit sees whether a loss is reported. A new cluster's counts are degraded.
func (s *stage) acceptCounts(ctx context.Context) error {
	if !s.hasQuotas() {
		return nil
	}
	return poll(ctx, settleTimeout, func() error {
		return errors.Join(s.fleet.Nodes[0].AcceptCounts(ctx), s.load.CheckQuotasExact(ctx, admins(s.fleet.Answering())))
	})
}

// leadIn returns for how long there is load before the disturbance.
func (s *stage) leadIn() time.Duration { return byForm(s.options, 2*time.Second, time.Second/2) }

// openLoad returns the load for the nodes that run.
func (s *stage) openLoad(ctx context.Context) (*gateway.Load, error) {
	nodes := addresses(s.fleet.Answering())
	c := gateway.Config{
		Target: strings.Join(nodes, ","), Addresses: nodes, DialOptions: []grpc.DialOption{fleet.QuickReconnect},
		Prefix: "key", Keys: s.options.keys, Window: s.window, Rate: s.options.rate, Impatient: true, Reserves: s.disturbance.reserves,
		Quotas: s.hasQuotas(), LeadIn: s.leadIn(), Seed: s.random.Uint64(),
	}
	if s.covered() {
		// So few keys that the load keeps them at their limit.
		c.Keys = max(gateway.Groups, min(c.Keys, int(float64(c.Rate)*s.window.Seconds()/(1.25*gateway.Limit))))
		if err := gateway.Wait(ctx, s.window); err != nil {
			return nil, err
		}
	}
	return gateway.Open(ctx, c)
}

// disturb plays the disturbance under load, which goes on until the nodes agree again, and for some seconds. The error says that
// ctx has ended.
func (s *stage) disturb(ctx context.Context) error {
	loading, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	var released error
	all.Go(func() { released = s.load.Run(loading) })
	if s.options.set.probes {
		all.Go(func() { s.probe.run(loading) })
	}
	now := s.load.Log.Now
	began := now()
	_ = gateway.Wait(ctx, s.leadIn())
	s.from = now()
	s.check(s.disturbance.play(ctx, s))
	s.to = now() + byForm(s.options, 5*time.Second, 2*time.Second)
	s.check(s.settle(ctx))
	s.noteSplit()
	if len(s.marks) > 0 {
		s.result.Agreed = now() - s.marks[len(s.marks)-1]
	}
	end := s.to
	if s.covered() { // it is to be seen that what is old goes
		end = max(end, began+s.window*5/4)
	}
	_ = gateway.Wait(ctx, end-now())
	cancel()
	all.Wait()
	s.check(released)
	return ctx.Err()
}

// measureMachine calls do, and notes in the result what else the machine did meanwhile: so a reader can tell a slow machine from
// a slow cluster.
func (s *stage) measureMachine(ctx context.Context, do func(context.Context) error) error {
	stalls, err := process.Start(ctx, stallsCommand)
	if err != nil {
		return err
	}
	others := func() time.Duration { // 0 where the system does not say
		machine, err := process.MachineCPU()
		ours, err2 := process.CPU(os.Getpid())
		if err != nil || err2 != nil {
			return 0
		}
		return machine - ours - s.fleet.CPU()
	}
	began, before := time.Now(), others()
	err = do(ctx)
	s.result.Others = max(0, float64(others()-before)/float64(time.Since(began))/float64(runtime.NumCPU()))
	line, e := stalls.Result()
	if e == nil {
		_, e = fmt.Sscan(line, &s.result.Stalled)
	}
	return errors.Join(err, e)
}

// lostPartitions is the nodes' counter of partitions that they began with nothing, in place of lost counts.
const lostPartitions = "sluice_lost_partitions_total"

// audit fills in s.result, and writes a timeline beside the logs. empty is the sum of lostPartitions before the disturbance. The
// error says that nodes could not be asked.
func (s *stage) audit(ctx context.Context, empty uint64) error {
	r, b := &s.result, s.disturbance.bounds
	if dead := s.fleet.Dead(); dead != "" || len(s.fleet.Answering()) == 0 {
		return errors.New(cmp.Or(dead, "no node runs"))
	}
	circle, err := gateway.Dial(addresses(s.fleet.Answering()))
	if err != nil {
		return err
	}
	defer circle.Close()
	evidence, err := s.load.Audit(ctx, circle, admins(s.fleet.Answering()))
	if err != nil {
		return err
	}
	r.Add(evidence, b, s.from, s.to)
	r.Answered = answeredAfter(s.probe.seen, s.marks, s.to)
	b.Judge(r)
	s.checkHonest(evidence.Keys)
	emptyNow, err := s.fleet.Counter(ctx, lostPartitions)
	if emptyNow > empty && b.Over != verdict.Orphans && !b.Over.Splits() {
		r.Break("%d partitions were begun with nothing, though a holder or a copy of each lived", emptyNow-empty)
	}
	if len(r.Broken)+len(r.Slow) == 0 {
		return err
	}
	var timeline bytes.Buffer
	s.load.WriteTimeline(&timeline, evidence.Keys)
	return errors.Join(err, os.WriteFile(filepath.Join(s.dir(), "timeline.txt"), timeline.Bytes(), 0o600))
}

// checkHonest notes as broken if answers say that they are degraded though nothing was lost, or do not say so though all was.
func (s *stage) checkHonest(keys []gateway.KeyEvidence) {
	var needless, silent []string
	over := s.disturbance.bounds.Over
	for _, k := range keys {
		if k.Degraded && !k.Orphan && s.covered() && !over.Splits() {
			needless = append(needless, k.Name)
		}
		if !k.Degraded && k.Orphan && over == verdict.Orphans {
			silent = append(silent, k.Name)
		}
	}
	if len(needless) > 0 {
		s.result.Break("%d keys were answered degraded, though the holder or a copy lived: %s is one", len(needless), needless[0])
	}
	if len(silent) > 0 {
		s.result.Break("%d keys were never answered degraded, though the holder and all copies died: %s is one", len(silent), silent[0])
	}
}
