package server

import (
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/exporter"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

// readings returns the values that metrics read at each collection. It asks no other node, and is safe for concurrent use once
// n.table is set.
func (n *Node) readings() metrics.Readings {
	r := metrics.Readings{Keys: n.table.Keys(), Credentials: exporter.ReadCredentials(n.credentialConditions(), n.guards.all()...)}
	r.TableTaken, r.TableUsed = n.table.Memory()
	r.LeaseMemory, r.MaxLeaseMemory = n.table.LeaseMemory(), n.table.MaxLeaseMemory()
	now, _ := n.clock()
	isRecent := func(at limiter.Instant, ever bool) bool { return ever && now.Sub(at) < time.Minute }
	lacksRoom := func(s limiter.Shortage) bool { return isRecent(n.table.LastShortage(s)) }
	lacksKeys := lacksRoom(limiter.NoRoomForCustomers) || lacksRoom(limiter.NoRoomForItems) || lacksRoom(limiter.NoRoomForUnlisted)
	r.TableFull, r.Displaced = lacksKeys || lacksRoom(limiter.NoRoomForSecondary), n.table.Displaced()
	r.CustomersLackRoom = lacksKeys || isRecent(n.table.LastLeaseMemoryFull())
	r.Lookups, r.Repeats = n.lookups.Status(), n.table.RepeatStats()
	r.Queued = n.decider.Admission.Queued()
	if n.xds != nil {
		r.XDS = n.xds.readings()
	}
	if n.cluster == nil {
		n.singleNodeReadings(&r)
		return r
	}
	s, c := n.cluster.Reporter().Status(), n.cluster.Reporter().Counts()
	r.Leases, r.Members, r.CopyLag, r.Unsent = n.cluster.Reporter().LeasesInUse(), s.Members, s.CopyLag, s.Unsent
	r.Incomplete, r.Slowness, r.Zoneless = n.cluster.Reporter().IncompletePartitions(), n.slowness(), n.cluster.Reporter().MembersWithoutZone()
	disk := n.cluster.Reporter().Disk()
	r.DiskWritten, r.DiskSize, r.DiskFailures, r.DiskLag, r.DiskDamaged = disk.Written, disk.Size, disk.Failures, disk.Behind, disk.Damage != ""
	r.Partitions = partitionStates(s.Owned, s.Held, s.Waiting, s.Copies, s.Uncopied)
	for port, refused := range map[string]map[string]uint64{"peer": c.RefusedPeers, "gossip": c.RefusedGossip} {
		for why, times := range refused {
			r.Credentials.Refusals = append(r.Credentials.Refusals, exporter.Refusals{Port: port, Reason: why, Count: times})
		}
	}
	r.Views, r.Lost, r.Waits, r.Received, r.Shed, r.Lock = c.Views, c.Lost, c.Waited, c.Received, c.Refused, c.LongestLock
	for why := ownership.Promote; why <= ownership.Begin; why++ {
		r.Rounds = append(r.Rounds, metrics.Rounds{Purpose: why.String(), Won: c.Rounds[why].Won, Withdrawn: c.Rounds[why].Withdrawn})
	}
	f := &c.Forwarded
	r.Forwards = []metrics.Result{{Name: "decided", Count: f.Decided}, {Name: "undecided", Count: f.Undecided}, {Name: "unknown", Count: f.Unknown}, {Name: "failed", Count: f.Failed}}
	return r
}

func (n *Node) slowness() metrics.Slowness {
	sickness := n.cluster.Sickness()
	s := metrics.Slowness{Slow: sickness.Sick, SetAside: n.cluster.IsSetAside(), TimesSetAside: sickness.Times}
	if s.Slow {
		s.LateProbes, s.SlowestProbe = sickness.Measured.Late, sickness.Measured.Slowest
	}
	return s
}

// TableMemory returns how many bytes the node has allocated for its table of keys. They are not part of Go's heap.
func (n *Node) TableMemory() int64 {
	taken, _ := n.table.Memory()
	return taken
}

// singleNodeReadings sets Leases, Members and Partitions in r for a node without a cluster, which holds all partitions and has no
// copies. r.Leases must be 0 before.
func (n *Node) singleNodeReadings(r *metrics.Readings) {
	now, _ := n.clock()
	for p := range limiter.PartitionID(Partitions) {
		r.Leases += n.table.CountLeases(p, now)
	}
	r.Members = 1
	r.Partitions = partitionStates(Partitions, Partitions, 0, 0, Partitions)
}

// partitionStates returns the numbers of partitions with the labels of the metric sluice_partitions.
func partitionStates(owned, held, waiting, copies, uncopied int) []metrics.State {
	return []metrics.State{
		{Name: "owned", Count: owned}, {Name: "held", Count: held}, {Name: "waiting", Count: waiting},
		{Name: "copies", Count: copies}, {Name: "uncopied", Count: uncopied},
	}
}
