package ownership

import (
	"cmp"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// When all nodes have stopped, no node has any partition, and each would begin with nothing. With [Files] it begins with
// the newest state that a node has on disk. Such a state is no copy: it counts only where a partition would begin with
// nothing, and any living copy is better. See "States on disk" in the package comment.

// voidsFilesAfter is how old the history of a holder must be to make what other nodes have on disk void. A younger one
// may not have a copy yet: if it dies, their files are all there is.
const voidsFilesAfter = time.Minute

// readFiles notes what an earlier process of this node has left, if it has Files.
func (m *Machine) readFiles() {
	if m.Files == nil {
		return
	}
	m.lastRun = m.Files.LastRun()
	m.awaitsHolders = true
	for i := range m.parts {
		if s, ok := m.Files.Stored(limiter.PartitionID(i)); ok {
			m.parts[i].stored = &s
		}
	}
}

// reviewStored forgets what this node's files have of a partition if its latest holder has a history of some length, or
// has begun without these files and has no higher number: at the next start of all nodes they would replace its counts.
// The caller must just have heard of a holder.
func (m *Machine) reviewStored(pt *partition) {
	if pt.stored == nil {
		return
	}
	gen := pt.stored.Position.Gen
	bypassed := pt.latestGen != gen && pt.latestGen.Number <= gen.Number
	if bypassed {
		m.bypassedCount++
	}
	if bypassed || pt.latestBegan < m.now.Add(-voidsFilesAfter) {
		pt.stored = nil
		m.Files.Forget(pt.id)
	}
}

// setPosition tells the Files, if there are any, how far the state in the Store has come.
func (m *Machine) setPosition(pt *partition, at Position) {
	if m.Files != nil {
		m.Files.SetPosition(pt.id, at)
	}
}

// nameMembers tells the Files, if there are any, who the members are, unless all of them drain. Until each partition has
// begun it also names those that the files named before: they may have newer ones. If the files named nobody, they name
// nobody until then, as this node's disk may be lost.
func (m *Machine) nameMembers() {
	if m.Files == nil || m.view.Owner(0) == "" || m.awaitsHolders && m.lastRun.Members == nil {
		return
	}
	var names []string
	for _, member := range m.view.Members() {
		names = append(names, member.Name)
	}
	if m.awaitsHolders {
		names = append(names, m.lastRun.Members...)
		slices.Sort(names)
		names = slices.Compact(names)
	}
	m.Files.SetMembers(names)
}

// hasBegun reports whether this node has heard of a generation of the partition since it started.
func (pt *partition) hasBegun() bool { return pt.latestGen.Number > 0 }

// reviewMembers names the members anew once each partition has begun.
func (m *Machine) reviewMembers() {
	if !m.awaitsHolders || m.view == nil {
		return
	}
	for i := range m.parts {
		if !m.parts[i].hasBegun() {
			return
		}
	}
	m.awaitsHolders = false
	m.nameMembers()
}

// awaitsMembers reports whether no partition may begin yet, as far as this node knows: a member that its files name is
// missing, and may have newer ones. If this node has no files, its disk may be lost: then it waits for members that it does
// not know, unless it never heard of another node. After BootstrapAfter the result is false.
func (m *Machine) awaitsMembers() bool {
	if m.Files == nil || m.now.Sub(m.Start) >= m.BootstrapAfter {
		return false
	}
	if m.lastRun.Members == nil {
		return len(m.peers) > 0
	}
	return !m.formerMembers(func(p *peer) bool { return !p.justStarted })
}

// formerMembers reports whether each other member that this node's files name can be reached, and is what the function
// says.
func (m *Machine) formerMembers(are func(*peer) bool) bool {
	for _, name := range m.lastRun.Members {
		if name != m.Name && !(m.reachable(name) && are(m.peers[name])) {
			return false
		}
	}
	return true
}

// storedExactness returns how exact a partition is that begins with the newest state on disk, as far as this node's files
// tell. Undecided: it has none.
func (m *Machine) storedExactness() limiter.Exactness {
	switch {
	case m.lastRun.Members == nil:
		return limiter.Undecided
	case !m.formerMembers(func(p *peer) bool { return p.hasFiles }):
		return limiter.Degraded // what the others decided last may be missing
	case !m.lastRun.Clean:
		return limiter.Recovering
	}
	return limiter.Exact
}

// wentOnWithout reports whether this node has a state on disk that the candidate p may lack, whatever its generation: p was
// no member when this node wrote last.
func (m *Machine) wentOnWithout(pt *partition, p *peer, r *VoteRequest) bool {
	return pt.stored != nil && pt.stored.Position.Gen != r.Stored.Position.Gen && m.lastRun.Members != nil && !slices.Contains(m.lastRun.Members, p.name)
}

// allStop reports whether all members drain, and this node has Files. Then no node begins with a partition, nor takes one
// over: the last holder's files have more of it than a copy may have.
func (m *Machine) allStop(pt *partition) bool {
	return m.Files != nil && m.view.Owner(int(pt.id)) == ""
}

// mayBeginStored reports whether this node has a state on disk with which a partition may begin, also if it should not
// hold that partition.
func (m *Machine) mayBeginStored(pt *partition) bool { return pt.stored != nil && !m.allStop(pt) }

// compareStored returns -1, 0 or 1 if what this node has of a partition on disk is worse to begin with than what a
// candidate has, as good, or better. The later generation is better, and within one the later change. Wall clocks only
// order two generations with the same number, which two sides of a split have begun. Of equal states that of the
// partition's owner is better, as it need not be handed over.
func (m *Machine) compareStored(pt *partition, p *peer, r *VoteRequest) int {
	own, theirs := pt.stored, r.Stored
	switch {
	case own == nil && theirs == (Stored{}):
		return 0
	case own == nil:
		return -1
	}
	order := cmp.Compare(own.Position.Gen.Number, theirs.Position.Gen.Number)
	if order > 0 || own.Position.Gen == theirs.Position.Gen {
		// The clocks may differ, and all nodes must see one order, or each refuses the other for ever. So this state takes
		// the later time: a third generation is compared by it, and the release before compares times first.
		own.Written = max(own.Written, theirs.Written)
		theirs.Written = own.Written
	}
	order = cmp.Or(order, cmp.Compare(own.Written, theirs.Written), own.Position.Compare(theirs.Position))
	if order == 0 && m.view != nil && m.view.ID() == r.View {
		switch m.view.Owner(int(pt.id)) {
		case m.Name:
			return 1
		case p.name:
			return -1
		}
	}
	return order
}

// refusesBeginning reports whether this node wants another one not to begin a partition, because of what it has on disk,
// or another member may have: it will start a round itself.
func (m *Machine) refusesBeginning(pt *partition, p *peer, r *VoteRequest) bool {
	if m.awaitsMembers() && (m.lastRun.Members != nil || r.Stored == (Stored{})) {
		return true
	}
	return m.seesEnoughMembers() && m.mayBeginStored(pt) && m.compareStored(pt, p, r) > 0
}

// beginStored makes this node the holder of a partition that no node has, with the state that its files have. The history
// of that state counts from now: a side of a split that lived on has a longer one. Answers are as exact as the voters of r
// and this node can tell. Leases last longer by the time in which nobody could renew them.
func (m *Machine) beginStored(pt *partition, r *round) {
	last, stored := max(r.highest, pt.latestGen.Number), pt.stored.Position
	m.becomeNone(pt)
	pt.stored = nil
	idle := m.Files.Restore(pt.id, m.now)
	pt.began, pt.restored = m.now, m.now
	pt.versions.add(stored)
	m.becomeHolder(pt, max(last, stored.Gen.Number)+1, Position{}, false, 0)
	if idle > 0 {
		m.Store.Prolong(pt.id, min(idle, limiter.MaxTTL), m.now)
	}
	exactness := max(m.storedExactness(), r.exactness)
	if last > stored.Gen.Number || exactness == limiter.Undecided {
		exactness = limiter.Degraded // another node has held it since, or may have, as no files name the members
	}
	m.trace(pt, "begins with %v/%d of its files, exactness %d", stored.Gen, stored.Seq, exactness)
	lost := m.lostCount
	if m.doubtBeginning(pt, exactness, last > 0); m.lostCount == lost {
		m.restoredCount++
	}
}

// restoredAge returns what a snapshot says of when a state came from a disk: 0 once neither hits nor leases from there are
// left.
func (m *Machine) restoredAge(pt *partition) HistoryAge {
	age := m.now.Sub(pt.restored)
	if pt.restored == 0 || age >= max(m.LongestWindow, 2*limiter.MaxTTL) { // as leases last longer by the time in which no node ran
		return 0
	}
	return HistoryAge(max(age/time.Millisecond, 1))
}

// captureForCopy returns the whole state of a partition, and its last change. If it came from a disk, the copy can tell which of
// the leases from there were renewed or released since: see captureUnmerged.
func (m *Machine) captureForCopy(pt *partition) (*limiter.Capture, uint64) {
	var scope limiter.Scope
	if m.restoredAge(pt) > 0 {
		scope.Restored = pt.restored
	}
	return m.Store.Capture(pt.id, scope)
}

// Stop withdraws all permits for good, and sends the copies the changes that they lack. A node with Files calls it before
// it ends: all that it decided is in the Store then. CopiesAreComplete tells when the copies have it too. clean is what
// [LastRun] may say once the Files have all of the Store: false if they also have states of a process that crashed, with
// which no partition has begun.
func (m *Machine) Stop(now limiter.Instant) (clean bool) {
	m.advanceClock(now)
	m.stopped, clean = true, true
	for i := range m.parts {
		pt := &m.parts[i]
		clean = clean && (pt.stored == nil || pt.hasBegun() || m.lastRun.Clean)
		if pt.holding != nil {
			m.updatePermit(pt)
			m.logChanges(pt)
			m.sendToCopies(pt)
			m.RequestAcks(pt.id)
		}
	}
	m.evaluateQueued()
	return clean
}

// CopiesAreComplete reports whether each registered copy of each partition that this node holds has all changes.
func (m *Machine) CopiesAreComplete() bool {
	for i := range m.parts {
		if h := m.parts[i].holding; h != nil && h.replicated() < h.log.last {
			return false
		}
	}
	return true
}
