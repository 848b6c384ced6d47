package limiter

import (
	"strconv"
	"strings"
)

// Find returns up to limit keys of the table whose identity begins with prefix, which has at least one hex digit, in lower case.
// It looks at all keys, expired ones included, and locks one partition at a time. It needs no permit. If none matches, or prefix
// is not hex, it returns nil.
func (t *Table) Find(prefix string, limit int) (found []Key) {
	head := prefix[:min(16, len(prefix))]
	want, err := strconv.ParseUint(head, 16, 64)
	if err != nil {
		return nil
	}
	shift := 64 - 4*len(head)
	for i := range t.partitions {
		p := &t.partitions[i]
		p.mu.Lock()
		for j := uint32(0); j < p.records.slots() && len(found) < limit; j++ {
			if r := p.records.at(j); r.occupied() && r.id.hi>>shift == want && strings.HasPrefix(r.id.String(), prefix) {
				found = append(found, Key{PartitionID(i), r.id})
			}
		}
		p.mu.Unlock()
	}
	return found
}
