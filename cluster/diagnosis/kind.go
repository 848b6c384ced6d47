package diagnosis

import "cmp"

// A Kind classifies a problem or a note in the cluster's status. Its value is a code that is part of
// the protocols and of sluice status -o json. Never change or reuse one.
type Kind string

// The kinds of problems and notes. The comment after each is for users: make reference generates
// docs/reference/problems.md from them.
const (
	Unknown Kind = "unknown" // for a condition that only a later release has a code for

	FileRejected     Kind = "file_rejected"      // Problem: The policy or Envoy's rules are invalid, and the previous ones stay in effect. See docs/troubleshooting.md#policy-errors.
	TableDenies      Kind = "key_table_denies"   // Problem: The key table is full, and all new keys are denied. See docs/sizing.md#when-the-key-table-is-full.
	TableFull        Kind = "key_table_full"     // Problem: The key table is full, but --when-full may let new keys in.
	DiskBehind       Kind = "disk_behind"        // Problem: The node can't write its counts to --data-dir.
	GossipPortClosed Kind = "gossip_port_closed" // Problem: TCP or UDP is blocked on a gossip port, but the node is still a member.
	SilentPeers      Kind = "silent_peers"       // Note: Former members may still be running. This node makes decisions only while it sees --min-members nodes.
	PossibleSplit    Kind = "possible_split"     // Note: Former members may still be running and counting separately. See docs/cluster.md#network-partitions.
	NoSeedReached    Kind = "no_seed_reached"    // Note: The node has reached none of the nodes in --join.
	CountsMissing    Kind = "counts_missing"     // Note: Counts were lost, so some keys may exceed their limits. See docs/troubleshooting.md#decisions-are-degraded.
	LimitsHalved     Kind = "limits_halved"      // Note: Counts were lost, and --when-lost has halved the limits of those keys.
	Overloaded       Kind = "overloaded"         // Problem: The node rejects calls for lack of CPU time. See docs/overload.md.
	LeaseMemoryFull  Kind = "lease_memory_full"  // Problem: The memory for leases is full, so new runs are denied.
	LostKeysClosed   Kind = "lost_keys_closed"   // Note: Counts were lost, and --when-lost makes checks for those keys fail.
	DiskDamaged      Kind = "disk_damaged"       // Note: Some stored counts could not be read at startup.
	RestoreFailed    Kind = "restore_failed"     // Problem: The cluster needed stored counts that are damaged or incomplete, or a restored backup had no effect.
	NoDataDir        Kind = "no_data_dir"        // Note: The policy has quotas, but the node has no --data-dir.
	GossipUnreadable Kind = "gossip_unreadable"  // Problem: The node can't read the gossip of the running nodes. See docs/troubleshooting.md#nodes-cant-reach-each-other.
	GossipLostNode   Kind = "gossip_lost_node"   // Problem: Gossip has lost a node that still sends heartbeats.
	PeerUnreachable  Kind = "peer_unreachable"   // Problem: There is no connection to another member. See docs/troubleshooting.md#nodes-cant-reach-each-other.
	PlainText        Kind = "plain_text"         // Note: Callers or nodes connect without TLS to a port that offers it.
	CountsAlone      Kind = "counts_alone"       // Note: The node replaces envoyproxy/ratelimit and has no --join, so it shares its counts with no other node.
	XDSRulesMissing  Kind = "xds_rules_missing"  // Problem: The node has no rules from the xDS server, so Envoy's calls fail.
	XDSRulesOutdated Kind = "xds_rules_outdated" // Problem: The node may lack the xDS server's latest rules.
	XDSRulesInvalid  Kind = "xds_rules_invalid"  // Problem: Some xDS rules are invalid. They are skipped, or keep their previous versions.

	// Key lookups. The kinds that end in Open are for on_failure: default_tier.
	LookupsFailing     Kind = "lookups_failing"      // Problem: Your application is down, so uncached keys are denied. See docs/troubleshooting.md#key-lookups-fail.
	LookupsFailingOpen Kind = "lookups_failing_open" // Problem: Your application is down, so uncached keys get the default tier.
	KeysUnverified     Kind = "keys_unverified"      // Problem: Your application responds, but some customers' keys got no result and are denied.
	KeysUnverifiedOpen Kind = "keys_unverified_open" // Problem: Your application responds, but some customers' keys got no result and get the default tier.
	RefreshesLate      Kind = "refreshes_late"       // Problem: Cached keys are refreshed late, so changes take longer than key_lookup.ttl.
	FeedStopped        Kind = "feed_stopped"         // Problem: The feed of changes has stopped or is behind, so changes take up to key_lookup.ttl.
	LookupProblem      Kind = "lookup_problem"       // Problem: A gateway reports a problem with key lookups that the node has no code for.
	InvalidEntry       Kind = "invalid_entry"        // Note: Your application returns an entry that can't be used. See docs/customers.md#invalid-entries.
	LookupCacheFull    Kind = "lookup_cache_full"    // Note: The cache of looked-up keys is full, so evicted keys have to wait for a lookup.

	// Found by comparing the statuses of all members.
	TooFewNodes         Kind = "too_few_nodes"         // Problem: The cluster has fewer members than expected.
	NodeDown            Kind = "node_down"             // Problem: A member has vanished. See docs/troubleshooting.md#a-node-is-down.
	NodeNotResponding   Kind = "node_not_responding"   // Problem: A member didn't send its status.
	NodeJoining         Kind = "node_joining"          // Problem: A member is still joining, and makes no decisions yet.
	NodeRefusing        Kind = "node_refusing"         // Problem: A member sees fewer nodes than --min-members, and makes no decisions.
	NodeDraining        Kind = "node_draining"         // Problem: A member is shutting down.
	ViewsDiffer         Kind = "views_differ"          // Problem: The members disagree about who is in the cluster.
	PoliciesDiffer      Kind = "policies_differ"       // Problem: The members have different policies.
	ClocksDiffer        Kind = "clocks_differ"         // Problem or note: The members' clocks differ. It is a problem if the policy has quotas. See docs/cluster.md#clocks.
	PartitionsNotHeld   Kind = "partitions_not_held"   // Problem: No responding member leads some partitions.
	PartitionsHeldTwice Kind = "partitions_held_twice" // Problem: Some partitions have two leaders.
	PartitionsWaiting   Kind = "partitions_waiting"    // Problem: A leader can't serve some of its partitions right now, so calls wait.
	NoReplica           Kind = "no_replica"            // Problem: Some partitions have no replica, so a crash would lose counts.
	CountsUnsent        Kind = "counts_unsent"         // Problem: A former leader has not handed over its counts.

	NodeSlow     Kind = "node_slow"      // Problem: A member is much slower than the others, and still leads partitions. See docs/troubleshooting.md#a-node-is-slow.
	NodeSetAside Kind = "node_set_aside" // Problem: A member was much slower than the others, so they lead its partitions.

	PartlyUsableEntry Kind = "partly_usable_entry" // Note: Your application returns an entry with a field that Sluice ignores or adjusts.
	TierRemoved       Kind = "tier_removed"        // Note: The node keeps a removed tier for looked-up customers, but only until it restarts.

	ZoneMissing       Kind = "zone_missing"         // Note: Only some members have a zone, so zones are not in effect. See docs/cluster.md#zones.
	OneZone           Kind = "one_zone"             // Note: All serving members are in the same zone.
	ReplicasInOneZone Kind = "replicas_in_one_zone" // Note: Some replicas are in their leader's zone, although there are other zones.
	ZoneHasQuorum     Kind = "zone_has_quorum"      // Note: The outage of one zone would leave fewer members than --min-members.

	CertificateInvalid  Kind = "certificate_invalid"  // Problem: A certificate or CA in use has expired, or can't be used for another reason.
	CertificateExpiring Kind = "certificate_expiring" // Note: A certificate or CA in use is due for renewal.
	CredentialsRejected Kind = "credentials_rejected" // Problem: A certificate, key, CA or token file is invalid, and its previous contents stay in use.
	CallersRejected     Kind = "callers_rejected"     // Note: A port has rejected callers in the last minute. See docs/troubleshooting.md#a-caller-is-rejected.
	CallersLockedOut    Kind = "callers_locked_out"   // Note: A client port keeps rejecting the same caller, which may be a gateway.

	OldReleaseAdmitted Kind = "old_release_admitted" // Note: The cluster admits nodes of the previous release, which can't prove the cluster secret. See docs/security.md#the-cluster-secret.

	SecretChanged Kind = "secret_changed" // Note: The node's stored counts belong to the previous cluster secret.
	ConfigWarning Kind = "config_warning" // Note: A setting is valid, but is ignored or is probably a mistake.

	// Conditions that show only in events. Those that a Recent keeps must also be in recentKinds.
	CallsFailing          Kind = "calls_failing"          // Note: Calls name a tier, a meter or limits that the policy doesn't have or allow. See docs/troubleshooting.md#policy-errors.
	UsageUncounted        Kind = "usage_uncounted"        // Note: A node of an earlier release doesn't fully count a gateway's or Envoy's requests.
	OrganizationUncounted Kind = "organization_uncounted" // Note: A node of an earlier release counts keys without their organizations.
	CallerMistake         Kind = "caller_mistake"         // Note: A part of a caller's requests is ignored, adjusted or rejected.
	InternalError         Kind = "internal_error"         // Note: Calls hit a bug in Sluice.
	NodeRejected          Kind = "node_rejected"          // Note: This node rejected a connection from another node.
	AcceptFailing         Kind = "accept_failing"         // Note: A port can't accept connections, usually because there are too many open files.
	NodePaused            Kind = "node_paused"            // Note: The process keeps being paused, usually because its CPU is throttled.
	TracesDropped         Kind = "traces_dropped"         // Note: Traces don't reach the collector.
	LogDropped            Kind = "log_dropped"            // Note: Log lines can't be written.

	// Decisions are not exact, until an operator accepts the counts.
	CountsRecovering Kind = "counts_recovering" // Note: Counts are not exact after a failover or a network partition. See docs/troubleshooting.md#counts-are-not-exact.
	CountsDegraded   Kind = "counts_degraded"   // Note: Counts are not exact after a start without saved counts, as in a new cluster.

	// A restart would make requests fail that the node still serves.
	RemovedTierInUse   Kind = "removed_tier_in_use"  // Problem: Cached keys have a tier that the policy no longer has, so they would get 503 after a restart.
	DefaultTierMissing Kind = "default_tier_missing" // Problem: The policy now has several tiers but no default_tier, so requests without a tier would fail after a restart.

	NoRoomForItems        Kind = "no_room_for_items"         // Problem: There is no room for new items of a route's also, or for new scopes, of at least one customer. See docs/sizing.md#room-for-items.
	NoRoomForUnlistedKeys Kind = "no_room_for_unlisted_keys" // Problem: There is no room for new keys that the policy doesn't list. Listed and looked-up keys have room. See docs/sizing.md#room-for-customers.
	NoRoomForVisitors     Kind = "no_room_for_visitors"      // Problem: There is no room for new addresses or unknown keys. Customers have room. See docs/sizing.md#room-for-customers.

	PolicyUnsupported Kind = "policy_unsupported" // Problem: The policy uses fields that a node of an older release doesn't support, so that node enforces other limits. See docs/operations.md#upgrade.

	CountsIncomplete Kind = "counts_incomplete" // Note: Counts may be missing since a failure, or since a start without all disks. See docs/troubleshooting.md#counts-are-not-exact.
	PartitionsMoving Kind = "partitions_moving" // Problem: Partitions are moving between nodes, because a node has joined or is leaving.
)

// Code returns the stable name of k, such as "key_table_full". The zero Kind counts as Unknown.
func (k Kind) Code() string { return string(cmp.Or(k, Unknown)) }
