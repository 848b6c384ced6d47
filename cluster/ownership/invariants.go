package ownership

import (
	"errors"
	"fmt"
)

// CheckInvariants returns an error if what this node knows of a partition contradicts itself or the
// partition's role, and nil otherwise. It changes nothing. The simulation calls it after every event.
func (m *Machine) CheckInvariants() error {
	for i := range m.parts {
		pt := &m.parts[i]
		if err := m.checkRole(pt); err != nil {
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
