package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/overten/sluice/bench/internal/audit"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// Locate asks nodes where each key is held now. Lose goes by that.
func (l *Load) Locate(ctx context.Context, nodes []adminv1.AdminServiceClient) error {
	located, err := l.Inspect(ctx, nodes)
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		noteMoves(l.faults.Moves, l.located, located)
		l.located = located
	}
	return err
}

// starved is by how much earlier a node may have allowed what its copies lack, if it had to wait for processors. It stops
// deciding for a partition when a copy lacks a change that is 200 ms old, and may stand like that for a while.
const starved = 500 * time.Millisecond

// Lose notes that the nodes with these names no longer run, or reach nobody. No other node may know what they have decided from
// since, a time of the log's clock, until now.
func (l *Load) Lose(since time.Duration, names ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	loss := audit.Loss{Keys: map[int]bool{}, From: since, To: l.Log.Now(), Starved: starved}
	lives := func(name string) bool { return !slices.Contains(names, name) }
	for k, at := range l.located {
		if !lives(at.Holder) {
			loss.Keys[k] = true
			l.orphans[k] = l.orphans[k] || !slices.ContainsFunc(at.Copies, lives)
		}
	}
	l.faults.Losses = append(l.faults.Losses, loss)
}

// Split notes that the nodes may have formed two sides, from since until now.
func (l *Load) Split(since time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults.Split.Span = audit.Span{From: since, To: l.Log.Now()}
}

// LoseSplit notes that the split had a second fault. The nodes may forget what they allowed during
// it, and in the time last before it. Call it after Split.
func (l *Load) LoseSplit(last time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	split := &l.faults.Split
	split.Loss = &audit.Loss{Keys: map[int]bool{}, From: split.From - last, To: split.To, Starved: starved}
	for k := range l.located {
		split.Loss.Keys[k] = true
	}
}

// Cut notes that no packet has passed between some nodes and the others, from since until now. far
// has the addresses of those nodes by name.
func (l *Load) Cut(since time.Duration, far map[string]string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	cut := audit.Cut{From: since, To: l.Log.Now(), Far: map[string]bool{}, Shared: map[int]bool{}}
	for _, address := range far {
		cut.Far[address] = true
	}
	isFar := func(name string) bool { return far[name] != "" }
	for k, at := range l.located {
		cut.Shared[k] = slices.ContainsFunc(at.Copies, func(name string) bool { return isFar(name) != isFar(at.Holder) })
	}
	l.faults.Split.Cuts = append(l.faults.Split.Cuts, cut)
}

// noteMoves adds to moves the keys whose leader changed between two sights of them.
func noteMoves(moves map[int][]audit.Span, before, after []Sight) {
	for k, at := range after {
		if at.Generation != before[k].Generation {
			moves[k] = append(moves[k], audit.Span{From: before[k].Count.Asked, To: at.Count.Answered})
		}
	}
}
