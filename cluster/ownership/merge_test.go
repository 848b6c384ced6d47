package ownership

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// If the holder needs more than the changes, the next request carries the whole state.
func TestMergeRequestWidens(t *testing.T) {
	log := GenerationLog{First: 91, Last: 100, Changes: []LogSegment{{First: 91, Last: 100}}}
	u := &unmergedWrites{log: log, state: limiter.CaptureOf([]byte("all"))}
	for i, first := range []uint64{91, 0, 0} {
		r := u.request(0)
		if changes := i == 0; r.First != first || r.Last != 100 || (r.Changes != nil) != changes || (r.Captured != nil) == changes {
			t.Errorf("request %d is %+v", i, r)
		}
		u.widen()
	}
}

// A reply that arrives twice asks for more once. Otherwise the whole state would be sent twice.
func TestDuplicateMergeReplyWidensOnce(t *testing.T) {
	m := New(Config{Name: "a", Partitions: 1})
	gen := Generation{Number: 3, Name: "a", Boot: 1}
	u := &unmergedWrites{log: GenerationLog{Gen: gen, First: 91, Last: 100}, state: limiter.CaptureOf([]byte("all"))}
	m.merges.parts[0].unmerged = u
	needsMore := MergeReply{Gen: gen, First: 91, Last: 100, NeedsMore: true}
	m.handleMergeReply(&m.parts[0], nil, &needsMore)
	u.noteSent("b", 1, 3)
	m.handleMergeReply(&m.parts[0], nil, &needsMore)
	if !u.sendsState || u.due("b", 2) {
		t.Errorf("the state is sent: %v, and due again: %v", u.sendsState, u.due("b", 2))
	}
	m.handleMergeReply(&m.parts[0], nil, &MergeReply{Gen: gen, Last: 100})
	if m.merges.parts[0].unmerged != nil {
		t.Error("writes are kept that were merged")
	}
}

// A holder that cannot merge its own earlier writes reports that, and keeps them.
func TestOwnWritesThatCannotBeMergedAreReported(t *testing.T) {
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10, Shared: true})
	if err != nil {
		t.Fatal(err)
	}
	reported := ""
	m := New(Config{Name: "a", Partitions: 1, Store: table, OnRejected: func(_ limiter.PartitionID, from string, _ error) { reported = from }})
	pt := &m.parts[0]
	pt.holding = new(holding)
	m.merges.parts[pt.id].unmerged = &unmergedWrites{log: GenerationLog{Gen: Generation{Number: 3, Name: "a", Boot: 1}, Last: 100}, sendsState: true, state: limiter.CaptureOf([]byte("garbled"))}
	m.mergeOwnWrites(pt)
	if reported != "a" || m.merges.parts[pt.id].unmerged == nil {
		t.Errorf("reported for %q, kept: %v", reported, m.merges.parts[pt.id].unmerged != nil)
	}
}

// largeTable has large states, and counts how often one is encoded.
type largeTable struct {
	*limiter.Table
	snapshots int
}

func (l *largeTable) Capture(limiter.PartitionID, limiter.Scope) (*limiter.Capture, uint64) {
	l.snapshots++
	return limiter.CaptureOf(make([]byte, maxMergeBytes/4)), 0
}

// newUnmerged returns a machine that has a copy of each partition, and whole states to be merged by node b.
// The states are in its store.
func newUnmerged(t *testing.T, partitions int) (*Machine, *largeTable) {
	t.Helper()
	table, err := limiter.NewTable(limiter.Config{Partitions: partitions, MaxKeys: 10, Shared: true})
	if err != nil {
		t.Fatal(err)
	}
	store := &largeTable{Table: table}
	m := New(Config{Name: "a", Boot: 1, Partitions: partitions, Store: store, Start: limiter.Instant(time.Hour)})
	m.ensurePeer("b", 1).lastHeard = m.now
	for i := range m.parts {
		pt := &m.parts[i]
		pt.hasCopy, pt.position = true, Position{Generation{Number: 3, Name: "a", Boot: 1}, 100}
		pt.holder = knownHolder{name: "b", lastHeard: m.now}
		m.merges.parts[pt.id].unmerged = &unmergedWrites{log: GenerationLog{Gen: pt.position.Gen, First: 101, Last: 100}, sendsState: true}
	}
	return m, store
}

// States that have no room among the merge requests on their way stay in the store. Once a node encoded all
// its states at one moment.
func TestStatesWithoutRoomAreNotEncoded(t *testing.T) {
	m, store := newUnmerged(t, 20)
	m.sendMergeRequests()
	if n := len(m.outbox.frame("b").MergeRequests); n != 4 || store.snapshots > n+1 {
		t.Errorf("%d states are sent, and %d were encoded", n, store.snapshots)
	}
}

// After a split all copies of a node may be due to be deleted at once. Only so many states are copied out of the store at a tick.
func TestUnusedCopiesAreSavedLittleByLittle(t *testing.T) {
	const each = maxSavedBytes / (maxMergeBytes / 4)
	m, store := newUnmerged(t, 3*each)
	for i := range m.parts {
		m.parts[i].holder.gen, m.parts[i].holder.permitted = Generation{Number: 4, Name: "b", Boot: 1}, true
	}
	for tick := 1; tick <= 3; tick++ {
		m.Tick(m.now.Add(TickInterval))
		for i := range m.parts {
			if pt := &m.parts[i]; pt.hasCopy {
				m.evaluate(pt)
			}
		}
		if store.snapshots != tick*each {
			t.Errorf("%d states are saved after %d ticks, want %d", store.snapshots, tick, tick*each)
		}
	}
}

// If a holder began with exactly the state that a node wants merged, there is nothing to merge. If that
// holder is not the latest one the writes are kept: the latest may not have them.
func TestWritesThatTheNextHolderBeganWithAreForgotten(t *testing.T) {
	m, store := newUnmerged(t, 3)
	p := m.peers["b"]
	m.parts[2].latestGen = Generation{Number: 7, Name: "c", Boot: 1}
	m.handlePledgeRequest(&m.parts[0], p, &PledgeRequest{Partition: 0, Number: 4, Parent: m.parts[0].position, Copy: true})
	m.handlePledgeRequest(&m.parts[1], p, &PledgeRequest{Partition: 1, Number: 4, Parent: Position{m.parts[1].position.Gen, 99}, Copy: true})
	if m.merges.parts[0].unmerged != nil || m.merges.parts[1].unmerged == nil || store.snapshots > 0 {
		t.Errorf("the first are kept: %v, the second: %v, and %d states were encoded", m.merges.parts[0].unmerged != nil, m.merges.parts[1].unmerged != nil, store.snapshots)
	}
	m.handlePledgeRequest(&m.parts[2], p, &PledgeRequest{Partition: 2, Number: 4, Parent: m.parts[2].position, Copy: true})
	if u := m.merges.parts[2].unmerged; u == nil || u.state == nil {
		t.Error("what the latest holder lacks is forgotten, or only in the store, where it will change")
	}
}

// Merge requests that are never answered take turns, so that each partition's is sent.
func TestMergeRequestsTakeTurns(t *testing.T) {
	m, _ := newUnmerged(t, 24) // four of these fill the limit
	p := m.peers["b"]
	for end := m.now.Add(time.Minute); m.now < end; m.now = m.now.Add(TickInterval) {
		p.lastHeard = m.now
		m.sendMergeRequests()
	}
	for i := range m.parts {
		if n := m.merges.parts[i].unmerged.tries; n < 3 {
			t.Errorf("in a minute the request for partition %d was sent %d times", i, n)
		}
	}
}

// A holder that yields keeps earlier writes that its store has refused, behind the new ones. Once they were
// lost.
func TestRefusedWritesSurviveAYield(t *testing.T) {
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10, Shared: true})
	if err != nil {
		t.Fatal(err)
	}
	m := New(Config{Name: "a", Boot: 1, Partitions: 1, Store: table, Start: limiter.Instant(time.Hour)})
	pt := &m.parts[0]
	m.becomeHolder(pt, 5, Position{}, false, 0)
	held, refused := pt.gen, Generation{Number: 3, Name: "a", Boot: 1}
	m.merges.parts[pt.id].unmerged = &unmergedWrites{log: GenerationLog{Gen: refused, Last: 100}, sendsState: true, state: limiter.CaptureOf([]byte("garbled"))}
	m.learnGeneration(pt, Generation{Number: 6, Name: "b", Boot: 1})
	if u := m.merges.parts[pt.id].unmerged; u == nil || u.log.Gen != held || u.earlier == nil || u.earlier.log.Gen != refused {
		t.Fatalf("after the yield these are unmerged: %+v", u)
	}
	m.handleMergeReply(&m.parts[0], nil, &MergeReply{Gen: held, First: 1, Last: m.merges.parts[pt.id].unmerged.log.Last})
	if u := m.merges.parts[pt.id].unmerged; u == nil || u.log.Gen != refused {
		t.Errorf("once the new writes are merged these are left: %+v", u)
	}
}

// A holder that has merged in batches yields. The next one skips all of them if it has merged the same, and otherwise none.
func TestBatchesOfOneMergeAreSkippedTogether(t *testing.T) {
	third := Position{Generation{Number: 2, Name: "c", Boot: 1}, 9}
	var r MergeRequest
	for i, merged := range []Position{partlyMerged, {}, partlyMerged, third, partlyMerged} {
		r.Changes = append(r.Changes, LogSegment{First: uint64(i + 1), Last: uint64(i + 1), Merged: merged})
	}
	m := New(Config{Name: "a", Partitions: 1})
	if pieces := m.missingSegments(&m.parts[0], &r); len(pieces) != 5 {
		t.Errorf("%d segments are missing, want all 5", len(pieces))
	}
	m.merges.parts[0].versions.add(third)
	if pieces := m.missingSegments(&m.parts[0], &r); len(pieces) != 2 || pieces[0].First != 2 || pieces[1].First != 5 {
		t.Errorf("missing are %v, want the sender's own decisions and the merge that did not end", pieces)
	}
}

// The changes of a generation that a holder does not know are enough only if it has all that the generation began with.
func TestFirstChangesNeedAllOfTheirParent(t *testing.T) {
	parent := Generation{Number: 1, Name: "a", Boot: 1}
	v := versions{{parent, 22}}
	for name, c := range map[string]struct {
		first     uint64
		beganWith []Position
		lacks     bool
	}{
		"the same state":     {1, []Position{{parent, 22}}, false},
		"an earlier state":   {1, []Position{{parent, 20}}, false},
		"a later state":      {1, []Position{{parent, 23}}, true},
		"an unknown state":   {1, []Position{{Generation{Number: 1, Name: "c", Boot: 1}, 0}}, true},
		"no state is named":  {1, nil, true},
		"a change is absent": {2, []Position{{parent, 22}}, true},
	} {
		r := &MergeRequest{Gen: Generation{Number: 2, Name: "b", Boot: 1}, First: c.first, Last: 5, Versions: c.beganWith}
		if got := v.lackStartOf(r); got != c.lacks {
			t.Errorf("%s: lackStartOf is %v", name, got)
		}
	}
}
