package sim

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

var (
	seeds = flag.Uint64("seeds", seedsByDefault, "how many seeds TestSeeds runs")
	first = flag.Uint64("first", 1, "the first seed that TestSeeds runs")
	lines = flag.Int("lines", 200, "how many lines of the trace a failure shows")
	force = flag.Bool("engine", false, "keep all state in a limiter.Table; otherwise every fourth seed of a kind does")
	slow  = flag.Bool("slow", false, "have slow nodes in every run; otherwise about half of the seeds do")
)

// TestSeeds runs clusters through every kind of trouble. If the release before is built in, they have two versions, as
// have those of TestRestarts.
func TestSeeds(t *testing.T) {
	runSeeds(t, *seeds, func(seed uint64, lines int) Result {
		o := optionsOf(seed)
		o.Lines, o.Engine, o.Meters, o.TwoVersions = lines, *force, true, newBaseVersion != nil
		o.Slow = hasSlowNodes(seed)
		return Run(seed, o)
	})
}

// optionsOf returns the options that depend on the seed.
func optionsOf(seed uint64) Options {
	return Options{Sleepers: seed/2%2 == 1, Repeats: seed/4%2 == 1, Partial: seed%6 == 5}
}

// hasSlowNodes is not part of optionsOf, so that seeds which found a fault without slow nodes still
// give the same run. No other choice depends on the seed modulo 13.
func hasSlowNodes(seed uint64) bool { return *slow || seed%13 < 6 }

// TestRestarts ends all nodes of clusters at once, and starts them again with their disks. It runs a quarter of the seeds,
// as each takes longer.
func TestRestarts(t *testing.T) {
	runSeeds(t, max(1, *seeds/4), func(seed uint64, lines int) Result {
		return RunRestarts(seed, Options{Lines: lines, Slow: hasSlowNodes(seed), TwoVersions: newBaseVersion != nil})
	})
}

// runSeeds runs so many seeds, on all processors. run returns at least so many lines of the trace. It ends
// after a few failures, and when it is interrupted: it then says from which seed on to continue.
func runSeeds(t *testing.T, seeds uint64, run func(seed uint64, lines int) Result) {
	seeds = shorttest.Seeds(seeds)
	defer debug.SetGCPercent(debug.SetGCPercent(1600))
	interrupted, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var next, done, failed, bothWays atomic.Uint64
	var answered, denied, undecided, leases, settled, metered, full, periods, setCounts, bills atomic.Int64
	var covered [situations]atomic.Int64
	next.Store(*first - 1)
	var mu sync.Mutex
	began := time.Now()
	progress := func() string {
		passed := time.Since(began)
		return fmt.Sprintf("%d of %d seeds in %v, %.0f a second, %d failed", done.Load(), seeds, passed.Round(time.Second), float64(done.Load())/passed.Seconds(), failed.Load())
	}
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for interrupted.Err() == nil && failed.Load() <= 5 {
				seed := next.Add(1)
				if seed >= *first+seeds {
					return
				}
				r := run(seed, 0)
				answered.Add(int64(r.Answered))
				denied.Add(int64(r.Denied))
				undecided.Add(int64(r.Undecided))
				leases.Add(int64(r.Leases))
				settled.Add(int64(r.Settled))
				metered.Add(int64(r.Metered))
				full.Add(int64(r.Full))
				periods.Add(int64(r.Periods))
				setCounts.Add(int64(r.SetCounts))
				bills.Add(int64(r.Bills))
				for s, reached := range r.Coverage {
					if reached {
						covered[s].Add(1)
					}
				}
				if r.BothWays {
					bothWays.Add(1)
				}
				if r.Err != nil {
					failed.Add(1)
					mu.Lock()
					t.Errorf("%v\n%s\nagain: %s", r, run(seed, *lines).Trace, commandFor(t, seed))
					mu.Unlock()
				}
				if done.Add(1)%1000 == 0 {
					fmt.Fprintln(os.Stderr, progress())
				}
			}
		})
	}
	workers.Wait()
	if left := seeds - done.Load(); interrupted.Err() != nil && left > 0 {
		t.Errorf("interrupted: continue with -first %d -seeds %d", *first+done.Load(), left)
	}
	t.Logf("%s: %d units admitted, %d denied, %d waits, %d leases, %d reservations settled, %d settlements of meters, "+
		"%d denials by a full table, %d calendar periods, %d set counts checked after a restart, %d bills, %d seeds with an upgrade and a way back",
		progress(), answered.Load(), denied.Load(), undecided.Load(), leases.Load(), settled.Load(), metered.Load(), full.Load(), periods.Load(),
		setCounts.Load(), bills.Load(), bothWays.Load())
	for s, name := range situationNames {
		t.Logf("%d seeds in which %s", covered[s].Load(), name)
	}
}

// commandFor returns the command that repeats a seed.
func commandFor(t *testing.T, seed uint64) string {
	if newBaseVersion != nil {
		return fmt.Sprintf("make sim-versions FIRST=%d SEEDS=1 SIM=%s ARGS='-engine=%v -slow=%v'", seed, t.Name(), *force, *slow)
	}
	return fmt.Sprintf("go test ./cluster/sim -run '^%s$' -first %d -seeds 1 -engine=%v -slow=%v", t.Name(), seed, *force, *slow)
}

// TestSeedsThatFoundFaults runs seeds again that once found a fault. "A wrong check" was a fault of this
// package.
func TestSeedsThatFoundFaults(t *testing.T) {
	shorttest.Skip(t)
	for seed, fault := range map[uint64]string{
		9506:     "snapshots on their way to a node that fell silent counted against its limit for good, and it got no more",
		56216:    "a holder that woke had the other one merge what it had already, as a copy had been dropped long before",
		60917:    "the same, with a copy of a node that joined",
		136293:   "a node that woke knew that another had died, but not that it ran again with a fresher copy",
		139009:   "a wrong check: a node that had started alone knew no such lease, and that was taken for its release",
		245644:   "a wrong check: it relied on a copy that was to be deleted, as all other nodes drained",
		400839:   "the only node that a new one knew died, and it began with no state what others held",
		803222:   "nodes could not finish to drain, as they kept copies that the holder did not use: it may not decide alone",
		1301584:  "a wrong check: two nodes that had started while the holder was cut off knew no such lease",
		2139887:  "a wrong check: a renewal at the end of a permit, whose answer was lost, revived a lease that had ended",
		2004492:  "a holder that had admitted nothing sent its whole state, and the later one, which had all of it, merged it",
		522913:   "a wrong check: a release that was confirmed while there was no copy was lost with its holder 13 ms later, as grants may be",
		9501136:  "a wrong check: a former holder that woke renewed a released lease in vain, and that counted as the end of its release",
		44000682: "a wrong check: the naive store did not remember the release of a lease that had expired, and a former holder had renewed it",
		41003337: "a wrong check: a unit whose node was paused between reading its clock and deciding seemed to expire too late",
		21006416: "a holder that woke took the history of its successor for shorter, by the time for which the news had waited",
		60043091: "a wrong check: of two nodes without gossip one handed over to the other, which also saw too few members",
		61025796: "a wrong check: a unit was returned in the last millisecond of its window, and stayed until that was over",
		61001651: "a wrong check: no node decided until a second batch of snapshots had arrived, and each may take a second",
	} {
		for _, o := range [...]Options{{}, optionsOf(seed)} { // the first ones were found without any
			if r := Run(seed, o); r.Err != nil {
				t.Errorf("%v\nthe fault was: %s", r, fault)
			}
		}
	}
}

// In this run, a holder freezes 70 ms after the machine with its copy has rebooted. That is the loss
// of both, although the holder still lists the copy.
func TestHolderFreezesBeforeItMissesItsCopy(t *testing.T) {
	const seed = 3698
	o := optionsOf(seed)
	o.Meters, o.Slow = true, true
	if r := Run(seed, o); r.Err != nil {
		t.Error(r)
	}
}

// In this run, a holder wakes and follows its successor by the log, without a snapshot. It must remember
// the leases of its own epoch that expire then, or a renewal brings one back.
func TestAFormerHolderFollowsWithoutASnapshot(t *testing.T) {
	const seed = 5017
	o := optionsOf(seed)
	o.Meters, o.Slow = true, hasSlowNodes(seed)
	if r := Run(seed, o); r.Err != nil {
		t.Error(r)
	}
}

// In these runs, a node stops hearing another one while partitions are moving. Calls must not wait
// longer than they would in a settled cluster.
func TestALinkFailsInOneDirectionDuringAMove(t *testing.T) {
	for _, seed := range []uint64{1113, 2589, 5251, 10050} {
		o := optionsOf(seed)
		o.Partial, o.Slow = true, true
		if r := Run(seed, o); r.Err != nil {
			t.Error(r)
		}
	}
}

// TestRestartsThatFoundFaults does the same for runs in which all nodes end.
func TestRestartsThatFoundFaults(t *testing.T) {
	for seed, fault := range map[uint64]string{
		1: "leases expired early after two crashes in a row, as only the time since the second counted",
	} {
		if r := RunRestarts(seed, Options{}); r.Err != nil {
			t.Errorf("%v\nthe fault was: %s", r, fault)
		}
	}
}

// The same seed gives the same run.
func TestSameSeedSameRun(t *testing.T) {
	for seed := uint64(1); seed <= 20; seed++ {
		o := Options{Meters: true, Slow: hasSlowNodes(seed), TwoVersions: newBaseVersion != nil}
		one, two := Run(seed, o), Run(seed, o)
		if one.Err != nil || two.Err != nil || one != two {
			t.Errorf("%+v\n%+v", one, two)
		}
	}
}
