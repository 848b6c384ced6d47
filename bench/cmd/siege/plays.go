package main

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"runtime"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/nameserver"
	"github.com/overten/sluice/bench/internal/process"
)

// For how long before its end a node may have decided what is lost with it, or not heard of while it is silent.
const (
	lastOfKilled  = 30 * time.Millisecond  // or paused: hits that were not on their way to a copy yet
	lastOfGone    = 200 * time.Millisecond // then the node has stopped deciding, as a copy lacks older ones
	lastUnwritten = 300 * time.Millisecond // hits that are on no disk yet
)

// cutFor is how long a node is cut off.
const cutFor = 8 * time.Second

// scale changes the number of nodes to each of steps in turn. The last nodes come or go, all of a step at once.
func scale(steps ...int) play {
	return func(ctx context.Context, s *stage) (err error) {
		for _, to := range steps {
			if from := len(s.fleet.Answering()); to > from {
				err = s.start(ctx, s.fleet.Nodes[from:to]...)
			} else {
				err = s.stop(ctx, s.fleet.Nodes[to:from]...)
			}
			if err := errors.Join(err, s.settle(ctx)); err != nil {
				return err
			}
		}
		return nil
	}
}

func stop(ctx context.Context, s *stage) error { return s.stop(ctx, s.victim()) }

// evict stops a node and starts it again.
func evict(ctx context.Context, s *stage) error { return s.restart(ctx, s.victim()) }

func rollingRestart(ctx context.Context, s *stage) error {
	for _, n := range s.fleet.Nodes {
		if err := s.restart(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

func kill(_ context.Context, s *stage) error { return s.kill(lastOfKilled, s.victim()) }

// killQuiet kills a node that has answered nothing for a while.
func killQuiet(ctx context.Context, s *stage) error {
	s.load.Traffic.Hush()
	defer s.load.Traffic.Quiet.Store(false)
	return errors.Join(gateway.Wait(ctx, 2*lastOfKilled), kill(ctx, s))
}

// killRestart kills a node, and starts it again before or after the others have taken over.
func killRestart(ctx context.Context, s *stage) error {
	n := s.victim()
	if err := errors.Join(s.kill(lastOfKilled, n), s.waitUpTo(ctx, 700*time.Millisecond)); err != nil {
		return err
	}
	s.say("%s starts again", n.Name)
	return n.Start(ctx) // without a mark: its keys must be answered soon after the kill
}

func killTwo(_ context.Context, s *stage) error {
	order := s.random.Perm(len(s.fleet.Nodes))
	return s.kill(lastOfKilled, s.fleet.Nodes[order[0]], s.fleet.Nodes[order[1]])
}

// killAll kills all nodes at once, at random moments, and starts them again. In every other round one of them has no files, or
// those of an earlier time.
func killAll(ctx context.Context, s *stage) error {
	for round := range byForm(s.options, 20, 2) {
		if err := errors.Join(s.waitUpTo(ctx, 4*time.Second), s.kill(lastUnwritten, s.fleet.Nodes...)); err != nil {
			return err
		}
		if err := s.spoilFiles(s.fleet.Nodes[s.random.IntN(len(s.fleet.Nodes))], round); err != nil {
			return err
		}
		if err := errors.Join(s.start(ctx, s.fleet.Nodes...), s.settle(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// spoilFiles takes n its files, or gives it a copy of earlier ones, or makes that copy, depending on the round. n must not run.
func (s *stage) spoilFiles(n *fleet.Node, round int) error {
	old := n.DataDir() + ".old"
	_, err := os.Stat(old)
	switch {
	case round%4 == 1:
		s.say("%s has lost its files", n.Name)
		return os.RemoveAll(n.DataDir())
	case round%4 == 3 && err == nil:
		s.say("%s has files of an earlier time", n.Name)
		return errors.Join(os.RemoveAll(n.DataDir()), os.Rename(old, n.DataDir()))
	}
	return errors.Join(os.RemoveAll(old), os.CopyFS(old, os.DirFS(n.DataDir())))
}

func pause(ctx context.Context, s *stage) error {
	n := s.victim()
	return errors.Join(
		s.lose("SIGSTOP to", (*fleet.Node).Pause, lastOfKilled, n),
		gateway.Wait(ctx, byForm(s.options, 10*time.Second, 3*time.Second)),
		s.each("SIGCONT to", (*fleet.Node).Resume, n))
}

// gone is a machine that vanishes without a word: all its packets are dropped.
func gone(_ context.Context, s *stage) error {
	return s.lose("all cables are cut of", (*fleet.Node).Cut, lastOfGone, s.victim())
}

// cutOff takes a node off the network, and gives it back.
func cutOff(ctx context.Context, s *stage) error {
	n := s.victim()
	return errors.Join(s.each("all cables are cut of", (*fleet.Node).Cut, n), gateway.Wait(ctx, cutFor), s.each("back is", (*fleet.Node).Mend, n))
}

// comeAndGo lets nodes join, stop and die, each time when all agree.
func comeAndGo(ctx context.Context, s *stage) error {
	for range byForm(s.options, 9, 1) {
		for _, n := range s.fleet.Nodes {
			if n.Answers() {
				continue
			}
			if err := s.start(ctx, n); err != nil {
				return err
			}
		}
		if err := errors.Join(s.settle(ctx), stop(ctx, s), s.settle(ctx), s.load.Locate(ctx, admins(s.fleet.Answering())), kill(ctx, s), s.settle(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// busy keeps all processors busy while a node comes and goes.
func busy(ctx context.Context, s *stage) (err error) {
	for range runtime.NumCPU() {
		child, e := process.Start(ctx, spinCommand)
		if e != nil {
			return e
		}
		defer func() { err = errors.Join(err, child.Stop()) }()
	}
	const rest = 2 * time.Second // each move delays hits a little, and the audit allows for a few moves in a window
	for i := 0; i < 8 && err == nil; i++ {
		err = errors.Join(scale(4)(ctx, s), gateway.Wait(ctx, rest), scale(3)(ctx, s), gateway.Wait(ctx, rest))
	}
	return err
}

// spin keeps a processor busy until the parent stops this process.
func spin() {
	go func() {
		for {
			_ = os.Getpid()
		}
	}()
	process.Hold("spinning")
}

// mislead restarts a node, to which DNS answers with the fault t for the time lasts.
func mislead(t nameserver.Trouble, lasts time.Duration) play {
	return func(ctx context.Context, s *stage) error { return s.restartMisled(ctx, s.victim(), t, lasts) }
}

// staleNames restarts a node, to which DNS gives addresses that nobody has any more, its own former one among them.
func staleNames(ctx context.Context, s *stage) error {
	n := s.victim()
	stale := []netip.Addr{n.PeerAddress(), s.network.UnusedAddress(), s.network.UnusedAddress()}
	return s.restartMisled(ctx, n, nameserver.Trouble{Stale: stale}, dnsFault)
}

// noNames lets DNS fail for all nodes, and restarts one: nobody can find it.
func noNames(ctx context.Context, s *stage) error {
	for _, n := range s.fleet.Nodes {
		n.Mislead(dnsFails, dnsOutage)
	}
	return s.restartMisled(ctx, s.victim(), dnsFails, dnsOutage)
}

// restartMisled stops n and starts it again. From that start on DNS answers it with the fault t, for the time lasts.
func (s *stage) restartMisled(ctx context.Context, n *fleet.Node, t nameserver.Trouble, lasts time.Duration) error {
	if err := s.stop(ctx, n); err != nil {
		return err
	}
	n.Mislead(t, lasts)
	return s.start(ctx, n)
}
