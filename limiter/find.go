package limiter

import (
	"strconv"
	"strings"
)

// Find returns up to limit keys of the table whose identity begins with prefix, which has at least one hex digit, in lower case.
// It looks at all keys, expired ones included, and locks one partition at a time. It needs no permit. If none matches, or prefix
// is not hex, it returns nil. A key that only calendar windows still count is found only by its whole identity.
func (t *Table) Find(prefix string, limit int) (found []Key) {
	head := prefix[:min(16, len(prefix))]
	want, err := strconv.ParseUint(head, 16, 64)
	if err != nil {
		return nil
	}
	shift := 64 - 4*len(head)
	whole, isWhole := wholeIdentity(want, prefix[len(head):])
	for i := range t.partitions {
		p := &t.partitions[i]
		p.mu.Lock()
		for j := uint32(0); j < p.records.slots() && len(found) < limit; j++ {
			if r := p.records.at(j); r.occupied() && r.id.hi>>shift == want && strings.HasPrefix(r.id.String(), prefix) {
				found = append(found, Key{PartitionID(i), r.id})
			}
		}
		if isWhole && len(found) < limit && p.find(whole) == nil && len(p.periodRecords(whole)) > 0 {
			found = append(found, Key{PartitionID(i), whole})
		}
		p.mu.Unlock()
	}
	return found
}

// wholeIdentity returns the identity that begins with hi, if tail has all of its other digits.
func wholeIdentity(hi uint64, tail string) (Identity, bool) {
	lo, err := strconv.ParseUint(tail, 16, 64)
	return IdentityOf(hi, lo), err == nil && len(tail) == 16
}
