package journal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A segment begins with magic and the version of its format. Blocks follow. Each is written at once:
//
//	bytes  what
//	4      the length of what follows the checksum
//	4      its checksum, CRC-32C, begun with that of the block before
//	8      an instant of the process that wrote it, in nanoseconds
//	8      which wall time that was, in nanoseconds since 1970
//	       in the first block the header, in all others records
//
// These numbers are little-endian, all others are varints.
const (
	magic       = "sluice\x00"
	version     = 1
	preamble    = len(magic) + 1
	blockHeader = 4 + 4 + 8 + 8
	blockClock  = 8 // where the clock begins, which the checksum includes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// clock says which wall time an instant of a process was.
type clock struct {
	instant limiter.Instant
	wall    time.Time
}

// newBlock returns an empty block in the memory of b: the records are appended to it.
func newBlock(b []byte) []byte {
	return append(b[:0], make([]byte, blockHeader)...)
}

// seal fills in the length, checksum and clock at the start of b, which newBlock must have begun. Nothing may be appended
// afterwards. previous is the checksum of the block before in the same segment, 0 for the first. seal returns the checksum of
// this one.
func seal(b []byte, now clock, previous uint32) (sum uint32) {
	binary.LittleEndian.PutUint64(b[blockClock:], uint64(now.instant))
	binary.LittleEndian.PutUint64(b[blockClock+8:], uint64(now.wall.UnixNano()))
	sum = crc32.Update(previous, castagnoli, b[blockClock:])
	binary.LittleEndian.PutUint32(b, uint32(len(b)-blockClock))
	binary.LittleEndian.PutUint32(b[4:], sum)
	return sum
}

// A header says what the records of a segment belong to.
type header struct {
	node       string
	keys       uint64 // the fingerprint of the cluster's secret
	partitions int
	life       uint64 // the number of the first segment that the same process wrote
	// previous is the number of the segment that the records follow on from, and length how many of its bytes count. Both
	// are 0 if they follow on from nothing.
	previous uint64
	length   int64
}

// append appends the encoded header to b, and returns the longer b.
func (h *header) append(b []byte) []byte {
	b = appendString(b, h.node)
	b = binary.LittleEndian.AppendUint64(b, h.keys)
	for _, n := range [...]uint64{uint64(h.partitions), h.life, h.previous, uint64(h.length)} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// beginning returns what a segment begins with, and the checksum of the last block in it.
func beginning(h *header, members *record, now clock) (b []byte, sum uint32) {
	first, second := h.append(newBlock(nil)), members.append(newBlock(nil))
	sum = seal(second, now, seal(first, now, 0))
	b = append([]byte(magic), version)
	return append(append(b, first...), second...), sum
}

// The kinds of records.
const (
	recordState    = iota + 1 // the whole state of a partition
	recordChanges             // changes that follow on from what is there of the partition
	recordPosition            // how fresh the state is that is there, when a generation begins
	recordMembers             // who the members are; of no partition
	recordEnd                 // the node stopped deciding, and all was written; of no partition
)

// A record is a piece of news. Its kind says which fields have a meaning.
type record struct {
	kind      byte
	partition limiter.PartitionID
	position  ownership.Position
	written   int64         // of recordState: when the state last changed, in minutes since 1970
	from      uint64        // of recordChanges: the sequence of the first
	skip      uint64        // and how many of them the state has already
	shift     time.Duration // and what to add to their instants to make them those of the writer: whole milliseconds
	data      []byte        // of recordState and recordChanges, as package limiter encodes them
	members   []string
}

// append appends the encoded record to b, and returns the longer b. Of a recordState it leaves out r.data: the caller must call
// appendState next. The result does not refer to r.
func (r *record) append(b []byte) []byte {
	b = append(b, r.kind)
	switch r.kind {
	case recordEnd:
		return b
	case recordMembers:
		b = binary.AppendUvarint(b, uint64(len(r.members)))
		for _, name := range r.members {
			b = appendString(b, name)
		}
		return b
	}
	b = binary.AppendUvarint(b, uint64(r.partition))
	switch r.kind {
	case recordChanges:
		b = binary.AppendUvarint(b, r.from)
		b = binary.AppendUvarint(b, r.skip)
		b = binary.AppendVarint(b, int64(r.shift/time.Millisecond))
		b = binary.AppendUvarint(b, uint64(len(r.data)))
		b = append(b, r.data...)
	case recordState:
		b = appendPosition(b, r.position)
		b = binary.AppendUvarint(b, uint64(r.written))
	case recordPosition:
		b = appendPosition(b, r.position)
	}
	return b
}

// appendState appends the data of a recordState.
func appendState(b []byte, state Encoder) []byte {
	at := len(b)
	b = state.AppendTo(append(b, 0, 0, 0, 0))
	binary.LittleEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	return b
}

func appendPosition(b []byte, p ownership.Position) []byte {
	b = binary.AppendUvarint(b, p.Gen.Number)
	b = appendString(b, p.Gen.Name)
	b = binary.AppendUvarint(b, p.Gen.Boot)
	return binary.AppendUvarint(b, p.Seq)
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

var errRecord = errors.New("a record is invalid")

// A decoder reads what append has written. After the first error its methods return zero values.
type decoder struct {
	b   []byte // what was not read yet
	err error
}

func (d *decoder) fail() {
	d.b, d.err = nil, errRecord
}

// uvarint reads an unsigned varint. If there is no valid one, it sets d.err, drops the rest of the input and returns 0.
func (d *decoder) uvarint() uint64 {
	n, size := binary.Uvarint(d.b)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.b = d.b[size:]
	return n
}

// varint reads a signed varint. If there is no valid one, it sets d.err, drops the rest of the input and returns 0.
func (d *decoder) varint() int64 {
	n, size := binary.Varint(d.b)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.b = d.b[size:]
	return n
}

// bytes reads the next n bytes, which share memory with the input. If there are fewer, it sets d.err, drops them and returns nil.
func (d *decoder) bytes(n uint64) []byte {
	if n > uint64(len(d.b)) {
		d.fail()
		return nil
	}
	b := d.b[:n:n]
	d.b = d.b[n:]
	return b
}

func (d *decoder) string() string { return string(d.bytes(d.uvarint())) }

// header reads what header.append has written. The result is of no use if d.err is set afterwards.
func (d *decoder) header() header {
	h := header{node: d.string()}
	if keys := d.bytes(8); keys != nil {
		h.keys = binary.LittleEndian.Uint64(keys)
	}
	h.partitions = int(min(d.uvarint(), limiter.MaxPartitions+1))
	h.life, h.previous, h.length = d.uvarint(), d.uvarint(), int64(d.uvarint())
	return h
}

func (d *decoder) position() ownership.Position {
	return ownership.Position{Gen: ownership.Generation{Number: d.uvarint(), Name: d.string(), Boot: d.uvarint()}, Seq: d.uvarint()}
}

// next overwrites r with the next record, and reports whether there was a valid one. After false, d.err is nil if the input has
// ended. partitions is how many the cluster has: a record of another one is an error. r.data shares memory with the input.
func (d *decoder) next(r *record, partitions int) bool {
	if len(d.b) == 0 {
		return false
	}
	*r = record{kind: d.bytes(1)[0]}
	switch r.kind {
	case recordEnd:
		return true
	case recordMembers:
		n := d.uvarint()
		if n > uint64(len(d.b)) {
			d.fail()
		}
		for d.err == nil && uint64(len(r.members)) < n {
			r.members = append(r.members, d.string())
		}
		return d.err == nil
	}
	p := d.uvarint()
	if p >= uint64(partitions) {
		d.fail()
		return false
	}
	r.partition = limiter.PartitionID(p)
	switch r.kind {
	case recordState:
		r.position, r.written = d.position(), int64(d.uvarint())
		if n := d.bytes(4); n != nil {
			r.data = d.bytes(uint64(binary.LittleEndian.Uint32(n)))
		}
	case recordChanges:
		r.from, r.skip = d.uvarint(), d.uvarint()
		r.shift = time.Duration(d.varint()) * time.Millisecond
		r.data = d.bytes(d.uvarint())
	case recordPosition:
		r.position = d.position()
	default:
		d.fail()
	}
	return d.err == nil
}
