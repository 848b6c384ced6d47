package ownership

import (
	"cmp"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/limiter"
)

// When all nodes have stopped, no node has any partition, and each would begin with nothing. With [Files] it begins with
// the newest state that a node has on disk. Such a state is no copy: a partition begins with it only where it would begin
// with nothing, and any living copy is better. If the partition has begun without it, see offer.go.
//
//   - The node names neither the generation nor the position of such a state as its own to others.
//   - A node with a state may start the round to begin the partition although it is not the owner. Its [VoteRequest] has the
//     state's [Position]. A voter that has a later one refuses, and starts a round itself.
//   - A node begins nothing before it hears the members that its files name, which may have newer states, or BootstrapAfter
//     has passed.
//   - If a side of a split begins from files, it later tells the other side only what it has admitted since.
//   - After a clean stop of all nodes answers are exact. If a process was killed they are recovering, and if a node is
//     missing, came back without its files, or brings files from a time in which the others ran without it, degraded.
//     Each degree is needed: answers keep it for a whole window, so with two a planned restart would look like a crash, or a
//     crash like the loss of all counts.

// disk is what this node knows of its Files.
type disk struct {
	parts           []diskState
	offers          map[limiter.PartitionID]*offer
	awaitedReviewed limiter.Instant // see reviewAwaited
	forgotten       []string        // see ForgetDisk; a node leaves the list when it comes back
	lastRun         LastRun         // zero without Files
	awaitsHolders   bool            // some partition may not have begun since this process started
	anyBegun        bool            // some partition has
	view            uint64          // id of the view that nameMembers last got
	pendingView     *ring.View      // the one that waited then, or nil
	stopped         bool            // see Stop
	restoredCount   uint64          // how often it began with a state from disk, whose counts were not lost
	lateCounts      LateCounts
	lastBeginning   limiter.Instant // see LastBeginning
}

// diskState is the same for one partition.
type diskState struct {
	stored   *Stored         // what an earlier process of this node has left of it, and may still count; or nil
	restored limiter.Instant // when this node's state, or the one that it is a copy of, came from a disk; 0: it did not.
	// A state that has merged one from a disk counts as restored at the start of its last section.
	round     uint64            // the last round of this node that got a vote,
	exactness limiter.Exactness // and the worst that its voters have said: see VoteReply.Stored

	missed       int             // how many disks that may have had it won't come
	missedAt     limiter.Instant // when this node last learned of one
	mergedNumber uint64          // of the generation whose stored state this node has merged last: see outnumber
}

// voidsFilesAfter is how old the history of a holder must be to make what other nodes have on disk void. A younger one
// may not have a copy yet: if it dies, their files are all there is.
const voidsFilesAfter = time.Minute

// readFiles notes what an earlier process of this node has left, if it has Files. New calls it once. It loads no state into the
// store.
func (m *Machine) readFiles() {
	if m.Files == nil {
		return
	}
	m.disk.lastRun = m.Files.LastRun()
	m.disk.awaitsHolders = true
	for i := range m.parts {
		if s, ok := m.Files.Stored(limiter.PartitionID(i)); ok && m.Files.State(limiter.PartitionID(i)) != nil {
			m.disk.parts[i].stored = &s
			m.offerStored(limiter.PartitionID(i), s.Position)
		}
	}
}

// reviewStored deletes what this node's files have of pt in two cases: the latest holder's history is older than voidsFilesAfter,
// or that holder has begun without these files and has no higher number, so that at the next start of all nodes they would
// replace its counts. It waits until the offer of the state has ended. The caller must just have recorded a holder, by learnHoldersHistory.
func (m *Machine) reviewStored(pt *partition) {
	d := &m.disk.parts[pt.id]
	if d.stored == nil || m.disk.offers[pt.id] != nil {
		return
	}
	if pt.hasBypassed(d.stored.Position.Gen) || m.histories[pt.id].latestBegan < m.now.Add(-voidsFilesAfter) {
		d.stored = nil
		m.Files.Forget(pt.id)
	}
}

// setPosition tells the Files, if there are any, how far the state in the Store has come.
func (m *Machine) setPosition(pt *partition, at Position) {
	if m.Files != nil {
		m.Files.SetPosition(pt.id, at)
	}
}

// nameMembers tells the Files, if there are any, who the members are, unless all of them drain. Before any partition has begun
// the files keep their names: after a start that ends there, they must still tell that a node was away when they were written.
// Until each partition has begun they also name those that they named before, which may have newer states. If they named nobody,
// they name nobody until then, as this node's disk may be lost. This node must have a view.
func (m *Machine) nameMembers() {
	if m.Files == nil || m.view.Owner(0) == "" || m.disk.awaitsHolders && (!m.disk.anyBegun || m.disk.lastRun.Members == nil) {
		return
	}
	var names []string
	for _, member := range m.view.Members() {
		names = append(names, member.Name)
	}
	if m.pendingView != nil { // its new members may get partitions while it waits
		for _, member := range m.pendingView.Members() {
			names = append(names, member.Name)
		}
	}
	if m.disk.awaitsHolders {
		names = append(names, m.disk.lastRun.Members...)
	}
	slices.Sort(names)
	m.Files.SetMembers(slices.Compact(names))
}

// reviewView names the members if the view, or the one that waits after a pause, has changed.
func (m *Machine) reviewView() {
	if m.view != nil && (m.view.ID() != m.disk.view || m.pendingView != m.disk.pendingView) {
		m.disk.view, m.disk.pendingView = m.view.ID(), m.pendingView
		m.nameMembers()
	}
}

// hasBegun reports whether this node has heard of a generation of the partition since it started.
func (pt *partition) hasBegun() bool { return pt.latestGen.Number > 0 }

// reviewMembers passes the members to the Files anew, by nameMembers, when this node has first heard of a generation of any
// partition, and again when it has of all. Tick calls it. Without Files or a view it does nothing.
func (m *Machine) reviewMembers() {
	if !m.disk.awaitsHolders || m.view == nil {
		return
	}
	m.disk.lastBeginning, _ = m.LastBeginning()
	begun := 0
	for i := range m.parts {
		if m.parts[i].hasBegun() {
			begun++
		}
	}
	if begun == len(m.parts) || begun > 0 && !m.disk.anyBegun {
		m.disk.anyBegun, m.disk.awaitsHolders = true, begun < len(m.parts)
		m.nameMembers()
	}
}

// awaitsMembers reports whether no partition may begin yet, as far as this node knows: a member that its files name is
// missing, and may have newer ones. If this node has no files, its disk may be lost: then it waits for members that it does
// not know, unless it never heard of another node, or hears all EarlierMembers. After BootstrapAfter the result is false.
func (m *Machine) awaitsMembers() bool {
	if m.Files == nil || m.now.Sub(m.Start) >= m.BootstrapAfter {
		return false
	}
	hasStarted := func(p *peer) bool { return !p.heartbeat.JustStarted }
	if m.disk.lastRun.Members == nil {
		return len(m.peers) > 0 && (m.EarlierMembers == nil || !m.reachesAll(m.EarlierMembers, hasStarted))
	}
	return !m.reachesAll(m.disk.lastRun.Members, hasStarted)
}

// reachesAll reports whether each of the named nodes, except this one, can be reached and satisfies pred.
func (m *Machine) reachesAll(names []string, pred func(*peer) bool) bool {
	for _, name := range names {
		if name != m.Name && !(m.reachable(name) && pred(m.peers[name])) {
			return false
		}
	}
	return true
}

// storedExactness returns how exact a partition is that begins with the newest state on disk, as far as this node's files tell.
// Undecided: it has none. Degraded: a member that they name is not reached or has no files, or this node's are damaged.
// Recovering: the last process did not stop cleanly. Otherwise it is Exact.
func (m *Machine) storedExactness() limiter.Exactness {
	switch {
	case m.disk.lastRun.Members == nil:
		return limiter.Undecided
	case m.FilesUnreadable, !m.reachesAll(m.disk.lastRun.Members, func(p *peer) bool { return p.heartbeat.HasFiles }):
		return limiter.Degraded // what the others decided last may be missing
	case !m.disk.lastRun.Clean:
		return limiter.Recovering
	}
	return limiter.Exact
}

// exactnessWith returns how exact a partition is, as far as this node's files tell, if the candidate p begins it. It is
// degraded if they have a state of another generation that p may lack.
func (m *Machine) exactnessWith(pt *partition, p *peer, r *VoteRequest) limiter.Exactness {
	own := m.disk.parts[pt.id].stored
	if own != nil && own.Position.Gen != r.Stored.Position.Gen && m.mayHaveRunWithout(pt, p) {
		return limiter.Degraded
	}
	return m.storedExactness()
}

// mayHaveRunWithout reports whether the state of pt in this node's files may have gone on while p was away.
//
// Even if the files list p as a member, p may have rejoined just before a crash, with no time to merge.
// A state that began without p is degraded, so that serves as the evidence. If p's state was in fact
// derived from this one, it is already degraded, and a wrong guess only makes that last longer.
func (m *Machine) mayHaveRunWithout(pt *partition, p *peer) bool {
	last := m.disk.lastRun
	if last.Members != nil && !slices.Contains(last.Members, p.name) {
		return true
	}
	state := m.Files.State(pt.id)
	return !last.Clean && state != nil && state.LacksCounts(m.LongestWindow, m.now)
}

// noteExactness records what the vote v of p says of states on disk, if this node's round waits for it. Call it before the core
// counts the vote. The worst exactness of the round's votes is kept, for beginStored.
func (m *Machine) noteExactness(pt *partition, p *peer, v *VoteReply) {
	if r := pt.round; r == nil || r.id != v.Round || !slices.Contains(r.waiting, p.name) {
		return
	}
	d := &m.disk.parts[pt.id]
	if d.round != v.Round {
		d.round, d.exactness = v.Round, limiter.Undecided
	}
	d.exactness = max(d.exactness, min(v.Stored, limiter.Degraded))
}

// roundExactness returns the worst that this node's files and the voters of r say of states on disk. It is Undecided if none of
// them has files.
func (m *Machine) roundExactness(pt *partition, r *round) limiter.Exactness {
	if d := &m.disk.parts[pt.id]; d.round == r.id {
		return max(m.storedExactness(), d.exactness)
	}
	return m.storedExactness()
}

// allStop reports whether all members drain, and this node has Files. Then no node begins with a partition, nor takes one
// over: the last holder's files have more of it than a copy may have. A view that waits after a pause counts too.
func (m *Machine) allStop(pt *partition) bool {
	hasNoOwner := func(v *ring.View) bool { return v != nil && v.Owner(int(pt.id)) == "" }
	return m.Files != nil && (hasNoOwner(m.view) || hasNoOwner(m.pendingView))
}

// mayBeginStored reports whether this node has a state on disk with which a partition may begin, also if it should not
// hold that partition.
func (m *Machine) mayBeginStored(pt *partition) bool {
	return m.disk.parts[pt.id].stored != nil && !m.allStop(pt)
}

// compareStored returns -1, 0 or 1 if what this node has of a partition on disk is worse to begin with than what a candidate has,
// as good, or better. The later generation is better, and within one the later change. Wall clocks only order two generations
// with the same number, which two sides of a split have begun: by their names the side that stopped first could win, and be
// called exact. Of equal states that of the partition's owner is better, as it need not
// be handed over. p is the candidate, and r its request. It may raise the Written of this node's state to that in r.
func (m *Machine) compareStored(pt *partition, p *peer, r *VoteRequest) int {
	own, theirs := m.disk.parts[pt.id].stored, r.Stored
	switch {
	case own == nil && theirs == (Stored{}):
		return 0
	case own == nil:
		return -1
	}
	order := cmp.Compare(own.Position.Gen.Number, theirs.Position.Gen.Number)
	if order > 0 || own.Position.Gen == theirs.Position.Gen {
		// The clocks may differ, and all nodes must see one order, or each refuses the other for ever. So this state takes
		// the later time: a third generation is compared by it.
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

// refusesBeginning reports whether this node must refuse its vote to p, whose request r is to Begin. It must if it has a better
// state on disk and may begin with that itself, or while it waits for members that may have one. A node without files does not
// wait against a candidate that has a state.
func (m *Machine) refusesBeginning(pt *partition, p *peer, r *VoteRequest) bool {
	if m.awaitsMembers() && (m.disk.lastRun.Members != nil || r.Stored == (Stored{})) {
		return true
	}
	return m.seesEnoughMembers() && m.mayBeginStored(pt) && m.compareStored(pt, p, r) > 0
}

// beginStored makes this node the holder of a partition that no node has, with the state that its files have. The history of that
// state counts from now: a side of a split that lived on has a longer one. Answers are as exact as the voters of r and this node
// can tell. Leases last longer by the time in which nobody could renew them. r is the round that this node has just won. The
// files must have a state of pt, and the store none.
func (m *Machine) beginStored(pt *partition, r *round) {
	d := &m.disk.parts[pt.id]
	last, stored := pt.latestGen.Number, d.stored.Position
	idle := m.Files.Restore(pt.id, m.now)
	delete(m.disk.offers, pt.id)
	d.stored, d.restored, m.histories[pt.id].began = nil, m.now, m.now
	m.merges.parts[pt.id].versions.add(stored)
	m.becomeHolder(pt, max(last, stored.Gen.Number)+1, Position{}, false, 0)
	m.beginSection(pt, m.missingDisks())
	if idle > 0 {
		m.Store.Prolong(pt.id, min(idle, limiter.MaxTTL), m.now)
	}
	exactness := m.roundExactness(pt, r)
	if last > stored.Gen.Number || exactness == limiter.Undecided {
		exactness = limiter.Degraded // another node has held it since, or may have, as no files name the members
	}
	m.trace(pt, "begins with %v/%d of its files, exactness %d", stored.Gen, stored.Seq, exactness)
	if lost := m.doubtBeginning(pt, exactness, last > 0); !lost {
		m.disk.restoredCount++
	}
}

// restoredAge returns what a snapshot says of when a state came from a disk: 0 once neither hits nor leases from there are left.
// The age is in milliseconds. It is also 0 for a state that came from no disk.
func (m *Machine) restoredAge(pt *partition) HistoryAge {
	restored := m.disk.parts[pt.id].restored
	age := m.now.Sub(restored)
	if restored == 0 || age >= max(m.LongestWindow, 2*limiter.MaxTTL) { // as leases last longer by the time in which no node ran
		return 0
	}
	return HistoryAge(max(age/time.Millisecond, 1))
}

// Stop withdraws all permits for good, and sends the copies the changes that they lack. A node with Files calls it before
// it ends: all that it decided is in the Store then. CopiesAreComplete tells when the copies have it too. clean is what
// [LastRun] may say once the Files have all of the Store: false if they also have states of a process that crashed, with
// which no partition has begun, or states that a holder has yet to merge.
func (m *Machine) Stop(now limiter.Instant) (clean bool) {
	m.advanceClock(now)
	m.disk.stopped, clean = true, true
	m.disturbAll()
	for i := range m.parts {
		pt := &m.parts[i]
		clean = clean && (m.disk.parts[i].stored == nil || pt.hasBegun() || m.disk.lastRun.Clean) && !m.hasWantedOffer(pt.id)
		if pt.holding != nil {
			m.updatePermit(pt)
			m.outdateFormerCopies(pt)
			m.logChanges(pt)
			m.sendToCopies(pt)
			m.RequestAcks(pt.id)
		}
	}
	m.evaluateQueued()
	return clean
}

// outdateFormerCopies records a change without any real effect, as the last one of a holder that
// stops. A node that has left may have the same position on its disk otherwise, and begin the
// partition at the next start. The nodes that went on without it can't know that it has missed
// nothing, so exactnessWith would make the answers degraded.
func (m *Machine) outdateFormerCopies(pt *partition) {
	m.Store.Prolong(pt.id, time.Nanosecond, m.now)
}

// CopiesAreComplete reports whether each registered copy of each partition that this node holds has acknowledged all logged
// changes. Changes that are still in the store do not count, so call Stop first. It is true if there is no registered copy.
func (m *Machine) CopiesAreComplete() bool {
	for i := range m.parts {
		if h := m.parts[i].holding; h != nil && h.replicated() < h.log.last {
			return false
		}
	}
	return true
}
