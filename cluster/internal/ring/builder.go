package ring

import (
	"slices"
	"sync"
)

// maxTables is how many tables a Builder caches, at some 8 KiB each: enough for a rolling restart of 50 nodes.
const maxTables = 128

// A Builder builds views and caches their tables. Members that join, leave, drain and restart often bring back an
// earlier set of members, whose table is then not computed again. A Builder is safe for concurrent use.
type Builder struct {
	partitions int

	mu     sync.Mutex // guards what follows
	tables map[string]*table
	recent []string // the keys of tables, least recently used first
}

// NewBuilder returns a Builder of views with that many partitions. Build returns an error if the number is not from 1
// to MaxPartitions.
func NewBuilder(partitions int) *Builder {
	return &Builder{partitions: partitions, tables: make(map[string]*table)}
}

// Build returns the view of these members, which may be in any order, and does not keep the slice. It returns an error if there
// is no member, if a name is empty or occurs twice, or if the Builder's number of partitions is not from 1 to MaxPartitions. If
// the table is not cached, it computes for some tens of milliseconds with b.mu locked, and other calls wait.
func (b *Builder) Build(members []Member) (*View, error) {
	if err := checkPartitions(b.partitions); err != nil {
		return nil, err
	}
	sorted, err := sortMembers(members)
	if err != nil {
		return nil, err
	}
	t, err := b.table(active(sorted))
	if err != nil {
		return nil, err
	}
	return newView(sorted, t), nil
}

// table returns the table of the active members, from the cache or newly computed. A new table replaces the least recently
// used one if the cache is full.
func (b *Builder) table(members []Member) (*table, error) {
	var key []byte
	for _, m := range members {
		key = appendName(appendName(key, m.Name), m.Zone)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if t, ok := b.tables[string(key)]; ok {
		i := slices.Index(b.recent, string(key))
		b.recent = append(slices.Delete(b.recent, i, i+1), string(key))
		return t, nil
	}
	t, err := newTable(members, b.partitions)
	if err != nil {
		return nil, err
	}
	if len(b.recent) == maxTables {
		delete(b.tables, b.recent[0])
		b.recent = slices.Delete(b.recent, 0, 1)
	}
	b.tables[string(key)] = t
	b.recent = append(b.recent, string(key))
	return t, nil
}
