package diagnosis

// A Kind classifies a problem or a note in the cluster's status. Its number is local to a process:
// other nodes and scripts see its Code.
type Kind int

// The kinds of problems and notes.
const (
	Other            Kind = iota // a text without a code that KindOf doesn't recognize
	FileRejected                 // the policy or Envoy's rules are invalid, and the previous ones stay in effect
	TableDenies                  // the key table is full, and all new keys are denied
	TableFull                    // the key table is full, and --when-full may let new keys in
	DiskBehind                   // counts don't reach --data-dir
	GossipPortClosed             // TCP or UDP is blocked, but the node is still a member
	SilentPeers                  // former members may still run, but this node needs --min-members to decide
	PossibleSplit                // former members may still run and decide by themselves
	NoSeedReached                // the node has met none of those in --join
	CountsMissing                // counts were lost, so some keys may exceed their limits
	LimitsHalved                 // counts were lost, and --when-lost has halved the limits of those keys
	Overloaded                   // the node rejects calls for lack of CPU time
	LeaseMemoryFull              // new runs are denied
	LostKeysClosed               // counts were lost, and --when-lost gives those keys no decisions
	DiskDamaged                  // some stored counts could not be read at startup
	RestoreFailed                // the cluster needed stored counts that are damaged, or a backup had no effect
	NoDataDir                    // the policy has calendar windows, but the node has no --data-dir
	GossipUnreadable             // the node can't read the gossip of the running nodes
	GossipLostNode               // gossip has lost a node that still sends heartbeats
	PeerUnreachable              // there is no connection to another member
	PlainText                    // callers or nodes connect without TLS to a port that offers it
	CountsAlone                  // the node replaces envoyproxy/ratelimit and has no --join
	XDSRulesMissing              // the node has no rules, so Envoy's calls fail
	XDSRulesOutdated             // the node may lack the xDS server's latest rules
	XDSRulesInvalid              // some rules are skipped or keep their previous versions

	// Key lookups. The kinds that end in Open are for on_failure: default_tier.
	LookupsFailing     // the application is down, so uncached keys are denied
	LookupsFailingOpen // the application is down, so uncached keys get the default tier
	KeysUnverified     // the application responds, but some customers' keys are denied
	KeysUnverifiedOpen // the application responds, but some customers' keys get the default tier
	RefreshesLate      // changes to keys take longer than the TTL
	FeedStopped        // changes to keys take up to the TTL
	LookupProblem      // another problem, as from a gateway of a later release
	InvalidEntry       // the application returns an entry that can't be used
	LookupCacheFull    // evicted keys have to wait for a lookup

	// Found by comparing the statuses of all members.
	TooFewNodes         // there are fewer members than the operator expects
	NodeDown            // a member has vanished
	NodeNotResponding   // a member didn't send its status
	NodeJoining         // a member makes no decisions yet
	NodeRefusing        // a member sees fewer nodes than --min-members
	NodeDraining        // a member is shutting down
	ViewsDiffer         // the members disagree about who is in the cluster
	PoliciesDiffer      // the members have different policies
	ClocksDiffer        // the members' wall clocks are apart
	PartitionsNotHeld   // no responding member holds them
	PartitionsHeldTwice // two members decide for them
	PartitionsWaiting   // their holder has no permit
	NoReplica           // a crash would lose counts
	CountsUnsent        // a former holder has not handed over its counts
	QuotasIgnored       // a member runs a release that ignores the quotas of key lookups

	Unknown // a code of a later release

	// Later kinds follow Unknown, whose number has been released.
	NodeSlow     // a member is much slower than the others, and still leads partitions
	NodeSetAside // a member was much slower than the others, so they lead its partitions

	PartlyUsableEntry // the application returns an entry with a field that doesn't apply as it is written
	TierRemoved       // the node keeps a removed tier for looked-up customers, until it restarts
	KeysOverridden    // the policy lists keys that the application has too

	ZoneMissing       // only some members have a zone, so zones are not in effect
	OneZone           // all members that serve are in the same zone
	ReplicasInOneZone // some replicas are in their leader's zone, although there are other zones
	ZoneHasQuorum     // without one zone, fewer members than --min-members would be left

	CertificateInvalid  // a certificate or CA in use has expired, or can't be used for another reason
	CertificateExpiring // a certificate or CA in use is due for renewal
	CredentialsRejected // a certificate, key, CA or token file is invalid, and its previous contents stay in use
	AllowListMissing    // only one of the two client ports has an allow list
	CallersRejected     // a port has recently rejected callers
	CallersLockedOut    // a client port keeps rejecting the same caller, which may be a gateway

	SecretChanged // the node's stored counts belong to the previous cluster secret
	ConfigWarning // a setting is valid, but is ignored or probably a mistake

	// Conditions that show only in events: see Recent.
	CallsFailing          // calls name a tier, a meter or limits that the policy doesn't have or allow
	UsageUncounted        // a gateway's or Envoy's requests are not fully counted
	OrganizationUncounted // keys are counted without their organizations, which may be on purpose
	CallerMistake         // a part of a caller's requests is ignored or adjusted
	InternalError         // calls hit a bug
	NodeRejected          // another node can't connect to this one
	AcceptFailing         // a port can't accept connections, usually for lack of file descriptors
	NodePaused            // the process keeps being paused
	TracesDropped         // spans don't reach the collector
	LogDropped            // log lines can't be written

	// Decisions are not exact, until an operator accepts the counts.
	CountsRecovering // after a failover or a network partition
	CountsDegraded   // after a first start, or a loss that the node doesn't report otherwise

	// A restart would make requests fail that the node still serves.
	RemovedTierInUse   // cached keys have a tier that the policy no longer has
	DefaultTierMissing // requests rely on a default tier that the policy had only while it had one tier
)

// codes are part of the protocols and of sluice status -o json. Never change or reuse one.
var codes = [...]string{
	Other:               "other",
	FileRejected:        "file_rejected",
	TableDenies:         "key_table_denies",
	TableFull:           "key_table_full",
	DiskBehind:          "disk_behind",
	GossipPortClosed:    "gossip_port_closed",
	SilentPeers:         "silent_peers",
	PossibleSplit:       "possible_split",
	NoSeedReached:       "no_seed_reached",
	CountsMissing:       "counts_missing",
	LimitsHalved:        "limits_halved",
	Overloaded:          "overloaded",
	LeaseMemoryFull:     "lease_memory_full",
	LostKeysClosed:      "lost_keys_closed",
	DiskDamaged:         "disk_damaged",
	RestoreFailed:       "restore_failed",
	NoDataDir:           "no_data_dir",
	GossipUnreadable:    "gossip_unreadable",
	GossipLostNode:      "gossip_lost_node",
	PeerUnreachable:     "peer_unreachable",
	PlainText:           "plain_text",
	CountsAlone:         "counts_alone",
	XDSRulesMissing:     "xds_rules_missing",
	XDSRulesOutdated:    "xds_rules_outdated",
	XDSRulesInvalid:     "xds_rules_invalid",
	LookupsFailing:      "lookups_failing",
	LookupsFailingOpen:  "lookups_failing_open",
	KeysUnverified:      "keys_unverified",
	KeysUnverifiedOpen:  "keys_unverified_open",
	RefreshesLate:       "refreshes_late",
	FeedStopped:         "feed_stopped",
	LookupProblem:       "lookup_problem",
	InvalidEntry:        "invalid_entry",
	LookupCacheFull:     "lookup_cache_full",
	TooFewNodes:         "too_few_nodes",
	NodeDown:            "node_down",
	NodeNotResponding:   "node_not_responding",
	NodeJoining:         "node_joining",
	NodeRefusing:        "node_refusing",
	NodeDraining:        "node_draining",
	ViewsDiffer:         "views_differ",
	PoliciesDiffer:      "policies_differ",
	ClocksDiffer:        "clocks_differ",
	PartitionsNotHeld:   "partitions_not_held",
	PartitionsHeldTwice: "partitions_held_twice",
	PartitionsWaiting:   "partitions_waiting",
	NoReplica:           "no_replica",
	CountsUnsent:        "counts_unsent",
	QuotasIgnored:       "quotas_ignored",
	Unknown:             "unknown",
	NodeSlow:            "node_slow",
	NodeSetAside:        "node_set_aside",
	PartlyUsableEntry:   "partly_usable_entry",
	TierRemoved:         "tier_removed",
	KeysOverridden:      "keys_overridden",
	ZoneMissing:         "zone_missing",
	OneZone:             "one_zone",
	ReplicasInOneZone:   "replicas_in_one_zone",
	ZoneHasQuorum:       "zone_has_quorum",

	CertificateInvalid:  "certificate_invalid",
	CertificateExpiring: "certificate_expiring",
	CredentialsRejected: "credentials_rejected",
	AllowListMissing:    "allow_list_missing",
	CallersRejected:     "callers_rejected",
	CallersLockedOut:    "callers_locked_out",

	SecretChanged:         "secret_changed",
	ConfigWarning:         "config_warning",
	CallsFailing:          "calls_failing",
	UsageUncounted:        "usage_uncounted",
	OrganizationUncounted: "organization_uncounted",
	CallerMistake:         "caller_mistake",
	InternalError:         "internal_error",
	NodeRejected:          "node_rejected",
	AcceptFailing:         "accept_failing",
	NodePaused:            "node_paused",
	TracesDropped:         "traces_dropped",
	LogDropped:            "log_dropped",

	CountsRecovering: "counts_recovering",
	CountsDegraded:   "counts_degraded",

	RemovedTierInUse:   "removed_tier_in_use",
	DefaultTierMissing: "default_tier_missing",
}

// Code returns the stable name of k, such as "key_table_full".
func (k Kind) Code() string {
	if k < 0 || int(k) >= len(codes) {
		return codes[Unknown]
	}
	return codes[k]
}
