package peer

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// A process is one process of a node. A frame or replication batch names each process once, in a list. Its generations and
// positions have the index of their process in that list.
type process struct {
	name string // of the node
	boot uint64
}

// An encoder converts one frame or replication batch at a time to its message. It keeps the memory of what is frequent in them, which
// takes a fifth fewer instructions than the generated pools.
type encoder struct {
	processes []process          // of the generations and positions so far
	indexes   map[process]uint32 // of those behind the first linearSearchMax

	heartbeat   peerv1.Heartbeat
	requests    []*peerv1.PledgeRequest
	replies     []*peerv1.PledgeReply
	deltas      []*peerv1.Delta
	acks        []*peerv1.Ack
	generations []peerv1.Generation
	positions   []peerv1.Position
	changes     []peerv1.Changes
}

var encoders = sync.Pool{New: func() any { return new(encoder) }}

// release gives e back to encoders. Nobody may use its messages afterwards.
func (e *encoder) release() {
	clear(e.changes) // which refer to the log
	e.processes, e.indexes, e.generations, e.positions, e.changes = e.processes[:0], nil, e.generations[:0], e.positions[:0], e.changes[:0]
	encoders.Put(e)
}

// extend makes list longer by a message, and returns that. The caller must set all its fields.
func extend[M any](list *[]M) *M {
	n := len(*list)
	*list = slices.Grow(*list, 1)[:n+1]
	return &(*list)[n]
}

// linearSearchMax is how many processes are looked through one by one. Few messages have more.
const linearSearchMax = 8

// indexOf returns the index of g's process, its name and boot number, in e.processes. It appends a process that is not there yet.
func (e *encoder) indexOf(g *ownership.Generation) uint32 {
	p := process{g.Name, g.Boot}
	if i := slices.Index(e.processes[:min(len(e.processes), linearSearchMax)], p); i >= 0 {
		return uint32(i)
	}
	if i, ok := e.indexes[p]; ok {
		return i
	}
	i := uint32(len(e.processes))
	e.processes = append(e.processes, p)
	if i >= linearSearchMax {
		if e.indexes == nil {
			e.indexes = make(map[process]uint32)
		}
		e.indexes[p] = i
	}
	return i
}

// generation returns the message for g, nil if g is zero. The message is valid until e.release, and names its process by an index
// into processList.
func (e *encoder) generation(g *ownership.Generation) *peerv1.Generation {
	if *g == (ownership.Generation{}) {
		return nil
	}
	m := extend(&e.generations)
	m.Number, m.Process = g.Number, e.indexOf(g)
	return m
}

// position returns the message for p, nil if p is zero. The message is valid until e.release, and names its process by an index
// into processList.
func (e *encoder) position(p *ownership.Position) *peerv1.Position {
	if *p == (ownership.Position{}) {
		return nil
	}
	m := extend(&e.positions)
	e.setPosition(m, p)
	return m
}

func (e *encoder) setPosition(m *peerv1.Position, p *ownership.Position) {
	m.Number, m.Process, m.Seq = p.Gen.Number, e.indexOf(&p.Gen), p.Seq
}

// processList returns the list of processes. It must be called after all else in the message is converted.
func (e *encoder) processList() []*peerv1.Process {
	return toMessages(nil, e.processes, func(m *peerv1.Process, p *process) { m.Name, m.Boot = p.name, p.boot })
}

// An itemDecoder converts the items of a received frame or replication batch. For a value that is not valid its methods return
// something of no use, and keep the first error in err: the caller checks that in the end.
type itemDecoder struct {
	processes []process // of the message
	err       error
}

var (
	errPartition   = errors.New("partition: is above 65535")
	errProcessName = errors.New("the name of a node is not UTF-8")
)

func (d *itemDecoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

// begin starts to decode a message with these processes, whose names it copies. It clears d.err, and sets it if a name is not
// UTF-8. Call it before any generation or position of that message is converted.
func (d *itemDecoder) begin(processes []*peerv1.Process) {
	d.err = nil
	d.processes = slices.Grow(d.processes[:0], len(processes))[:len(processes)]
	for i, p := range processes {
		d.processes[i] = process{d.name(p.Name, d.processes[i].name), p.Boot}
	}
}

// name returns a copy of a node's name, or likely if that is the same.
func (d *itemDecoder) name(name, likely string) string {
	if !utf8.ValidString(name) {
		d.fail(errProcessName)
	}
	return cloneUnless(name, likely)
}

// partition returns id as the id of a partition. It does not check whether the cluster has that partition.
func (d *itemDecoder) partition(id uint32) limiter.PartitionID {
	if id > math.MaxUint16 {
		d.fail(errPartition)
	}
	return limiter.PartitionID(id)
}

// generationOf returns the generation with that number of the process at index in the list that begin was given. If there is no
// such process, it sets d.err and returns a zero generation.
func (d *itemDecoder) generationOf(number uint64, index uint32) ownership.Generation {
	if int64(index) >= int64(len(d.processes)) {
		d.fail(fmt.Errorf("process: is %d, and there are %d", index, len(d.processes)))
		return ownership.Generation{}
	}
	p := d.processes[index]
	return ownership.Generation{Number: number, Name: p.name, Boot: p.boot}
}

// generation returns the generation that m has, a zero one if m is nil.
func (d *itemDecoder) generation(m *peerv1.Generation) ownership.Generation {
	if m == nil {
		return ownership.Generation{}
	}
	return d.generationOf(m.Number, m.Process)
}

// position returns the position that m has, a zero one if m is nil.
func (d *itemDecoder) position(m *peerv1.Position) ownership.Position {
	if m == nil {
		return ownership.Position{}
	}
	return ownership.Position{Gen: d.generationOf(m.Number, m.Process), Seq: m.Seq}
}

func (d *itemDecoder) positions(ms []*peerv1.Position) []ownership.Position {
	return fromMessages(nil, ms, func(p *ownership.Position, m *peerv1.Position) { *p = d.position(m) })
}
