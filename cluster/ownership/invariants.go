package ownership

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/overten/sluice/limiter"
)

// CheckInvariants returns an error if what this node knows of a partition contradicts itself or the
// partition's role, or if a tick has skipped a partition that had something to do. Otherwise it changes
// nothing, and returns nil. The simulation calls it after every event.
func (m *Machine) CheckInvariants() error {
	// After a tick, checkSteady does a dry run. It must not send messages or consume the store's changes.
	if m.now == m.lastTick {
		defer func(outbox outbox, store Store) { m.outbox, m.Store = outbox, store }(m.outbox, m.Store)
		m.outbox, m.Store = newOutbox(nil, nil), storeWithoutChanges{m.Store}
	}
	for i := range m.parts {
		pt := &m.parts[i]
		if err := errors.Join(m.checkRole(pt), m.checkSteady(pt)); err != nil {
			return fmt.Errorf("partition %d, %v: %w", i, pt.role(), err)
		}
	}
	return nil
}

// checkRole returns an error that says what contradicts this node's role for a partition, or nil if nothing
// does.
func (m *Machine) checkRole(pt *partition) error {
	switch pt.role() {
	case roleCopy:
		if pt.position.Gen == (Generation{}) {
			return errors.New("a copy of no generation")
		}
	case roleCandidate:
		if pt.round.purpose == Drop || pt.round.purpose == Begin && pt.hasCopy {
			return fmt.Errorf("a round to %v, with a copy: %v", pt.round.purpose, pt.hasCopy)
		}
	case roleHolder, roleFrozen:
		return m.checkHolding(pt)
	}
	return nil
}

// checkHolding returns an error that says what contradicts this node's holding of a partition, or nil if nothing does.
// pt.holding must not be nil.
func (m *Machine) checkHolding(pt *partition) error {
	h := pt.holding
	switch {
	case pt.gen.Name != m.Name || pt.gen.Boot != m.Boot:
		return fmt.Errorf("it holds the generation %v of another", pt.gen)
	case pt.latestGen != pt.gen && !m.isRenewing(pt):
		return fmt.Errorf("it holds %v and has heard of %v", pt.gen, pt.latestGen)
	case pt.hasCopy || pt.position != (Position{}):
		return errors.New("a holder that is also a copy")
	case pt.commit != nil:
		return errors.New("a holder that has handed the partition over")
	case pt.pledge != (pledge{}):
		return fmt.Errorf("a holder that has pledged to %s", pt.pledge.to)
	case pt.round != nil && pt.round.purpose != Drop:
		return fmt.Errorf("a holder in a round to %v", pt.round.purpose)
	case h.handoff != nil && h.permittedUntil != 0:
		return errors.New("frozen, with a permit")
	case m.isOutranked(pt) && h.permittedUntil != 0:
		return errors.New("another state has a longer history, and it has a permit")
	}
	for _, c := range h.copies {
		if c.state >= copyInstalling && !h.log.hasAllAfter(c.acked) {
			return fmt.Errorf("the log lacks changes after %d, which the copy at %s needs", c.acked, c.name)
		}
	}
	return nil
}

// checkSteady returns an error if pt counts as steady, and isn't. After a tick it also evaluates pt, as if
// pledges were due. That must send the same messages as the shortcut does, and change nothing.
func (m *Machine) checkSteady(pt *partition) error {
	if !m.isSteady(pt.id) {
		if m.now < m.allSteadyUntil {
			return errors.New("all partitions count as steady, but this one doesn't")
		}
		return nil
	}
	s, want := m.steady[pt.id], m.steadyStateOf(pt)
	if want.until = min(want.until, s.until); s != want {
		return fmt.Errorf("it counts as steady with %+v, but has %+v", s, want)
	}
	if m.now != m.lastTick {
		return nil
	}
	var shortcut, general effect
	if s.holding != nil {
		m.renewSteady(pt.id, &s)
	}
	m.takeEffect(pt, &shortcut)
	pt.pledgesDue = pt.pledgesDue || s.holding != nil
	m.evaluate(pt)
	m.takeEffect(pt, &general)
	if !general.equal(&shortcut) {
		return fmt.Errorf("a tick has skipped it, but it had something to do: %+v instead of %+v", general, shortcut)
	}
	return nil
}

// An effect is what a partition is like after a step, and what the step has sent.
type effect struct {
	partition partition
	holding   *holding // a copy of partition.holding
	copies    []copyProgress
	messages  map[string]*Message
}

// equal uses reflection only where it must, because the simulation calls it millions of times.
func (e *effect) equal(other *effect) bool {
	return e.partition == other.partition && slices.Equal(e.copies, other.copies) &&
		(e.holding == nil || reflect.DeepEqual(e.holding, other.holding)) && reflect.DeepEqual(e.messages, other.messages)
}

// takeEffect copies the state of pt into e, and moves the outbox's messages there.
func (m *Machine) takeEffect(pt *partition, e *effect) {
	e.partition = *pt
	if len(m.outbox.to) > 0 {
		e.messages, m.outbox = m.outbox.to, newOutbox(nil, nil)
	}
	if pt.holding != nil {
		e.holding = new(*pt.holding)
		for _, c := range pt.holding.copies {
			e.copies = append(e.copies, *c)
		}
	}
}

type storeWithoutChanges struct{ Store }

func (storeWithoutChanges) TakeInto(buf []byte, _ limiter.PartitionID) (limiter.Changes, []byte) {
	return limiter.Changes{}, buf
}
