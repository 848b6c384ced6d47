package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/customer/lookup"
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

	Reloads  []Reloads // of files with certificates and tokens
	Expiry   []Expiry  // of certificates
	Refusals []Refusals

	CredentialFiles []CredentialFiles

	XDS     *XDS           // nil: the node gets no rules by xDS
	Lookups *lookup.Status // nil: the policy has no key_lookup
}

// Refusals is how many connections and callers a port has refused for one reason. Here and below, each string is a
// label with few values.
type Refusals struct {
	Port, Reason string
	Count        uint64
}

// Expiry is when the first certificate of a port expires, and when it should be renewed at the latest.
type Expiry struct {
	Port        string
	At, RenewBy time.Time
}

// Reloads is how often changed certificate and token files of a port were applied, and how often they were refused.
type Reloads struct {
	Port             string
	Applied, Refused uint64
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
	keysDesc   = desc("sluice_keys", "Keys with counts or leases in this node's memory, including replicas for other nodes.")
	leasesDesc = desc("sluice_leases_in_use",
		"Requests and jobs that count against a concurrency limit right now, for the keys that this node leads.")
	tableTakenDesc = desc("sluice_table_bytes", "Memory allocated to the key table. The table reuses this memory and never releases it.")
	tableUsedDesc  = desc("sluice_table_used_bytes", "Memory in the pages of the key table that currently contain keys.")
	leaseBytesDesc = desc("sluice_lease_bytes",
		"An estimate of the memory used by leases and by the records of finished runs, including replicas for other nodes. "+
			"It is not part of sluice_table_bytes.")
	leaseLimitDesc = desc("sluice_lease_limit_bytes",
		"The value of sluice_lease_bytes at which this node denies new runs (--max-lease-mib). Keys with many leases are "+
			"denied earlier, and listed or looked-up keys a quarter later.")
	tableFullDesc         = desc("sluice_table_full", "1 if the key table had no room for a new key within the last minute, otherwise 0.")
	customersLackRoomDesc = desc("sluice_customers_lack_room",
		"1 if the key table or the memory for leases had no room for a request that may be a customer's within the last minute. "+
			"It stays 0 if only addresses, or keys that no customer has, had none.")
	displacedDesc  = desc("sluice_displaced_keys_total", "Keys evicted from the full key table to make room for new keys (--when-full=displace).")
	zonelessDesc   = desc("sluice_members_without_zone", "Nodes that have no zone although others do, which turns zones off for the whole cluster.")
	membersDesc    = desc("sluice_members", "Nodes in the cluster as this node sees it, including this node.")
	partitionsDesc = desc("sluice_partitions",
		"Partitions by their state on this node: `owned` (assigned to this node), `held` (this node is the leader), "+
			"`waiting` (held, but unable to serve calls right now), `copies` (this node has a complete replica), or `uncopied` "+
			"(held, but without a replica).", "state")
	copyLagDesc = desc("sluice_copy_lag_seconds",
		"Replication lag: the age of the oldest change to this node's partitions that a replica has not acknowledged. Up to "+
			"50 ms is normal.")
	unsentDesc = desc("sluice_unsent_remainders",
		"Partitions that this node used to lead, and whose counts it has not yet delivered to the new leader.")
	lockDesc = desc("sluice_longest_lock_seconds",
		"The longest time that one cluster protocol event has blocked all other events since the node started. It should be "+
			"well below 0.5 seconds.")

	repeatsDesc = desc("sluice_repeated_checks_total",
		"Retried checks that this node, as the key's leader, recognized by their idempotency key and did not count again. "+
			"They still appear in sluice_decisions_total.")
	unrememberedDesc = desc("sluice_idempotency_dropped_total", "Idempotency keys that this node had no room for. A retry of such a check counts again.")
	repeatBytesDesc  = desc("sluice_idempotency_bytes", "Memory for the idempotency keys of the last 5 seconds. It grows to at most 64 MiB, and is never released.")

	diskWrittenDesc  = desc("sluice_data_dir_written_bytes_total", "Bytes written to --data-dir.")
	diskSizeDesc     = desc("sluice_data_dir_bytes", "Size of the files in --data-dir.")
	diskFailuresDesc = desc("sluice_data_dir_failures_total", "Failed writes to --data-dir.")
	diskLagDesc      = desc("sluice_data_dir_lag_seconds", "Age of the oldest change that is not yet written to --data-dir. "+
		"If all nodes stopped, this many seconds of counts would be lost.")
	diskDamagedDesc = desc("sluice_data_dir_damaged", "1 if the node could not load all counts in --data-dir when it started, otherwise 0. "+
		"It returns to 0 after an hour, unless the status reports a failed restore.")

	viewsDesc  = desc("sluice_view_changes_total", "Cluster membership changes that this node has applied.")
	roundsDesc = desc("sluice_rounds_total",
		"Leader elections that this node started, by result (`won` or `withdrawn`) and purpose: `promote` (make this node's "+
			"replica the leader), `drop` (continue without a replica), or `begin` (start a partition that no node has counts "+
			"for).", "purpose", "result")
	lostDesc = desc("sluice_lost_partitions_total",
		"Partitions that lost their counts. Either the leader and the replica failed and this node restarted the partition "+
			"from zero, or the counts in a --data-dir were lost or discarded.")
	incompleteDesc = desc("sluice_incomplete_partitions", "Partitions that may be missing earlier counts, "+
		"because they started without the --data-dir of a node that is still down or has lost its files.")
	waitsDesc = desc("sluice_permit_waits_total",
		"Calls that had to wait because their key had no active leader, for example during a failover.")
	receivedDesc    = desc("sluice_forwards_received_total", "Calls that other nodes forwarded to this node. Each check in a batch counts as one call.")
	credentialsDesc = desc("sluice_credential_reloads_total",
		"Reloads of a port's certificate, key and token files, by result: `applied`, or `refused` (the previous files stay "+
			"in use).", "port", "result")
	expiryDesc  = desc("sluice_certificate_expiry_timestamp_seconds", "Earliest expiry time of a port's certificate and its CA certificates, as a Unix timestamp.", "port")
	renewByDesc = desc("sluice_certificate_renew_by_timestamp_seconds", "Time by which a port's first expiring certificate should be "+
		"renewed, as a Unix timestamp. This is a sixth of the certificate's lifetime before expiry, and at most 14 days before.", "port")
	refusalsDesc = desc("sluice_refused_connections_total", "Connections and callers that a port rejected, by reason.", "port", "reason")
	forwardsDesc = desc("sluice_forwards_total",
		"Calls that this node forwarded to other nodes, by result: `decided`, `undecided` (not counted, and retried), "+
			"`unknown` (no response, so it may have been counted) or `failed`. Each check in a batch counts as one call.", "result")
)

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// readingDescs are the metrics that Readings.collect sends.
var readingDescs = []*prometheus.Desc{
	keysDesc, leasesDesc, tableTakenDesc, tableUsedDesc, tableFullDesc, customersLackRoomDesc, displacedDesc, leaseBytesDesc, leaseLimitDesc,
	repeatsDesc, unrememberedDesc, repeatBytesDesc, queuedDesc,
	membersDesc, zonelessDesc, partitionsDesc, copyLagDesc, unsentDesc, incompleteDesc, lockDesc,
	diskWrittenDesc, diskSizeDesc, diskFailuresDesc, diskLagDesc, diskDamagedDesc,
	viewsDesc, roundsDesc, lostDesc, waitsDesc, receivedDesc, forwardsDesc, credentialsDesc, expiryDesc, renewByDesc, refusalsDesc,
	credentialsRejectedDesc,
	slowDesc, lateProbesDesc, slowestProbeDesc, setAsideDesc, timesSetAsideDesc,
	xdsConnectedDesc, xdsSinceDesc, xdsOutdatedDesc, xdsRulesDesc, xdsWrongDesc,
}

// collect sends each reading as a metric.
func (r *Readings) collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(keysDesc, float64(r.Keys))
	gauge(leasesDesc, float64(r.Leases))
	gauge(tableTakenDesc, float64(r.TableTaken))
	gauge(tableUsedDesc, float64(r.TableUsed))
	gauge(leaseBytesDesc, float64(r.LeaseMemory))
	gauge(leaseLimitDesc, float64(r.MaxLeaseMemory))
	gauge(tableFullDesc, oneIf(r.TableFull))
	gauge(customersLackRoomDesc, oneIf(r.CustomersLackRoom))
	to <- counter(displacedDesc, r.Displaced)
	to <- counter(repeatsDesc, r.Repeats.Repeats)
	to <- counter(unrememberedDesc, r.Repeats.Unremembered)
	gauge(repeatBytesDesc, float64(r.Repeats.Bytes))
	gauge(queuedDesc, float64(r.Queued))
	gauge(membersDesc, float64(r.Members))
	gauge(zonelessDesc, float64(r.Zoneless))
	for _, s := range r.Partitions {
		gauge(partitionsDesc, float64(s.Count), s.Name)
	}
	gauge(copyLagDesc, r.CopyLag.Seconds())
	gauge(unsentDesc, float64(r.Unsent))
	gauge(incompleteDesc, float64(r.Incomplete))
	gauge(lockDesc, r.Lock.Seconds())
	to <- counter(diskWrittenDesc, r.DiskWritten)
	gauge(diskSizeDesc, float64(r.DiskSize))
	to <- counter(diskFailuresDesc, r.DiskFailures)
	gauge(diskLagDesc, r.DiskLag.Seconds())
	gauge(diskDamagedDesc, oneIf(r.DiskDamaged))
	to <- counter(viewsDesc, r.Views)
	for _, of := range r.Rounds {
		to <- counter(roundsDesc, of.Won, of.Purpose, "won")
		to <- counter(roundsDesc, of.Withdrawn, of.Purpose, "withdrawn")
	}
	to <- counter(lostDesc, r.Lost)
	to <- counter(waitsDesc, r.Waits)
	to <- counter(receivedDesc, r.Received)
	to <- counter(refusedDesc, r.Shed, "Forward")
	collectReloads(to, r.Reloads)
	collectExpiry(to, r.Expiry)
	collectCredentialFiles(to, r.CredentialFiles)
	collectRefusals(to, r.Refusals)
	r.Slowness.collect(to)
	r.XDS.collect(gauge)
	collectLookups(to, r.Lookups)
	for _, f := range r.Forwards {
		to <- counter(forwardsDesc, f.Count, f.Name)
	}
}

func collectReloads(to chan<- prometheus.Metric, all []Reloads) {
	for _, of := range all {
		to <- counter(credentialsDesc, of.Applied, of.Port, "applied")
		to <- counter(credentialsDesc, of.Refused, of.Port, "refused")
	}
}

func collectRefusals(to chan<- prometheus.Metric, all []Refusals) {
	for _, of := range all {
		to <- counter(refusalsDesc, of.Count, of.Port, of.Reason)
	}
}

func collectExpiry(to chan<- prometheus.Metric, all []Expiry) {
	for _, of := range all {
		to <- prometheus.MustNewConstMetric(expiryDesc, prometheus.GaugeValue, float64(of.At.Unix()), of.Port)
		to <- prometheus.MustNewConstMetric(renewByDesc, prometheus.GaugeValue, float64(of.RenewBy.Unix()), of.Port)
	}
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
