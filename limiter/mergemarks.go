package limiter

// This file decides what the usage marks of a living and a stored state mean for their merge. It
// concerns only period records. For each count, the later of the two marks applies:
//
//	sections before the mark's    both states' hits are dropped, as after a reset
//	the mark's section            the version that has the mark is used, even if it has fewer units
//	sections after the mark's     merged as usual
//
// Failure cases:
//   - A stored mark applies only if its section is taken. Otherwise the living state has a later
//     version of that section. If that lacks the mark, the count never reached the copy, and the
//     operator got an error.
//   - The living state adopts the stored marks together with the sections, in the last batch. A merge
//     that is given up before that is repeated with the same result.
//   - A count may be set between two batches. Its mark is in the open section, and so is the later one.
//   - A later version of a section lacks a living mark if it comes from the other side of a split, or
//     from files of release 0.3.0. Only in the first case can it have hits from before the mark.

// A markChoice says which mark applies to a count in a merge. The zero value means that none does.
type markChoice struct {
	usageMark
	section int // of the plan's result, counted from 1
	owner   markOwner
}

// A markOwner says which states have a mark.
type markOwner uint8

const (
	markOfBoth markOwner = iota + 1
	markOfLiving
	markOfStored
)

// chooseMark returns the mark that applies to a count.
func (plan *mergePlan) chooseMark(count countID, living, stored *usageMarks, now Instant) (choice markChoice) {
	if own, ok := living.get(count, now); ok {
		choice = markChoice{own, plan.result.indexAt(own.at) + 1, markOfLiving}
	}
	theirs, ok := stored.get(count, now)
	if !ok {
		return choice
	}
	switch section := plan.takenAs(plan.stored.indexAt(theirs.at)); {
	case section == 0 || section < choice.section:
	case section == choice.section && theirs.id == choice.id:
		choice.owner = markOfBoth
	case section == choice.section && choice.at.Sub(theirs.at) > clockSlack: // set on both sides of a split
	default:
		choice = markChoice{theirs, section, markOfStored}
	}
	return choice
}

// takenAs returns which section of the result, counted from 1, is the stored one with this index. It
// returns 0 if that section isn't taken.
func (plan *mergePlan) takenAs(stored int) int {
	for i := range plan.taken {
		if t := &plan.taken[i]; t.stored == stored {
			return plan.result.index(t.id) + 1
		}
	}
	return 0
}

// overrules reports whether the mark decides between the two versions of its section, and if so whether
// the stored one is used. part has the hits of the stored version.
func (c markChoice) overrules(part *timeline) (useStored, decided bool) {
	switch c.owner {
	case markOfStored:
		return true, true
	case markOfLiving:
		return false, len(part.entries) > 0 && part.entries[0].tick < c.at.floorMillis()-maxJitter
	}
	return false, false
}

// newMarks returns the stored marks that the living state adopts, sorted.
func (plan *mergePlan) newMarks(living, stored *usageMarks, now Instant) (marks []markedCount) {
	for count, mark := range stored.byCount {
		if plan.chooseMark(count, living, stored, now).owner == markOfStored {
			marks = append(marks, markedCount{count, mark})
		}
	}
	sortMarks(marks)
	return marks
}

// detachFromNewMarks does for the partition's leases what SetUsage did in the stored state, so that they
// take nothing out of the counts that are about to be merged. Leases that only the stored state has
// need nothing like it, because a merged lease returns no units.
func (p *partition) detachFromNewMarks(plan *mergePlan, stored *usageMarks, now Instant) {
	for _, mark := range plan.newMarks(p.marks, stored, now) {
		var key Identity
		p.records.eachOfFamily(Identity(mark.count), func(r *record) {
			if r.id.isOtherKind(Identity(mark.count)) {
				key = r.id
			}
		})
		if key == (Identity{}) {
			continue
		}
		// The partition lacks the mark, so even its last leases of that section are older.
		section := plan.takenAs(plan.stored.indexAt(mark.at)) - 1
		p.detachLeases(key, mark.count.unit(), mark.period, millis(plan.result.boundary(section)), now)
	}
}
