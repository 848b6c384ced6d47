package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policymetrics"
	"github.com/overten/sluice/internal/exporter"
	"github.com/overten/sluice/limiter"
)

// Readings are values that the node keeps anyway. They are read when Prometheus collects.
type Readings struct {
	Keys       int    // keys with history or leases, including copies for other nodes
	Leases     int    // live leases in the partitions that the node holds
	TableTaken int64  // bytes allocated for the table of keys
	TableUsed  int64  // bytes of the table's pages that hold keys
	TableFull  bool   // a new key found no room within the last minute
	Displaced  uint64 // keys that made room for new ones

	// CustomersLackRoom says that a key or a run that may be a customer's found no room within the last minute.
	CustomersLackRoom bool

	LeaseMemory    int64 // bytes of leases and finished runs, including copies for other nodes
	MaxLeaseMemory int64 // their limit; 0: none

	Repeats limiter.RepeatStats
	Queued  int // calls that wait for admission

	Members    int // members in the node's view, including itself
	Zoneless   int // members without a zone; 0 if no member has one
	Partitions []State
	CopyLag    time.Duration // age of the oldest change that a copy lacks
	Unsent     int           // partitions that the node held, and with counts that no holder has merged yet
	Incomplete int           // partitions that may lack counts, as they began without a disk that has not been merged
	Lock       time.Duration // longest time for which one event blocked all others of the cluster's protocol
	Slowness   Slowness

	// What is kept in --data-dir; zero without it.
	DiskWritten  uint64        // bytes written
	DiskSize     int64         // bytes of all files
	DiskFailures uint64        // writes that failed
	DiskLag      time.Duration // for how long the oldest change has waited to be written
	DiskDamaged  bool          // see diskDamagedDesc

	Views    uint64   // views that the node has had
	Rounds   []Rounds // elections that the node started
	Lost     uint64   // partitions that the node began empty, as their holder and all copies were gone, or whose stored counts are lost
	Waits    uint64   // calls that waited for a permit
	Received uint64   // calls that other nodes forwarded to this one
	Shed     uint64   // checks among Received that were refused because the node was overloaded
	Forwards []Result // calls that this node forwarded

	Credentials exporter.Credentials
	XDS         *XDS           // nil: the node gets no rules by xDS
	Lookups     *lookup.Status // nil: the policy has no key_lookup
}

// A State is how many partitions are in one state. A partition may be in several.
type State struct {
	Name  string
	Count int
}

// Rounds is how many elections for one purpose the node won, and how many it withdrew from.
type Rounds struct {
	Purpose        string
	Won, Withdrawn uint64
}

// A Result is how many calls had one result.
type Result struct {
	Name  string
	Count uint64
}

// SetReader sets the function that returns the readings. Each collection calls it, perhaps several at the same time.
func (m *Metrics) SetReader(read func() Readings) { m.read.Store(&read) }

var (
	keysDesc   = exporter.Desc("sluice_keys", "Keys with counts or leases in this node's memory, including replicas for other nodes.")
	leasesDesc = exporter.Desc("sluice_leases_in_use",
		"Requests and jobs that count against a concurrency limit right now, for the keys that this node leads.")
	tableTakenDesc = exporter.Desc("sluice_table_bytes", "Memory allocated to the key table. The table reuses this memory and never releases it.")
	tableUsedDesc  = exporter.Desc("sluice_table_used_bytes", "Memory in the pages of the key table that currently contain keys.")
	leaseBytesDesc = exporter.Desc("sluice_lease_bytes",
		"An estimate of the memory used by leases and by the records of finished runs, including replicas for other nodes. "+
			"It is not part of sluice_table_bytes.")
	leaseLimitDesc = exporter.Desc("sluice_lease_limit_bytes",
		"The value of sluice_lease_bytes at which this node denies new runs (--max-lease-mib). Keys with many leases are "+
			"denied earlier, and listed or looked-up keys a quarter later.")
	tableFullDesc         = exporter.Desc("sluice_table_full", "1 if the key table had no room for a new key within the last minute, otherwise 0.")
	customersLackRoomDesc = exporter.Desc("sluice_customers_lack_room",
		"1 if the key table or the memory for leases had no room for a request that may be a customer's within the last minute. "+
			"It stays 0 if only addresses, or keys that no customer has, had none.")
	displacedDesc  = exporter.Desc("sluice_displaced_keys_total", "Keys evicted from the full key table to make room for new keys (--when-full=displace).")
	zonelessDesc   = exporter.Desc("sluice_members_without_zone", "Nodes that have no zone although others do, which turns zones off for the whole cluster.")
	membersDesc    = exporter.Desc("sluice_members", "Nodes in the cluster as this node sees it, including this node.")
	partitionsDesc = exporter.Desc("sluice_partitions",
		"Partitions by their state on this node: `owned` (assigned to this node), `held` (this node is the leader), "+
			"`waiting` (held, but unable to serve calls right now), `copies` (this node has a complete replica), or `uncopied` "+
			"(held, but without a replica).", "state")
	copyLagDesc = exporter.Desc("sluice_copy_lag_seconds",
		"Replication lag: the age of the oldest change to this node's partitions that a replica has not acknowledged. Up to "+
			"50 ms is normal.")
	unsentDesc = exporter.Desc("sluice_unsent_remainders",
		"Partitions that this node used to lead, and whose counts it has not yet delivered to the new leader.")
	lockDesc = exporter.Desc("sluice_longest_lock_seconds",
		"The longest time that one cluster protocol event has blocked all other events since the node started. It should be "+
			"well below 0.5 seconds.")

	repeatsDesc = exporter.Desc("sluice_repeated_checks_total",
		"Retried checks that this node, as the key's leader, recognized by their idempotency key and did not count again. "+
			"They still appear in sluice_decisions_total.")
	unrememberedDesc = exporter.Desc("sluice_idempotency_dropped_total", "Idempotency keys that this node had no room for. A retry of such a check counts again.")
	repeatBytesDesc  = exporter.Desc("sluice_idempotency_bytes", "Memory for the idempotency keys of the last 5 seconds. It grows to at most 64 MiB, and is never released.")

	diskWrittenDesc  = exporter.Desc("sluice_data_dir_written_bytes_total", "Bytes written to --data-dir.")
	diskSizeDesc     = exporter.Desc("sluice_data_dir_bytes", "Size of the files in --data-dir.")
	diskFailuresDesc = exporter.Desc("sluice_data_dir_failures_total", "Failed writes to --data-dir.")
	diskLagDesc      = exporter.Desc("sluice_data_dir_lag_seconds", "Age of the oldest change that is not yet written to --data-dir. "+
		"If all nodes stopped, this many seconds of counts would be lost.")
	diskDamagedDesc = exporter.Desc("sluice_data_dir_damaged", "1 if the node could not load all counts in --data-dir when it started, otherwise 0. "+
		"It returns to 0 after an hour, unless the status reports a failed restore.")

	viewsDesc  = exporter.Desc("sluice_view_changes_total", "Cluster membership changes that this node has applied.")
	roundsDesc = exporter.Desc("sluice_rounds_total",
		"Leader elections that this node started, by result (`won` or `withdrawn`) and purpose: `promote` (make this node's "+
			"replica the leader), `drop` (continue without a replica), or `begin` (start a partition that no node has counts "+
			"for).", "purpose", "result")
	lostDesc = exporter.Desc("sluice_lost_partitions_total",
		"Partitions that lost their counts. Either the leader and the replica failed and this node restarted the partition "+
			"from zero, or the counts in a --data-dir were lost or discarded.")
	incompleteDesc = exporter.Desc("sluice_incomplete_partitions", "Partitions that may be missing earlier counts, "+
		"because they started without the --data-dir of a node that is still down or has lost its files.")
	waitsDesc = exporter.Desc("sluice_permit_waits_total",
		"Calls that had to wait because their key had no active leader, for example during a failover.")
	receivedDesc = exporter.Desc("sluice_forwards_received_total", "Calls that other nodes forwarded to this node. Each check in a batch counts as one call.")
	forwardsDesc = exporter.Desc("sluice_forwards_total",
		"Calls that this node forwarded to other nodes, by result: `decided`, `undecided` (not counted, and retried), "+
			"`unknown` (no response, so it may have been counted) or `failed`. Each check in a batch counts as one call.", "result")
)

// readingDescs are the metrics that Readings.collect sends.
var readingDescs = []*prometheus.Desc{
	keysDesc, leasesDesc, tableTakenDesc, tableUsedDesc, tableFullDesc, customersLackRoomDesc, displacedDesc, leaseBytesDesc, leaseLimitDesc,
	repeatsDesc, unrememberedDesc, repeatBytesDesc, queuedDesc,
	membersDesc, zonelessDesc, partitionsDesc, copyLagDesc, unsentDesc, incompleteDesc, lockDesc,
	diskWrittenDesc, diskSizeDesc, diskFailuresDesc, diskLagDesc, diskDamagedDesc,
	viewsDesc, roundsDesc, lostDesc, waitsDesc, receivedDesc, forwardsDesc,
	slowDesc, lateProbesDesc, slowestProbeDesc, setAsideDesc, timesSetAsideDesc,
	xdsConnectedDesc, xdsSinceDesc, xdsOutdatedDesc, xdsRulesDesc, xdsWrongDesc,
}

// collect sends each reading as a metric.
func (r *Readings) collect(to chan<- prometheus.Metric) {
	to <- exporter.Gauge(keysDesc, float64(r.Keys))
	to <- exporter.Gauge(leasesDesc, float64(r.Leases))
	to <- exporter.Gauge(tableTakenDesc, float64(r.TableTaken))
	to <- exporter.Gauge(tableUsedDesc, float64(r.TableUsed))
	to <- exporter.Gauge(leaseBytesDesc, float64(r.LeaseMemory))
	to <- exporter.Gauge(leaseLimitDesc, float64(r.MaxLeaseMemory))
	to <- exporter.Gauge(tableFullDesc, exporter.OneIf(r.TableFull))
	to <- exporter.Gauge(customersLackRoomDesc, exporter.OneIf(r.CustomersLackRoom))
	to <- exporter.Counter(displacedDesc, r.Displaced)
	to <- exporter.Counter(repeatsDesc, r.Repeats.Repeats)
	to <- exporter.Counter(unrememberedDesc, r.Repeats.Unremembered)
	to <- exporter.Gauge(repeatBytesDesc, float64(r.Repeats.Bytes))
	to <- exporter.Gauge(queuedDesc, float64(r.Queued))
	to <- exporter.Gauge(membersDesc, float64(r.Members))
	to <- exporter.Gauge(zonelessDesc, float64(r.Zoneless))
	for _, s := range r.Partitions {
		to <- exporter.Gauge(partitionsDesc, float64(s.Count), s.Name)
	}
	to <- exporter.Gauge(copyLagDesc, r.CopyLag.Seconds())
	to <- exporter.Gauge(unsentDesc, float64(r.Unsent))
	to <- exporter.Gauge(incompleteDesc, float64(r.Incomplete))
	to <- exporter.Gauge(lockDesc, r.Lock.Seconds())
	to <- exporter.Counter(diskWrittenDesc, r.DiskWritten)
	to <- exporter.Gauge(diskSizeDesc, float64(r.DiskSize))
	to <- exporter.Counter(diskFailuresDesc, r.DiskFailures)
	to <- exporter.Gauge(diskLagDesc, r.DiskLag.Seconds())
	to <- exporter.Gauge(diskDamagedDesc, exporter.OneIf(r.DiskDamaged))
	to <- exporter.Counter(viewsDesc, r.Views)
	for _, of := range r.Rounds {
		to <- exporter.Counter(roundsDesc, of.Won, of.Purpose, "won")
		to <- exporter.Counter(roundsDesc, of.Withdrawn, of.Purpose, "withdrawn")
	}
	to <- exporter.Counter(lostDesc, r.Lost)
	to <- exporter.Counter(waitsDesc, r.Waits)
	to <- exporter.Counter(receivedDesc, r.Received)
	to <- exporter.Counter(refusedDesc, r.Shed, "Forward")
	r.Credentials.Collect(to)
	r.Slowness.collect(to)
	r.XDS.collect(to)
	policymetrics.CollectLookups(to, r.Lookups)
	for _, f := range r.Forwards {
		to <- exporter.Counter(forwardsDesc, f.Count, f.Name)
	}
}
