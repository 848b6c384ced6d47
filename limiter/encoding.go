package limiter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// Nodes send each other snapshots of partitions, and changes to them. The first byte says which it is, with the version of
// the format. The header continues with a base, an instant of the sender's; other instants are differences to it.
// Numbers are varints.
const (
	formatSnapshot = 0x11
	formatChanges  = 0x12
)

// The kinds of changes, and what follows them. Before that comes the time of the change, as a difference to the change
// before.
const (
	changeHit       = iota + 1 // identity, units, quantum, retention
	changeRetention            // identity, retention
	changeLargest              // the largest limit
	changeMerged               // identity, timeline
	changeLease                // identity, lease
	changeTombstone            // identity, tombstone
	changeExtended             // how much later all leases expire
	changeReset                // identity
	changeDoubt                // doubt

	changeCostedLease // identity, lease, what it took
	changeSettled     // identity, tombstone, returned units

	changeSkippable // a field of an extension: see extension.go

	changeSummary   = 0xfa // only in memory: a changeSkippable with tagSummary
	changeSplit     = 0xfb // only in memory: a changeSkippable with one of the tags for splits
	changeAccepted  = 0xfc // only in memory: a changeSkippable with tagAccepted
	changeUsageMark = 0xfd // only in memory: a changeSkippable with tagUsageMark
	changeUsageSet  = 0xfe // only in memory: a changeSkippable with tagUsageSet
	changeNote      = 0xff // only in memory: a changeLease of notesKey
)

// What a snapshot has after its doubts: any number of keys and skippable records, and then noMoreKeys.
const (
	noMoreKeys    = iota
	snapKey       // identity, timeline, leases
	snapSkippable // a field of an extension: see extension.go
)

// What a snapshot has of a key's leases: any number of them, and then noMoreLeases. A tombstone right before the lease or the
// tombstone of the same run and nonce is a mark: see Scope.Restored. Nodes that don't know marks read only the second.
const (
	noMoreLeases     = iota
	snapLease        // lease
	snapTombstone    // tombstone
	snapCostedLease  // lease, what it took
	snapSettledLease // tombstone, returned units
)

const (
	// maxInstant bounds the instants that are read: 73 years. So the sum of two cannot overflow.
	maxInstant = 1 << 61
	// maxAhead is how far in the reader's future a hit may be: more than the longest quantum and the error of shift.
	maxAhead = Instant(time.Hour)
	// maxTotal bounds the units of a history, so that the largest cost can be added without an overflow.
	maxTotal = 1<<32 - 1 - MaxLimit
)

// appendIdentity appends the 16 bytes of id.
func appendIdentity(b []byte, id Identity) []byte {
	b = binary.BigEndian.AppendUint64(b, id.hi)
	return binary.BigEndian.AppendUint64(b, id.lo)
}

// appendString appends the length of s, and s.
func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// append encodes the lease, with instants as differences to base, and returns the extended buffer. It leaves out Taken, NoSlot
// and Pending: if hasCost, the caller adds appendTaken. base must be that of the snapshot or, in a change, the time of the
// change.
func (l *Lease) append(b []byte, base Instant) []byte {
	b = l.tombstone().append(b, base)
	b = binary.AppendVarint(b, int64(l.Acquired-base))
	b = append(b, boolByte(l.Adopted))
	for _, s := range [...]string{l.Tier, l.RunID, l.TaskID} {
		b = appendString(b, s)
	}
	return l.appendRequestID(b)
}

// Flags of a lease that follow what it took.
const (
	flagKept = 1 << iota
	flagNoSlot
	flagPending
	flagAttachments // see extension.go
	unknownFlags
)

// hasCost reports whether the lease has something that nodes of the first version do not know: appendTaken encodes it.
func (l *Lease) hasCost() bool { return l.Taken.Period > 0 }

// appendTaken encodes what the lease took, and what kind of lease it is.
func (l *Lease) appendTaken(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(l.Taken.Units))
	b = binary.AppendUvarint(b, uint64(l.Taken.Period))
	b = binary.AppendUvarint(b, uint64(l.Taken.Tick))
	flags := boolByte(l.Taken.Kept)*flagKept | boolByte(l.NoSlot)*flagNoSlot | boolByte(l.Pending)*flagPending
	if l.hasAttachments() {
		return appendString(append(b, flags|flagAttachments), l.details.attachments)
	}
	return append(b, flags)
}

// size returns an upper bound of the bytes that the lease takes in a snapshot.
func (l *Lease) size() int {
	const taken = 3*binary.MaxVarintLen32 + 1
	const rest = 1 + 3*8 + 2*binary.MaxVarintLen64 + 1 + 4*3 + taken // kind, run, nonce, instants, flag, lengths
	return rest + len(l.Tier) + len(l.RunID) + len(l.TaskID) + len(l.RequestID) + l.details.size()
}

// maxTombstoneSize is an upper bound of the bytes that a tombstone, or a note of an ended lease, takes in a snapshot.
const maxTombstoneSize = 1 + 3*8 + 2*binary.MaxVarintLen64 + 1 + 4

// append encodes the run, the nonce and the expiry, and the returned units if the tombstone is settled. base must be that of
// the snapshot or, in a change, the time of the change.
func (t tombstone) append(b []byte, base Instant) []byte {
	b = binary.BigEndian.AppendUint64(b, t.run.hi)
	b = binary.BigEndian.AppendUint64(b, t.run.lo)
	b = binary.BigEndian.AppendUint64(b, t.nonce)
	b = binary.AppendVarint(b, int64(t.expiry-base))
	if t.settled() {
		b = binary.AppendUvarint(b, uint64(t.returned))
	}
	return b
}

// append encodes the doubt, with its instant as a difference to base. base must be that of the snapshot or, in a
// change, the time of the change.
func (d doubt) append(b []byte, base Instant) []byte {
	b = append(b, byte(d.exactness), boolByte(d.half))
	return binary.AppendVarint(b, int64(d.since-base))
}

// boolByte returns 1 for true and 0 for false.
func boolByte(on bool) byte {
	if on {
		return 1
	}
	return 0
}

// errShort is the error for bytes that end too early.
var errShort = errors.New("it ends too early")

// A reader decodes snapshots and changes. After the first error its methods still return values, which mean nothing.
// So a caller decodes several values, and uses none of them before it has seen that err is nil.
type reader struct {
	b     []byte  // what was not read yet
	base  Instant // the sender's instant to which others are differences
	shift Instant // what to add to the sender's instants to make them this node's: whole milliseconds
	now   Instant // this node's
	err   error   // the first error

	amounts []byte // what is left of the last record with tagAmounts

	validateOnly bool // leases are returned without their strings, which saves allocations
}

// newReader returns a reader that has read the header of b: the format, which must be the given one, and the base. The caller
// must look at err. Next comes the largest limit: reader.snapshot reads it itself, but before reader.change the caller does.
// shift is what to add to the sender's instants to make them this node's; now is this node's. The reader keeps a reference to b.
//
// Shift is rounded up to whole milliseconds: units expire late rather than early, and all by the same time.
func newReader(b []byte, format byte, shift time.Duration, now Instant) (r reader) {
	r.b, r.now = b, now
	if now < 0 || now > maxInstant || shift < -maxInstant || shift > maxInstant {
		r.fail("shift is %v at %d, out of range", shift, now)
		return r
	}
	r.shift = millis(Instant(shift).ceilMillis())
	if shift < 0 {
		r.shift = -millis(Instant(-shift).floorMillis())
	}
	if got := r.byte(); r.err == nil && got != format {
		r.fail("the format is %#x, must be %#x", got, format)
	}
	r.base = Instant(r.number(0, maxInstant, "base"))
	return r
}

// fail sets err, as fmt.Errorf makes it, and drops the remaining bytes. An earlier error stays.
func (r *reader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf(format, args...)
	}
	r.b = nil
}

// failShort sets err to errShort, and drops the remaining bytes. An earlier error stays.
func (r *reader) failShort() {
	if r.err == nil {
		r.err = errShort
	}
	r.b = nil
}

// byte reads one byte. If there is none it sets err and returns 0.
func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.failShort()
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

// uint64 reads 8 bytes, the highest first. If there are fewer it sets err and returns 0.
func (r *reader) uint64() uint64 {
	if len(r.b) < 8 {
		r.failShort()
		return 0
	}
	n := binary.BigEndian.Uint64(r.b)
	r.b = r.b[8:]
	return n
}

// bool reads a byte that must be 0 or 1. Otherwise it sets err and returns false.
func (r *reader) bool() bool {
	c := r.byte()
	if c > 1 {
		r.fail("a flag is %d, must be 0 or 1", c)
	}
	return c == 1
}

// number reads an unsigned varint, which must be from lo to hi. Otherwise it sets err and returns lo. what names the
// value in the error.
func (r *reader) number(lo, hi uint64, what string) uint64 {
	n, size := binary.Uvarint(r.b)
	if size <= 0 {
		r.failShort()
		return lo
	}
	r.b = r.b[size:]
	if n < lo || n > hi {
		r.fail("%s is %d, must be from %d to %d", what, n, lo, hi)
		return lo
	}
	return n
}

// number64 reads an unsigned varint, which must be from lo to hi. Otherwise it sets err and returns lo. lo and hi must
// not be negative. what names the value in the error.
func (r *reader) number64(lo, hi int64, what string) int64 {
	return int64(r.number(uint64(lo), uint64(hi), what))
}

// varint reads a signed varint, which must be from -limit to limit. Otherwise it sets err and returns 0. what names
// the value in the error.
func (r *reader) varint(limit int64, what string) int64 {
	n, size := binary.Varint(r.b)
	if size <= 0 {
		r.failShort()
		return 0
	}
	r.b = r.b[size:]
	if n < -limit || n > limit {
		r.fail("%s is %d, must be from %d to %d", what, n, -limit, limit)
		return 0
	}
	return n
}

// sent reads an instant and returns it by the sender's clock: ours and admitted turn it into one of this node's. If it
// is out of range, sent sets err and returns 0. what names the instant in the error.
func (r *reader) sent(what string) Instant {
	at := r.base + Instant(r.varint(maxInstant, what))
	if at < 0 || at > maxInstant {
		r.fail("%s is %d, out of range", what, at)
		return 0
	}
	return at
}

// ours turns an instant of the sender's into one of this node's. It reads nothing. If the result would be before this
// node's origin it returns the origin: later, so that nothing expires early.
func (r *reader) ours(sent Instant) Instant { return max(0, sent+r.shift) }

// instant reads an instant and turns it into one of this node's. It may be in the future: use admitted for hits. what
// names it in the error.
func (r *reader) instant(what string) Instant { return r.ours(r.sent(what)) }

// admitted turns an instant of the sender's at which something was admitted into one of this node's. It reads nothing:
// sent does. If the result is more than maxAhead in the future it sets err and returns 0. what names the instant in
// the error.
func (r *reader) admitted(sent Instant, what string) Instant {
	at := r.ours(sent)
	if at > r.now+maxAhead {
		r.fail("%s is %v in the future", what, at.Sub(r.now))
		return 0
	}
	return at
}

// identity reads the 16 bytes of an identity. The caller must look at err before it uses the result.
func (r *reader) identity() Identity { return Identity{r.uint64(), r.uint64()} }

// bytes reads a length and so many bytes, which stay part of the input. If there are fewer it sets err.
func (r *reader) bytes() []byte {
	n := r.number(0, uint64(len(r.b)), "length")
	if n > uint64(len(r.b)) {
		r.failShort()
		return nil
	}
	b := r.b[:n]
	r.b = r.b[n:]
	return b
}

// string is bytes, but the result does not share memory with the input.
func (r *reader) string() string { return string(r.bytes()) }

// tombstone reads what tombstone.append has written. The expiry is this node's instant.
func (r *reader) tombstone(settled bool) tombstone {
	t := tombstone{run: RunHash{r.uint64(), r.uint64()}, nonce: r.uint64(), expiry: r.instant("expiry")}
	if settled {
		t.setSettled(r.nextAmount())
		t.returned = uint32(r.number(0, MaxLimit, "returned units"))
	}
	return t
}

// lease reads what Lease.append has written. The instants are this node's. The caller must look at err before it uses
// the result.
func (r *reader) lease() Lease {
	t := r.tombstone(false)
	l := Lease{Run: t.run, Nonce: t.nonce, Expiry: t.expiry, Acquired: r.instant("acquired"), Adopted: r.bool()}
	tier, run, task, request := r.bytes(), r.bytes(), r.bytes(), r.bytes()
	if r.validateOnly {
		return l
	}
	text := string(tier) + string(run) + string(task) + string(request) // one allocation
	l.Tier, text = text[:len(tier)], text[len(tier):]
	l.RunID, text = text[:len(run)], text[len(run):]
	l.TaskID, text = text[:len(task)], text[len(task):]
	l.RequestID, l.details = parseRequestID(text)
	return l
}

// costedLease reads what Lease.append and then Lease.appendTaken have written. The instants are this node's. The caller
// must look at err before it uses the result.
func (r *reader) costedLease() Lease {
	l := r.lease()
	l.Taken = Taken{
		Units:  uint32(r.number(0, MaxLimit, "taken units")),
		Period: uint32(r.number64(MinPer.Milliseconds(), MaxPer.Milliseconds(), "period")),
		Tick:   uint32(r.number64(1, MaxPer.Milliseconds()/1000, "tick")),
	}
	flags := r.byte()
	if flags >= unknownFlags {
		r.fail("the flags of a lease are %#x, must be below %#x", flags, unknownFlags)
	}
	l.Taken.Kept, l.NoSlot, l.Pending = flags&flagKept != 0, flags&flagNoSlot != 0, flags&flagPending != 0
	if flags&flagAttachments != 0 {
		l.details = r.attachments(l.details)
	}
	return l
}

// doubt reads what doubt.append has written. The instant is this node's. The caller must look at err before it uses
// the result.
func (r *reader) doubt() doubt {
	d := doubt{exactness: Exactness(r.byte()), half: r.bool(), since: r.instant("since")}
	if r.err == nil && d.exactness != Recovering && d.exactness != Degraded {
		r.fail("a doubt is %d, must be Recovering or Degraded", d.exactness)
	}
	return d
}
