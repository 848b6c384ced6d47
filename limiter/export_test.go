package limiter

import (
	"errors"
	"time"
	"unsafe"
)

// bytesAsString returns b as a string without copying it. It changes with b.
func bytesAsString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// released reports whether a lease was live and is released. The table must be permitted.
func released(t *Table, ref LeaseRef, now Instant) bool {
	ok, _, err := t.SettleMeters(ref, nil, nil, now)
	if err != nil {
		panic(err)
	}
	return ok
}

// Apply is ApplyFrom that skips no change.
func (t *Table) Apply(p PartitionID, changes []byte, shift time.Duration, now Instant) error {
	return t.ApplyFrom(p, changes, 0, 0, shift, now)
}

// KeysOf returns how many keys p has.
func (t *Table) KeysOf(p PartitionID) int {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	return int(part.records.n)
}

// encode returns the encoded state, as of base.
func (s *state) encode(base Instant) []byte { return s.capture(Scope{}, base).AppendTo(nil) }

// Snapshot appends the encoded state of p to dst, with the units since the given instant.
func (t *Table) Snapshot(dst []byte, p PartitionID, since Instant) ([]byte, uint64) {
	c, last := t.Capture(p, Scope{Since: since})
	return c.AppendTo(dst), last
}

// Install decodes a snapshot, and makes it the state of p.
func (t *Table) Install(p PartitionID, snapshot []byte, shift time.Duration, now Instant) error {
	d, err := t.Decode(snapshot, nil, shift, now)
	if err == nil {
		t.Replace(p, d, now)
	}
	return err
}

// Clear empties p.
func (t *Table) Clear(p PartitionID) { t.Replace(p, nil, 0) }

// Take is TakeInto with memory of its own.
func (t *Table) Take(p PartitionID) Changes {
	c, _ := t.TakeInto(nil, p)
	return c
}

// MergePieces decodes and merges pieces, of which the first may be a snapshot. The copies then apply all that was not taken.
func (t *Table) MergePieces(p PartitionID, pieces []Piece, shift time.Duration, now Instant, copies ...*Table) error {
	var snapshot []byte
	switch {
	case len(pieces) == 0:
		return nil
	case len(pieces[0].Bytes) > 0 && pieces[0].Bytes[0] == formatSnapshot:
		snapshot, pieces = pieces[0].Bytes, pieces[1:]
	}
	d, err := t.Decode(snapshot, pieces, shift, now)
	if err != nil {
		return err
	}
	defer d.Release()
	all, err := t.Merge(p, d, 1<<30, now)
	for _, c := range []Changes{all.Before, all.Batch} {
		for _, to := range copies {
			if c.Last > 0 {
				err = errors.Join(err, to.Apply(p, c.Bytes, 0, now))
			}
		}
	}
	return err
}
