package diagnosis

// A Kind classifies a problem or a note in the cluster's status. Its number is local to a process:
// other nodes and scripts see its Code.
type Kind int

// The kinds of problems and notes. The comment after each is for users: make reference generates
// docs/reference/problems.md from them.
const (
	Unknown Kind = iota // a code of a later release

	FileRejected     // Problem: The policy or Envoy's rules are invalid, and the previous ones stay in effect. See docs/troubleshooting.md#policy-errors.
	TableDenies      // Problem: The key table is full, and all new keys are denied. See docs/sizing.md#when-the-key-table-is-full.
	TableFull        // Problem: The key table is full, but --when-full may let new keys in.
	DiskBehind       // Problem: The node can't write its counts to --data-dir.
	GossipPortClosed // Problem: TCP or UDP is blocked on a gossip port, but the node is still a member.
	SilentPeers      // Note: Former members may still be running. This node makes decisions only while it sees --min-members nodes.
	PossibleSplit    // Note: Former members may still be running and counting separately. See docs/cluster.md#network-partitions.
	NoSeedReached    // Note: The node has reached none of the nodes in --join.
	CountsMissing    // Note: Counts were lost, so some keys may exceed their limits. See docs/troubleshooting.md#decisions-are-degraded.
	LimitsHalved     // Note: Counts were lost, and --when-lost has halved the limits of those keys.
	Overloaded       // Problem: The node rejects calls for lack of CPU time. See docs/overload.md.
	LeaseMemoryFull  // Problem: The memory for leases is full, so new runs are denied.
	LostKeysClosed   // Note: Counts were lost, and --when-lost makes checks for those keys fail.
	DiskDamaged      // Note: Some stored counts could not be read at startup.
	RestoreFailed    // Problem: The cluster needed stored counts that are damaged or incomplete, or a restored backup had no effect.
	NoDataDir        // Note: The policy has quotas, but the node has no --data-dir.
	GossipUnreadable // Problem: The node can't read the gossip of the running nodes. See docs/troubleshooting.md#nodes-cant-reach-each-other.
	GossipLostNode   // Problem: Gossip has lost a node that still sends heartbeats.
	PeerUnreachable  // Problem: There is no connection to another member. See docs/troubleshooting.md#nodes-cant-reach-each-other.
	PlainText        // Note: Callers or nodes connect without TLS to a port that offers it.
	CountsAlone      // Note: The node replaces envoyproxy/ratelimit and has no --join, so it shares its counts with no other node.
	XDSRulesMissing  // Problem: The node has no rules from the xDS server, so Envoy's calls fail.
	XDSRulesOutdated // Problem: The node may lack the xDS server's latest rules.
	XDSRulesInvalid  // Problem: Some xDS rules are invalid. They are skipped, or keep their previous versions.

	// Key lookups. The kinds that end in Open are for on_failure: default_tier.
	LookupsFailing     // Problem: Your application is down, so uncached keys are denied. See docs/troubleshooting.md#key-lookups-fail.
	LookupsFailingOpen // Problem: Your application is down, so uncached keys get the default tier.
	KeysUnverified     // Problem: Your application responds, but some customers' keys got no result and are denied.
	KeysUnverifiedOpen // Problem: Your application responds, but some customers' keys got no result and get the default tier.
	RefreshesLate      // Problem: Cached keys are refreshed late, so changes take longer than key_lookup.ttl.
	FeedStopped        // Problem: The feed of changes has stopped or is behind, so changes take up to key_lookup.ttl.
	LookupProblem      // Problem: A gateway reports a problem with key lookups that the node has no code for.
	InvalidEntry       // Note: Your application returns an entry that can't be used. See docs/customers.md#invalid-entries.
	LookupCacheFull    // Note: The cache of looked-up keys is full, so evicted keys have to wait for a lookup.

	// Found by comparing the statuses of all members.
	TooFewNodes         // Problem: The cluster has fewer members than expected.
	NodeDown            // Problem: A member has vanished. See docs/troubleshooting.md#a-node-is-down.
	NodeNotResponding   // Problem: A member didn't send its status.
	NodeJoining         // Problem: A member is still joining, and makes no decisions yet.
	NodeRefusing        // Problem: A member sees fewer nodes than --min-members, and makes no decisions.
	NodeDraining        // Problem: A member is shutting down.
	ViewsDiffer         // Problem: The members disagree about who is in the cluster.
	PoliciesDiffer      // Problem: The members have different policies.
	ClocksDiffer        // Problem or note: The members' clocks differ. It is a problem if the policy has quotas. See docs/cluster.md#clocks.
	PartitionsNotHeld   // Problem: No responding member leads some partitions.
	PartitionsHeldTwice // Problem: Some partitions have two leaders.
	PartitionsWaiting   // Problem: A leader can't serve some of its partitions right now, so calls wait.
	NoReplica           // Problem: Some partitions have no replica, so a crash would lose counts.
	CountsUnsent        // Problem: A former leader has not handed over its counts.

	NodeSlow     // Problem: A member is much slower than the others, and still leads partitions. See docs/troubleshooting.md#a-node-is-slow.
	NodeSetAside // Problem: A member was much slower than the others, so they lead its partitions.

	PartlyUsableEntry // Note: Your application returns an entry with a field that Sluice ignores or adjusts.
	TierRemoved       // Note: The node keeps a removed tier for looked-up customers, but only until it restarts.

	ZoneMissing       // Note: Only some members have a zone, so zones are not in effect. See docs/cluster.md#zones.
	OneZone           // Note: All serving members are in the same zone.
	ReplicasInOneZone // Note: Some replicas are in their leader's zone, although there are other zones.
	ZoneHasQuorum     // Note: The outage of one zone would leave fewer members than --min-members.

	CertificateInvalid  // Problem: A certificate or CA in use has expired, or can't be used for another reason.
	CertificateExpiring // Note: A certificate or CA in use is due for renewal.
	CredentialsRejected // Problem: A certificate, key, CA or token file is invalid, and its previous contents stay in use.
	CallersRejected     // Note: A port has rejected callers in the last minute. See docs/troubleshooting.md#a-caller-is-rejected.
	CallersLockedOut    // Note: A client port keeps rejecting the same caller, which may be a gateway.

	OldReleaseAdmitted // Note: The cluster admits nodes of the previous release, which can't prove the cluster secret. See docs/security.md#the-cluster-secret.

	SecretChanged // Note: The node's stored counts belong to the previous cluster secret.
	ConfigWarning // Note: A setting is valid, but is ignored or is probably a mistake.

	// Conditions that show only in events: see Recent.
	CallsFailing          // Note: Calls name a tier, a meter or limits that the policy doesn't have or allow. See docs/troubleshooting.md#policy-errors.
	UsageUncounted        // Note: A gateway's or Envoy's requests are not fully counted.
	OrganizationUncounted // Note: Keys are counted without their organizations, which may be on purpose.
	CallerMistake         // Note: A part of a caller's requests is ignored or adjusted.
	InternalError         // Note: Calls hit a bug in Sluice.
	NodeRejected          // Note: This node rejected a connection from another node.
	AcceptFailing         // Note: A port can't accept connections, usually because there are too many open files.
	NodePaused            // Note: The process keeps being paused, usually because its CPU is throttled.
	TracesDropped         // Note: Traces don't reach the collector.
	LogDropped            // Note: Log lines can't be written.

	// Decisions are not exact, until an operator accepts the counts.
	CountsRecovering // Note: Counts are not exact after a failover or a network partition. See docs/troubleshooting.md#counts-are-not-exact.
	CountsDegraded   // Note: Counts are not exact after a start without saved counts, as in a new cluster.

	// A restart would make requests fail that the node still serves.
	RemovedTierInUse   // Problem: Cached keys have a tier that the policy no longer has, so they would get 503 after a restart.
	DefaultTierMissing // Problem: The policy now has several tiers but no default_tier, so requests without a tier would fail after a restart.

	NoRoomForItems        // Problem: There is no room for new items of a route's also, or for new scopes, of at least one customer. See docs/sizing.md#room-for-items.
	NoRoomForUnlistedKeys // Problem: There is no room for new keys that the policy doesn't list. Listed and looked-up keys have room. See docs/sizing.md#room-for-customers.
	NoRoomForVisitors     // Problem: There is no room for new addresses or unknown keys. Customers have room. See docs/sizing.md#room-for-customers.

	PolicyUnsupported // Problem: The policy uses fields that a node of an older release doesn't support, so that node enforces other limits. See docs/operations.md#upgrade.

	CountsIncomplete // Note: Counts may be missing since a failure, or since a start without all disks. See docs/troubleshooting.md#counts-are-not-exact.
	PartitionsMoving // Problem: Partitions are moving between nodes, because a node has joined or is leaving.
)

// codes are part of the protocols and of sluice status -o json. Never change or reuse one.
var codes = [...]string{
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
	Unknown:             "unknown",
	NodeSlow:            "node_slow",
	NodeSetAside:        "node_set_aside",
	PartlyUsableEntry:   "partly_usable_entry",
	TierRemoved:         "tier_removed",
	ZoneMissing:         "zone_missing",
	OneZone:             "one_zone",
	ReplicasInOneZone:   "replicas_in_one_zone",
	ZoneHasQuorum:       "zone_has_quorum",

	CertificateInvalid:  "certificate_invalid",
	CertificateExpiring: "certificate_expiring",
	CredentialsRejected: "credentials_rejected",
	CallersRejected:     "callers_rejected",
	CallersLockedOut:    "callers_locked_out",

	OldReleaseAdmitted:    "old_release_admitted",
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

	NoRoomForItems:        "no_room_for_items",
	NoRoomForUnlistedKeys: "no_room_for_unlisted_keys",
	NoRoomForVisitors:     "no_room_for_visitors",

	PolicyUnsupported: "policy_unsupported",

	CountsIncomplete: "counts_incomplete",
	PartitionsMoving: "partitions_moving",
}

// Code returns the stable name of k, such as "key_table_full".
func (k Kind) Code() string {
	if k < 0 || int(k) >= len(codes) {
		return codes[Unknown]
	}
	return codes[k]
}
