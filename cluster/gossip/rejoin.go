package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/internal/proof"
	"github.com/overten/sluice/cluster/internal/upgrade"
	"github.com/overten/sluice/cluster/internal/wakeup"
)

// Bounds of one round of attempts to reach missing members.
const (
	maxParallel = 16 // connections at a time
	maxMissing  = 16 // last known addresses in a round, chosen at random
)

// rejoinLoop calls round at once, and again after each pause, until ctx ends. Memberlist never tries again to reach a
// member that it took for dead: without this loop two halves of a cluster would stay apart after a split.
//
// The pause is about Timing.Rejoin. It is a quarter of that until this node has joined, and while expectsRestart
// returns true. A seed that has no seeds of its own can't find its cluster after a restart, and counts
// alone until it is called.
func (g *Gossip) rejoinLoop(ctx context.Context, round func(context.Context), expectsRestart func() bool) {
	for {
		round(ctx)
		for range 4 {
			pause := g.config.Timing.Rejoin / 4
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause*3/4 + rand.N(pause/2+1)):
			}
			if !g.Joined() || expectsRestart() {
				break
			}
		}
	}
}

// expectsSeed reports whether a seed's address has no living member. Call it after rejoinSeeds.
func (g *Gossip) expectsSeed() bool {
	living, _ := g.roster.addresses()
	return slices.ContainsFunc(*g.seedAddrs.Load(), func(addr netip.AddrPort) bool { return !living[addr] })
}

// rejoinSeeds tries once to join at all seeds that are not living members, each as soon as its name is resolved. It blocks until
// all have answered or failed, logs the failures, and sets what Unreached returns.
func (g *Gossip) rejoinSeeds(ctx context.Context) {
	a := g.attempt()
	a.ofSeeds = true
	allTried := make(chan struct{})
	var early sync.WaitGroup
	early.Go(func() { a.joinOldClusterEarly(allTried) })
	inParallel(g.config.seeds, func(s seed) {
		ips, err := g.config.lookUp(ctx, s.host)
		if err != nil {
			a.failed(fmt.Errorf("seed %s: %w", s, err))
		}
		var addrs []netip.AddrPort
		for _, ip := range ips {
			addrs = append(addrs, netip.AddrPortFrom(plain(ip), s.port))
		}
		a.join(addrs)
	})
	close(allTried)
	early.Wait()
	a.joinOldCluster()
	g.seedAddrs.Store(new(slices.Collect(maps.Keys(a.tried))))
	g.seedFailed.Store(len(a.errs) > 0)
	g.triedSeeds.CompareAndSwap(nil, new(time.Now()))
	if err := errors.Join(a.errs...); err != nil && a.reached == 0 && ctx.Err() == nil {
		g.unreached.Store(&err)
	} else {
		g.unreached.Store(nil)
	}
	a.report(ctx)
}

// A refusal is a failure to join a running node with the same label. A node that is refused does not start alone.
type refusal struct {
	err    error
	addr   netip.AddrPort // the other node's
	unread bool           // one of the two cannot read what the other sends
	at     time.Time
}

// refusalRounds is for how many intervals of Timing.Rejoin a refusal counts. A busy node may not answer each attempt.
const refusalRounds = 4

// rejoinMissing tries to join at the last known addresses of missing members. It needs no DNS. It also joins again at living members to
// which the last connection failed, to see whether that lasts. A node that takes both plain text and encrypted gossip does so at all
// living members: only their answer shows that they can read it. It tries up to maxMissing of all these addresses once, chosen at
// random, and blocks until they have answered or failed.
func (g *Gossip) rejoinMissing(ctx context.Context) {
	a := g.attempt()
	living, missing := g.roster.addresses()
	if a.again = true; g.roster.takesBoth {
		missing = slices.AppendSeq(missing, maps.Keys(living))
	} else {
		missing = append(missing, g.paths.undialled(living)...)
	}
	if len(missing) > maxMissing {
		rand.Shuffle(len(missing), func(i, j int) { missing[i], missing[j] = missing[j], missing[i] })
		missing = missing[:maxMissing]
	}
	a.join(missing)
	a.report(ctx)
}

// An attempt is one round of joining.
type attempt struct {
	g       *Gossip
	again   bool // living members are tried too
	ofSeeds bool
	metOld  wakeup.Signal // is raised when old is no longer empty

	mu      sync.Mutex // guards what follows
	tried   map[netip.AddrPort]bool
	reached int
	errs    []error
	old     []netip.AddrPort // nodes of the old release that an undecided gate has kept out
}

func (g *Gossip) attempt() *attempt {
	return &attempt{g: g, tried: map[netip.AddrPort]bool{}, metOld: wakeup.New()}
}

func (a *attempt) failed(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.errs = append(a.errs, err)
}

// refused records that the node at addr has answered, and could not be joined, for Gossip.Refusal and in a.errs. err is the error
// of the join, and must not be nil. Unless its text has mergeRefused, the refusal also counts for Gossip.Unread. a.mu must not be
// held.
func (a *attempt) refused(addr netip.AddrPort, err error) {
	unread := !strings.Contains(err.Error(), mergeRefused)
	if r := refusalIn(err.Error()); r != nil {
		err = fmt.Errorf("%s: %s", addr, r.reason)
	}
	a.g.refusal.Store(&refusal{err: err, addr: addr, unread: unread, at: time.Now()})
	a.failed(err)
}

// answered records that the node at addr was joined: it counts the node in a.reached, and tells the roster of the exchange. If
// the last refusal was that node's, it clears it. a.mu must not be held.
func (a *attempt) answered(addr netip.AddrPort) {
	if r := a.g.refusal.Load(); r != nil && r.addr == addr {
		a.g.refusal.CompareAndSwap(r, nil)
	}
	a.g.roster.synced(true)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reached++
}

// join tries to join at addrs, and blocks until all have answered or failed. The results go to a.reached and a.errs. It skips
// this node, addresses that this attempt has tried, and living members unless a.again is set. It overwrites addrs. It locks a.mu,
// and several goroutines may call it at once.
func (a *attempt) join(addrs []netip.AddrPort) {
	living, _ := a.g.roster.addresses()
	a.mu.Lock()
	addrs = slices.DeleteFunc(addrs, func(addr netip.AddrPort) bool {
		skip := living[addr] && !a.again || addr == a.g.addr || a.tried[addr]
		a.tried[addr] = true
		return skip
	})
	a.mu.Unlock()
	inParallel(addrs, func(addr netip.AddrPort) { a.joinAt(addr, false) })
}

func (a *attempt) joinAt(addr netip.AddrPort, allowOldRelease bool) {
	switch answered, err := a.g.transport.join(a.g.list, addr, allowOldRelease); {
	case err == nil:
		a.answered(addr)
	case errors.Is(err, errOldRelease):
		a.metOldRelease(addr)
	case errors.Is(err, proof.ErrOtherSecret):
		a.rejected(addr, "key_file", err)
	case answered:
		a.refused(addr, err)
	default:
		a.failed(err)
	}
}

// rejected records that the running node at addr has not proved the secret.
func (a *attempt) rejected(addr netip.AddrPort, cause string, reason error) {
	a.g.transport.reject(addr.String(), cause, reason)
	err := fmt.Errorf("%s: %w", addr, reason)
	// A seed of the old release may have no seeds of its own, and then counts alone. The status must say so.
	a.g.refusal.Store(&refusal{err: err, addr: addr, unread: a.ofSeeds && errors.Is(err, errOldRelease), at: time.Now()})
	a.failed(err)
}

var errNotJoinedYet = errors.New("the node runs release " + upgrade.OldRelease + ", and will be joined when the other seeds have responded")

// metOldRelease records that the node at addr runs the old release, and that the gate was not open.
func (a *attempt) metOldRelease(addr netip.AddrPort) {
	if !a.g.gate.MayOpen() && !a.g.gate.IsOpen() {
		a.rejected(addr, "old_release", errOldRelease)
		return
	}
	// This node must not start alone while it waits for the other seeds.
	a.g.refusal.Store(&refusal{err: fmt.Errorf("%s: %w", addr, errNotJoinedYet), addr: addr, at: time.Now()})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.old = append(a.old, addr)
	a.metOld.Raise()
}

// joinOldClusterEarly calls joinOldCluster shortly after an old seed has responded, unless allTried is closed
// first. A seed that is gone takes seconds to time out, and calls to this node would wait that long.
func (a *attempt) joinOldClusterEarly(allTried <-chan struct{}) {
	select {
	case <-a.metOld:
	case <-allTried:
		return
	}
	select {
	case <-time.After(a.g.config.Timing.Gossip / 2):
		a.joinOldCluster()
	case <-allTried:
	}
}

// joinOldCluster joins at the seeds that run the old release. Let the other seeds respond first,
// because any of them may say that the cluster no longer admits that release.
func (a *attempt) joinOldCluster() {
	a.mu.Lock()
	old := a.old
	a.old = nil
	a.mu.Unlock()
	inParallel(old, func(addr netip.AddrPort) { a.joinAt(addr, a.g.gate.MayOpen()) })
	if r := a.g.refusal.Load(); r != nil && errors.Is(r.err, errNotJoinedYet) {
		a.g.refusal.CompareAndSwap(r, nil)
	}
}

// report logs the errors of the attempt, whose joins must have returned: as a warning if it reached nobody and this node has
// never joined, else at debug level. It logs nothing once ctx has ended.
func (a *attempt) report(ctx context.Context) {
	switch {
	case ctx.Err() != nil || len(a.errs) == 0:
	case a.reached == 0 && !a.g.Joined():
		a.g.incidents.Report(diagnosis.NoMemberReached, "", "error", errors.Join(a.errs...).Error())
	default:
		a.g.config.Log.Debug("gossip: some missing nodes are still unreachable", "error", errors.Join(a.errs...).Error())
	}
}

// inParallel calls f for each item, maxParallel at a time, and returns when all calls have returned.
func inParallel[T any](items []T, f func(T)) {
	slots := make(chan struct{}, maxParallel)
	var calls sync.WaitGroup
	for _, item := range items {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			f(item)
		})
	}
	calls.Wait()
}
