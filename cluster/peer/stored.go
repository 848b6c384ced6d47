package peer

import (
	"time"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// StoredCounts describes the counts that a node loaded from its data directory when it started.
type StoredCounts struct {
	AsOf       time.Time // when they were last written
	Partitions int       // how many partitions have started with them
	// Active says when each node last changed a partition in these files, by this node's wall clock.
	// It is nil unless the files are from a clean shutdown.
	Active  map[string]time.Time
	Damaged bool // the node knows that the files are incomplete
}

func storedCountsOf(m *peerv1.StoredCounts) *StoredCounts {
	if m == nil {
		return nil
	}
	s := &StoredCounts{AsOf: time.UnixMilli(m.GetAsOfUnixMs()), Partitions: int(m.GetPartitions()), Damaged: m.GetDamaged()}
	for name, ms := range m.GetActiveUnixMs() {
		if s.Active == nil {
			s.Active = map[string]time.Time{}
		}
		s.Active[name] = time.UnixMilli(ms)
	}
	return s
}

func (s *StoredCounts) toProto() *peerv1.StoredCounts {
	if s == nil {
		return nil
	}
	m := &peerv1.StoredCounts{AsOfUnixMs: s.AsOf.UnixMilli(), Partitions: uint32(s.Partitions), ActiveUnixMs: map[string]int64{}}
	m.Damaged = s.Damaged
	for name, at := range s.Active {
		m.ActiveUnixMs[name] = at.UnixMilli()
	}
	return m
}
