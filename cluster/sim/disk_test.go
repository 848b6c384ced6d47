package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// storage is what a node has to do with disks.
type storage struct {
	disk     *disk         // nil: it has none
	backup   *disk         // an old one; nil: there is none
	files    *files        // of the present process, if there is a disk
	stopping bool          // it decides nothing any more, and writes its disk
	wallSkew time.Duration // how much later the node's wall clock is
}

// disk is what a node keeps through its lives. Each partition's state is written by itself, at moments of its own.
type disk struct {
	states    map[limiter.PartitionID]storedState
	members   []string       // that the node saw when it last wrote
	clean     bool           // the last process wrote everything before it ended, and none has used the disk since
	lastWrite map[int]moment // by the life of the node: when that wrote anything last
	metOthers moment         // when its node last knew who held the partitions
	isBackup  bool           // it was put in the place of a later one, which no node can notice
}

// storedState is what a disk has of one partition.
type storedState struct {
	at      position
	written int64  // the time of the last change, by the wall clock
	life    int    // in which it was written
	clock   clock  // of that life, by which the instants in bytes are
	bytes   []byte // the encoded state; nil: the process surely writes the state again
	// encode returns the bytes. Most states are overwritten unread, so openDisk calls it only when a node starts.
	encode   func() []byte
	complete moment // all that was admitted until then is in it; never: it is of a copy that the holder had given up
}

// clone returns a disk with the same content.
func (d *disk) clone() *disk {
	c := *d
	c.states, c.lastWrite = maps.Clone(d.states), maps.Clone(d.lastWrite)
	return &c
}

// wallMinute is how long a minute of the wall clocks takes, so that some pass in a run.
const wallMinute = time.Second

// files are the disk of a running node, as its machine sees it. See ownership.Files.
type files struct {
	n         *node
	opened    moment
	positions map[limiter.PartitionID]position // of the states in the store
	cleared   map[limiter.PartitionID]bool     // the store had a state, and has none any more
	members   []string                         // as the machine says
}

// lastRun also notes on the disk that another process uses it.
func (f *files) lastRun() (members []string, clean bool) {
	d := f.n.disk
	clean, d.clean = d.clean, false
	return d.members, clean
}

// noteRestored tells the checks that p begins with the state on the disk, and returns for how long no node could renew a lease.
func (f *files) noteRestored(p limiter.PartitionID) time.Duration {
	w, s := f.n.w, f.n.disk.states[p]
	w.logf("%s restores partition %d, complete until %v", f.n.name, p, time.Duration(s.complete))
	w.restarts.checkRestored(f.n, p)
	w.restarts.noteRestored(f.n.disk, p)
	w.restarts.wrote[p] = f.n.disk.lastWrite[s.life]
	return w.now.since(w.restarts.wrote[p])
}

func (f *files) forget(p limiter.PartitionID) {
	if d := f.n.disk; d.states[p].life < f.n.life {
		delete(d.states, p)
	}
}

// changed records the number of the last change of a partition that the node holds; 0: there is none. f may be nil.
func (f *files) changed(p limiter.PartitionID, last uint64) {
	if f == nil {
		return
	}
	if at := f.positions[p]; last > at.Seq {
		at.Seq = last
		f.positions[p] = at
	}
}

// clear records that the node has a partition no more. f may be nil.
func (f *files) clear(p limiter.PartitionID) {
	if f != nil {
		delete(f.positions, p)
		f.cleared[p] = true
	}
}

// openDisk sets the files of a node that starts, if it has a disk.
func (n *node) openDisk() {
	if n.disk == nil {
		return
	}
	for p, s := range n.disk.states {
		if s.encode != nil {
			s.bytes, s.encode = s.encode(), nil
			n.disk.states[p] = s
		}
	}
	n.files = &files{n: n, opened: n.w.now, positions: make(map[limiter.PartitionID]position), cleared: make(map[limiter.PartitionID]bool)}
	for p := range n.w.partitions {
		n.scheduleWrite(limiter.PartitionID(p), n.life, n.nextWrite())
	}
}

// scheduleWrite writes the state of a partition to the node's disk at the given moment, and then again and again until
// this life ends. Processes with disks end only between two calls of world.run, or write all states before.
func (n *node) scheduleWrite(p limiter.PartitionID, life int, at moment) {
	n.w.schedule(at, func() {
		if n.life != life {
			return
		}
		next := n.nextWrite()
		n.write(p, next > n.w.until)
		n.scheduleWrite(p, life, next)
	})
}

// nextWrite returns when a state that is written now is written again.
func (n *node) nextWrite() moment {
	return n.w.now.add(n.w.between(time.Millisecond, n.w.restarts.writeEvery))
}

// write writes the state of a partition to the node's disk as it is now. If the node had one in this life, and has none
// any more, what the disk has is deleted. mayBeLast is false if the process surely writes the state again: nobody would
// read this one, so it is not encoded.
func (n *node) write(p limiter.PartitionID, mayBeLast bool) {
	d, w := n.disk, n.w
	d.lastWrite[n.life], d.clean = w.now, false
	if n.files.members != nil {
		d.members = n.files.members
	}
	at, ok := n.files.positions[p]
	if !ok {
		if n.files.cleared[p] && !w.restarts.keepsFormerStates {
			delete(d.states, p)
		}
		return
	}
	_, seq := n.store.permitOf(p)
	at.Seq = max(at.Seq, seq) // of a holder it has changes that were not taken yet
	old, had := d.states[p]
	s := storedState{
		at: at, written: n.wallTime(), life: n.life, clock: n.clock,
		complete: n.completeUntil(p),
	}
	if mayBeLast || w.restarts.keepsFormerStates {
		s.encode = encoderOf(n.store.(engine), p)
	}
	if had && old.at == at {
		s.written = old.written
	}
	if had && old.at.Gen == at.Gen {
		s.complete = max(s.complete, old.complete)
	}
	d.states[p] = s
}

// encoderOf returns a function that encodes the state which p has now. Today's engine puts that work off until the call.
func encoderOf(e engine, p limiter.PartitionID) func() []byte {
	if e, ok := e.(interface {
		saveLater(partitionID) func() []byte
	}); ok {
		return e.saveLater(p)
	}
	saved := e.save(p)
	return func() []byte { return saved }
}

// wallTime returns what the node's wall clock shows, in minutes.
func (n *node) wallTime() int64 { return 1_000_000 + int64(n.w.now.add(n.wallSkew)/moment(wallMinute)) }

// completeUntil returns until when the node's state of a partition has all that was admitted: now if it is the holder.
// A registered copy may lack what the holder admitted in the last 200 ms.
func (n *node) completeUntil(p limiter.PartitionID) moment {
	if n.mayDecide(int(p)) || n.stopping && n.machine.Route(p).Held {
		return n.w.now.add(-time.Millisecond) // the clock is read a little before the decision
	}
	for _, o := range n.w.nodes {
		if o != n && o.mayDecide(int(p)) && slices.Contains(o.machine.RegisteredCopies(p), n.name) {
			return n.w.now.add(-210 * time.Millisecond)
		}
	}
	return never
}
