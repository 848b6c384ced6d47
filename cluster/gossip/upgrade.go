package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/internal/upgrade"
)

// This file moves the node's gate through the phases that package upgrade describes.

const (
	reviewEvery = 500 * time.Millisecond
	// closeAfter is how long nothing must keep the gate open before it closes. News of a member takes
	// less time than that to reach every node.
	closeAfter = 2 * time.Second
	// upgradedClusterCallsWithin is how long a node that has found no other believes no caller of the old
	// release. If it is a seed of an upgraded cluster, a member of that calls first: see rejoinLoop.
	upgradedClusterCallsWithin = 2 * time.Second
	// oldClusterCallsWithin is how long a node that has found no other waits for members of the old
	// release, which look for it every few seconds.
	oldClusterCallsWithin = 10 * time.Second
	// oldNodeReturnsWithin is how long the gate stays open for a node of the old release that was
	// shut down, and may only be restarting. One that has vanished may still be running behind a
	// network partition, so the gate waits for it as long as it is a former member.
	oldNodeReturnsWithin = 2 * time.Minute
)

// isLookingAround reports whether this node has only just started, and may yet hear from an upgraded
// member or an old seed. Callers of the old release must try again later.
func (g *Gossip) isLookingAround() bool {
	tried := g.triedSeeds.Load()
	return g.gate.MayOpen() && (tried == nil || time.Since(*tried) < upgradedClusterCallsWithin && !g.roster.hasMet())
}

// awaitsOldCluster reports whether this node has just started and found no other, as the first node of
// a cluster does. If its cluster still runs the old release, the other members are about to call.
func (g *Gossip) awaitsOldCluster() bool {
	tried := g.triedSeeds.Load()
	return tried != nil && time.Since(*tried) < oldClusterCallsWithin && g.gate.MayOpen() && !g.roster.hasMet()
}

// reviewLoop closes the gate whenever it can, until ctx ends.
func (g *Gossip) reviewLoop(ctx context.Context) {
	ticker := time.NewTicker(reviewEvery)
	defer ticker.Stop()
	needed := time.Now() // when the gate last had to stay as it was
	for wasOpen := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := time.Now()
		state, since := g.gate.State()
		if open := state.Phase.IsOpen(); open != wasOpen {
			wasOpen = open
			g.logGate(open)
		}
		old, awaitedByOthers := g.roster.oldNodes(now)
		g.announceOldNodes(len(old) > 0 && wasOpen)
		if len(old) > 0 || awaitedByOthers || g.triedSeeds.Load() == nil || since.After(needed) {
			needed = now
		}
		g.review(state, now.Sub(since), now.Sub(needed))
	}
}

// review takes the gate's next step, if one is due. The gate has had state for age, and has had no
// reason to be open for idle.
func (g *Gossip) review(state upgrade.State, age, idle time.Duration) {
	switch {
	case state.Phase == upgrade.Invited:
		if age >= upgrade.InvitationLasts {
			g.gate.EndInvitation()
		}
	case state.Phase == upgrade.Closed || idle < closeAfter:
	case g.Joined():
		g.gate.Close(state)
		_ = g.ShareGate() // a member that misses this learns it with the next exchange
	case state.Phase == upgrade.Mixed:
		g.gate.CloseAlone(state)
	case g.gate.MayOpen() && !g.roster.hasMet() && !g.awaitsOldCluster() && !g.seedFailed.Load(): // it is a single node
		g.gate.CloseAlone(state)
	}
}

func (g *Gossip) logGate(open bool) {
	if open {
		g.incidents.Note(diagnosis.AdmitsOldRelease, "release", upgrade.OldRelease)
	} else {
		g.incidents.Note(diagnosis.DemandsProof)
	}
}

// announceOldNodes tells the other members whether this node knows of nodes of the old release. A member
// that has just restarted doesn't know the ones that are away, and would close the gate on them.
func (g *Gossip) announceOldNodes(knows bool) {
	g.mu.Lock()
	changed := g.meta.knowsOldNodes != knows
	g.mu.Unlock()
	if changed {
		_ = g.change(func(m *Meta) { m.knowsOldNodes = knows }) // it fails only after Leave
	}
}

// oldNodes returns the sorted names of the nodes that run the old release, or did and may come back.
// awaitedByOthers reports whether another member has announced that it knows such nodes.
func (r *roster) oldNodes(now time.Time) (names []string, awaitedByOthers bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	add := func(m *Meta, gone time.Duration) {
		if m.Name != r.name && m.oldRelease {
			names = append(names, m.Name)
		}
		awaitedByOthers = awaitedByOthers || m.Name != r.name && m.knowsOldNodes && gone < oldNodeReturnsWithin
	}
	for _, l := range r.lives {
		if l.alive {
			add(&l.meta, 0)
		}
	}
	for _, e := range r.lost {
		if now.Sub(e.at) < lostFor {
			add(&e.meta, now.Sub(e.at))
		}
	}
	for _, e := range r.left {
		if now.Sub(e.at) < oldNodeReturnsWithin {
			add(&e.meta, now.Sub(e.at))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), awaitedByOthers
}

// canProve reports whether the process that memberlist names id is known to read signed packets.
func (r *roster) canProve(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.lives[id]
	return l != nil && !l.meta.oldRelease
}

// oldReleaseNotes returns a note for as long as the cluster admits nodes that can't prove the secret.
func (g *Gossip) oldReleaseNotes() []diagnosis.Message {
	const note = "the cluster admits nodes of release " + upgrade.OldRelease + ", which can't prove that they have the cluster secret. "
	switch state, _ := g.gate.State(); state.Phase {
	case upgrade.Invited:
		return []diagnosis.Message{diagnosis.OldReleaseAdmitted.Message(note +
			"An operator has prepared a rollback. To call it off, run: sluice admit " + upgrade.OldRelease + " --cancel")}
	case upgrade.Mixed:
		end := "This ends a few seconds after the last such node has been upgraded"
		if old, _ := g.roster.oldNodes(time.Now()); len(old) > 0 {
			end = "To end this, upgrade " + strings.Join(old, ", ") + ". If one is gone for good, run sluice forget with its name"
		}
		return []diagnosis.Message{diagnosis.OldReleaseAdmitted.Message(note + end)}
	default:
		return nil
	}
}

// ShareGate tells all members of this release the state of this node's gate. It blocks until they have
// responded or timed out, and returns an error that names those that don't have the state.
func (g *Gossip) ShareGate() error {
	others := slices.DeleteFunc(slices.Collect(maps.Values(g.roster.others())), func(l life) bool { return l.meta.oldRelease })
	failures := make(chan error, len(others))
	inParallel(others, func(l life) {
		if _, err := g.transport.join(g.list, l.addr, false); err != nil {
			failures <- fmt.Errorf("%s: %w", l.meta.Name, err)
		}
	})
	close(failures)
	var errs []error
	for err := range failures {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
