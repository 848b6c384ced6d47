package sim

import (
	"flag"
	"testing"
	"time"
)

// In a split one side has the holder and the copy of a partition, and the other begins it with no state. When they
// meet, the side with the history goes on, so a key that is at its limit there gets nothing more. That is so also if the
// node that goes on dies: its process, or its machine.
func TestSidesMeetAfterOneBeganEmpty(t *testing.T) {
	const agreed = 200 * time.Millisecond
	for _, c := range []struct {
		name   string
		agreed time.Duration // how long after they meet one of the two holders may go on alone
		end    func(*node)   // what happens to the node that goes on; nil: nothing
	}{
		{name: "all live", agreed: agreed},
		{name: "the process dies", agreed: agreed, end: (*node).kill},
		// The other holder may hear of that node only from its copy, once gossip has found the copy: that takes up to 250 ms.
		{name: "the machine dies", agreed: agreed + 60*time.Millisecond, end: (*node).vanish},
	} {
		t.Run(c.name, func(t *testing.T) {
			met, most, longest := 0, 0, time.Duration(0)
			for seed := *firstMeeting; seed < *firstMeeting+*meetings; seed++ {
				m := meeting{world: newWorld(seed, 5, 1, nil)}
				if !m.split() {
					continue
				}
				met++
				over, without := m.heal(c.end, c.agreed)
				most, longest = max(most, over), max(longest, without)
				if over > 0 || m.failed != nil {
					t.Errorf("seed %d: a key got %d units beyond its limit of %d, %v", seed, over, limit, m.failed)
				}
			}
			t.Logf("in %d meetings a key got at most %d units beyond its limit, and nobody decided for %v at most", met, most, longest)
			if uint64(met) < *meetings/2 {
				t.Errorf("only %d of %d splits had a holder on both sides", met, *meetings)
			}
		})
	}
}

var (
	meetings     = flag.Uint64("meetings", 50, "how many seeds TestSidesMeetAfterOneBeganEmpty runs")
	firstMeeting = flag.Uint64("first-meeting", 1, "the first of them")
)

// A meeting is that of two sides of a split, of which one began with no state.
type meeting struct {
	*world
	knows map[*node]bool // who has the history
}

// split starts the nodes and splits them, so that one side has the history of the only partition. It returns true once a
// key has had its limit on that side, while the other has a holder too.
func (m *meeting) split() bool {
	w := m.world
	w.net.mergeDelay = time.Second
	w.window = time.Minute // of another tier: the history matters for as long
	for i, n := range w.nodes {
		n.start(i == 0)
	}
	w.run(moment(8 * time.Second))
	m.knows = make(map[*node]bool)
	for _, n := range w.nodes {
		held, copies := n.machine.CountPartitions()
		m.knows[n] = held+copies > 0
	}
	w.ledger.allowErrors(time.Minute)
	w.net.split(func(n *node) bool { return m.knows[n] })
	for w.now < moment(16*time.Second) && w.takeUnits(func(n *node) bool { return !m.knows[n] }, 1) == 0 {
		w.run(w.now.add(10 * time.Millisecond))
	}
	w.run(w.now.add(w.between(0, 700*time.Millisecond)))
	return w.takeUnits(func(n *node) bool { return m.knows[n] }, limit) == limit
}

// heal lets the sides meet. If end is not nil it ends the holder with the history, within 10 ms after that began a later
// generation. heal returns how many more units the key gets while the first ones count, but for the time agreed after they
// met, and for how long at most no node decided.
func (m *meeting) heal(end func(*node), agreed time.Duration) (over int, without time.Duration) {
	w := m.world
	var holder *node
	for _, n := range w.nodes {
		if m.knows[n] && n.mayDecide(0) {
			holder = n
		}
	}
	gen := holder.machine.Route(0).Gen
	counted, dies := w.now.add(window-10*time.Millisecond), never
	met := w.now.add(agreed)
	w.net.heal()
	decided := w.now
	for w.now < counted && w.failed == nil {
		w.run(w.now.add(time.Millisecond))
		if end != nil && dies == never && holder.machine.Route(0).Gen != gen {
			dies = w.now.add(w.between(0, 10*time.Millisecond))
		}
		if dies != never && w.now >= dies && holder.up {
			end(holder)
		}
		if w.now >= met {
			over += w.takeUnits(func(*node) bool { return true }, 1)
		}
		for _, n := range w.nodes {
			if n.mayDecide(0) {
				decided = w.now
			}
		}
		without = max(without, w.now.since(decided))
	}
	return over, without
}

// takeUnits asks each of the given nodes that may decide for so many units of one key, and returns how many it got.
func (w *world) takeUnits(of func(*node) bool, units int) (got int) {
	for _, n := range w.nodes {
		if !n.mayDecide(0) || !of(n) {
			continue
		}
		for range units {
			w.ledger.lastUID++
			if n.store.check(key{}, w.ledger.lastUID, n.local()).ok {
				got++
			}
		}
		n.flush()
	}
	return got
}
