# Prometheus alerting rules for Sluice. Each description says whether customers are affected and what to do
# first. For more help, see docs/troubleshooting.md.
#
# The rules treat nodes with the same job, namespace and service labels as one cluster. If your targets have
# no namespace or service label, all targets of the job "sluice" count as one cluster.
#
# The rules need a scrape at least once a minute.
#
# Alerts with "severity: page" should wake someone up. Alerts with "severity: ticket" can wait until morning.
groups:
  - name: sluice
    rules:
      - alert: SluiceAbsent
        expr: absent(up{job="sluice"} == 1)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Prometheus can't scrape any Sluice node"
          description: >-
            Customers may be affected. If all nodes are down, gateways fail open or closed, as configured. Run
            `sluice status` first. If the nodes are healthy, check the scrape job's name, the network policy,
            and Prometheus's certificate and token.
      - alert: SluiceNodeDown
        expr: up{job="sluice"} == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Prometheus can't scrape the Sluice node {{ $labels.instance }}"
          description: >-
            If only one node of a cluster is down, customers are not affected, because the other nodes take
            over. Run `sluice status` to confirm. Then read the node's log to find out why it stopped.
      - alert: SluiceUndecided
        expr: |
          sum by (job, namespace, service) (rate(sluice_requests_total{code=~"UNAVAILABLE|DEADLINE_EXCEEDED|INTERNAL|UNKNOWN"}[2m]))
            / sum by (job, namespace, service) (rate(sluice_requests_total[2m])) > 0.01
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of rate limit requests get no decision"
          description: >-
            Customers are affected. Gateways fail open or closed for these requests, as configured. Run
            `sluice status` first. If the cluster is healthy, check whether the nodes are short of CPU.
      # A slow node causes rejections that more CPU doesn't prevent. SluiceNodeSlow pages instead.
      # A rate needs two samples, so the longer range takes over if there is only one scrape a minute.
      - alert: SluiceOverloaded
        expr: |
          sum by (job, namespace, service, instance) (rate(sluice_overload_refusals_total[1m]) or rate(sluice_overload_refusals_total[2m])) > 1
            unless on (job, namespace, service, instance) min_over_time(sluice_slow[1m]) == 1
            unless on (job, namespace, service) (min_over_time(sluice_slow[2m]) == 1 and sluice_set_aside == 0)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is overloaded and rejects {{ $value | humanize }} calls a second"
          description: >-
            Customers are affected. Gateways fail open or closed for the rejected requests, as configured.
            Give the nodes more CPU, or add nodes. To find a flooding key, run `sluice top --by requests`.
      - alert: SluiceNodeSlow
        expr: sluice_slow_late_probes_ratio and sluice_slow == 1 and sluice_set_aside == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.instance }} answers {{ $value | humanizePercentage }} of probes late, and is not set aside"
          description: >-
            Customers may be affected, because the node still leads its keys. Run `sluice status` to see why
            it can't be set aside. Check its machine for CPU throttling, busy neighbors, swapping and packet
            loss. If the other nodes can take its load, stop the node with SIGTERM.
      # The two minutes bridge failed scrapes, and the short returns of a node that is slow only under load.
      - alert: SluiceNodeSetAside
        expr: max_over_time(sluice_slow_late_probes_ratio[1h]) and max_over_time(sluice_set_aside[2m]) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} is set aside, because it answered up to {{ $value | humanizePercentage }} of probes late"
          description: >-
            Customers are not affected, because the other nodes lead its keys. Only callers that can't avoid
            the node, such as nginx, still see its delays. Check its machine for CPU throttling, busy
            neighbors, swapping and packet loss. The node returns by itself once it is well.
      # The second part is for targets that have vanished from service discovery, or whose job has another name.
      - alert: SluiceGatewaysAbsent
        expr: |
          max by (job, namespace, service) (up{job="sluice-gateway"}) == 0
            or (count by (job, namespace, service) (last_over_time(sluice_gateway_limiting_off[1h]))
              unless count by (job, namespace, service) (sluice_gateway_limiting_off))
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Prometheus can't scrape any instance of sluice gateway"
          description: >-
            Customers are probably affected, because your API is unreachable if all gateways are down. Send a
            request to your API, and read the gateways' logs. If you removed the gateways on purpose, remove
            their scrape job too. The alert then ends within an hour.
      - alert: SluiceGatewayDown
        expr: up{job="sluice-gateway"} == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Prometheus can't scrape the gateway {{ $labels.instance }}"
          description: >-
            Customers are not affected if your load balancer sends their requests to the other gateways. Read
            the gateway's log to find out why it stopped.
      - alert: SluiceGatewayUndecided
        expr: |
          sum by (job, namespace, service) (rate(sluice_gateway_requests_total{outcome="undecided"}[2m]) or rate(sluice_gateway_requests_total{code="service_unavailable"}[2m]))
            / sum by (job, namespace, service) (rate(sluice_gateway_requests_total[2m])) > 0.01
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests to sluice gateway get no rate limit decision"
          description: >-
            Customers are affected. The gateway either returns 503 for these requests or lets them through
            without a check. Read the gateway's log to see why it gets no decisions. Then run `sluice status`.
      - alert: SluicePartitionsUndecided
        expr: |
          sum by (job, namespace, service) (sluice_partitions{state="held"})
            - sum by (job, namespace, service) (sluice_partitions{state="waiting"}) < 1021
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Only {{ $value }} of 1021 partitions are being served"
          description: >-
            Customers are probably affected. Requests for keys in the other partitions get no decision. This
            alert also fires when Prometheus can't scrape a running node. Run `sluice status` first. Start any
            missing nodes, and check the network between the nodes.
      - alert: SluiceSplit
        expr: |
          min by (job, namespace, service) (sluice_members)
            < count by (job, namespace, service) (sluice_members)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The cluster is split, and a node sees only {{ $value }} of the running nodes"
          description: >-
            Customers may be affected. Each side of the split can give a key its full limit. A side with fewer
            nodes than --min-members makes no decisions. Check that the nodes can reach each other on ports
            7071 (TCP) and 7946 (TCP and UDP). Then search the logs for rejected nodes. The sides rejoin
            automatically.
      - alert: SluiceTableFull
        expr: |
          (sum by (job, namespace, service) (rate(sluice_decisions_total{reason="table_full"}[2m])) > 0
            or sum by (job, namespace, service) (rate(sluice_acquisitions_total{reason="table_full"}[2m])) > 0)
            unless max by (job, namespace, service) (max_over_time(sluice_customers_lack_room[2m])) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The key table or the memory for leases is full, and {{ $value | humanize }} requests per second are denied as a result"
          description: >-
            Customers may be affected. New keys or new runs are denied, and sluice status says whose. If the
            traffic is legitimate, raise --max-keys or --max-lease-mib, and the nodes' memory. If someone is
            sending random keys, block the sender in front of the gateway.
      - alert: SluiceTableFlooded
        expr: |
          (sum by (job, namespace, service) (rate(sluice_decisions_total{reason="table_full"}[2m])) > 0
            or sum by (job, namespace, service) (rate(sluice_acquisitions_total{reason="table_full"}[2m])) > 0)
            and max by (job, namespace, service) (max_over_time(sluice_customers_lack_room[2m])) == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} requests per second from new addresses or unknown keys are denied for lack of room"
          description: >-
            Customers are not affected, but new visitors without a known key are. Block the sender of the
            flood in front of the gateway. If the traffic is legitimate, raise --max-keys or --max-lease-mib.
      # The "for" duration is longer than the rate window, so a single failed lookup never fires this alert.
      - alert: SluiceKeyLookupFailing
        expr: |
          sum by (job, namespace, service, instance) (rate(sluice_key_lookup_requests_total{result="failed"}[2m]))
            / sum by (job, namespace, service, instance) (rate(sluice_key_lookup_requests_total[2m])) > 0.25
            or max by (job, namespace, service, instance) (sluice_key_lookup_refresh_lag_seconds) > 60
        for: 4m
        labels: {severity: page}
        annotations:
          summary: "Key lookups on {{ $labels.instance }} are failing or running late"
          description: >-
            Customers may be affected. Cached keys keep working, but new keys may be denied. Plan changes and
            revocations are delayed. Check your application's lookup endpoint first. The log of this instance
            shows the cause. Don't restart nodes or gateways, because a restart empties the cache of keys.
      # Policies with a feed usually have a long ttl, so a revoked key may keep working for an hour or more.
      - alert: SluiceKeyFeedStopped
        expr: |
          max by (job, namespace, service, instance) (sluice_key_lookup_feed_lag_seconds) > 60
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "The feed of key changes on {{ $labels.instance }} has stopped or is running late"
          description: >-
            Customers may be affected. Upgrades, suspensions and revocations take up to key_lookup.ttl instead
            of a second. Check your application's endpoint for key_lookup.changes_url. The log of this instance
            shows the cause. Sluice catches up by itself when the feed works again.
      - alert: SluiceKeyLookupInvalid
        expr: |
          sum by (job, namespace, service) (increase(sluice_key_lookup_keys_total{result="invalid"}[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Your application returned invalid entries for key lookups"
          description: >-
            Only the keys with invalid entries are affected. A cached key keeps its previous entry, and a new
            key can't be verified. Find the key's hash and the invalid field in the log. A common cause is a
            tier that is missing from the policy.
            A key with an unknown status gets 503 even if it is cached.
      - alert: SluiceDegraded
        expr: |
          sum by (job, namespace, service) (rate(sluice_decisions_total{exactness="degraded"}[2m])) > 0
            and (sum by (job, namespace, service) (sluice_lost_partitions_total + sluice_table_full) > 0
              or sum by (job, namespace, service) (sluice_incomplete_partitions) > 0)
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} decisions per second are based on incomplete counts"
          description: >-
            Requests still get decisions, but some keys can exceed their limits. Either counts were lost, or
            the key table is full. Run `sluice status`, and start any missing nodes. After a loss, the alert
            ends when you run `sluice usage accept`, or when the longest window has passed.
      - alert: SluiceRecovering
        expr: |
          sum by (job, namespace, service) (rate(sluice_decisions_total{exactness="recovering"}[2m])) > 0
            and sum by (job, namespace, service) (increase(sluice_rounds_total{purpose="promote",result="won"}[1h])) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Decisions have relied on counts recovered after a node failure for 15 minutes"
          description: >-
            Requests still get decisions, but a key can slightly exceed its limit after each node failure.
            Check whether nodes keep crashing or freezing. The alert ends an hour after the last failover.
            Decisions stay marked as recovering until you run `sluice usage accept`, or their window has passed.
      - alert: SluiceSlow
        expr: |
          histogram_quantile(0.99, sum by (job, namespace, service, le) (rate(sluice_call_duration_seconds_bucket{method=~"Check|CheckStream"}[5m]))) > 0.05
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The slowest 1% of checks take longer than {{ $value | humanizeDuration }}"
          description: >-
            Customers may see slower responses, and gateways may time out while they wait for a decision.
            Check first whether the nodes are short of CPU or throttled. Then check the network between the
            nodes, and the speed of key lookups.
      - alert: SluiceUncopied
        expr: |
          sum by (job, namespace, service) (sluice_partitions{state="uncopied"}) > 0
            and max by (job, namespace, service) (sluice_members) > 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} partitions have no replica"
          description: >-
            Customers are not affected yet. If a node that holds these partitions crashes, their counts can be
            lost. Run `sluice status`, and start any missing nodes.
      - alert: SluiceCopyLag
        expr: sluice_copy_lag_seconds > 0.1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The replicas of the partitions on {{ $labels.instance }} are {{ $value | humanizeDuration }} behind"
          description: >-
            Customers may be affected soon. When the lag reaches 200 ms, calls for these partitions have to
            wait. Check the nodes' CPU and the network between them.
      - alert: SluiceCountsUnsent
        expr: sluice_unsent_remainders > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} has not handed over counts for partitions that it used to hold"
          description: >-
            Requests still get decisions, but some keys can exceed their limits until the counts arrive. Run
            `sluice status`, and start any missing nodes.
      - alert: SluiceDataDirBehind
        expr: sluice_data_dir_lag_seconds > 30
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} has not written counts to disk for {{ $value | humanizeDuration }}"
          description: >-
            Customers are not affected yet. If all nodes stop now, recent counts can be lost. Check whether
            the disk of --data-dir is full, read-only or slow. `sluice status` shows the error.
      - alert: SluiceDataDirDamaged
        expr: sluice_data_dir_damaged == 1
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} found damaged files in --data-dir when it started"
          description: >-
            Requests still get decisions. The disk may have been full or failing, or a file is incomplete. Run
            `sluice status`. If it says "not healthy", some keys' usage may be wrong, and it gives the fix.
      - alert: SluiceForwardsLost
        expr: |
          sum by (job, namespace, service, instance) (rate(sluice_forwards_total{result=~"unknown|failed"}[5m]))
            / sum by (job, namespace, service, instance) (rate(sluice_forwards_total[5m])) > 0.01
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls that {{ $labels.instance }} forwards to other nodes fail"
          description: >-
            Customers may be affected, because these calls can end without a decision. Run `sluice status`,
            and check that the nodes can reach each other on port 7071.
      - alert: SluiceMembersUnsteady
        expr: increase(sluice_view_changes_total[15m]) > 12
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} saw the cluster's membership change {{ $value | humanize }} times in 15 minutes"
          description: >-
            Customers may see short delays. Nodes keep restarting, or they wrongly consider each other down.
            Check for restarts first. Then check the nodes' CPU and the gossip port 7946 (TCP and UDP).
      - alert: SluiceRestarting
        expr: changes(process_start_time_seconds{job="sluice"}[30m]) > 2
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} has restarted {{ $value }} times in 30 minutes"
          description: >-
            Customers may see a short delay at each crash, while other nodes take over. Read the log of the
            previous process. Check whether the node ran out of memory or failed a liveness probe.
      - alert: SluiceMemory
        expr: process_resident_memory_bytes{job="sluice"} / go_gc_gomemlimit_bytes > 0.9
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} is using {{ $value | humanizePercentage }} of its GOMEMLIMIT"
          description: >-
            Customers are not affected yet, but the node may slow down or run out of memory. Give the nodes
            more memory and raise GOMEMLIMIT, or add nodes.
      - alert: SluiceFileDescriptors
        expr: |
          sum by (job, namespace, service, instance) (increase(sluice_refused_connections_total{reason="not_accepted"}[10m])) > 0
            or sum by (job, namespace, service, instance) (process_open_fds{job="sluice"} / process_max_fds) > 0.9
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.instance }} is running out of file descriptors"
          description: >-
            Customers may be affected. A node without free file descriptors can't accept new connections.
            Raise the open file limit (LimitNOFILE in systemd), or lower --max-connections.
      - alert: SluiceCallersRefused
        expr: |
          sum by (job, namespace, service, port, reason) (rate(sluice_refused_connections_total{reason!="not_accepted"}[5m])) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The {{ $labels.port }} port keeps rejecting callers ({{ $labels.reason }})"
          description: >-
            Customers are affected if a rejected caller is one of your gateways. A rejected gateway fails open
            or closed, as configured. Find the caller's address and the cause in the log. Then fix the
            caller's certificate, token or TLS settings, or raise --max-connections.
      - alert: SluicePolicyRefused
        expr: sluice_policy_last_reload_successful == 0
        labels: {severity: ticket}
        annotations:
          summary: "The policy file or an --envoy-config file on {{ $labels.instance }} was rejected or is missing"
          description: >-
            The previous limits stay in effect, so customers see no change. A node can't restart with an
            invalid policy file. Find the error in the log or in `sluice status`. Then fix the file or restore
            the previous version.
      - alert: SluicePolicyLost
        expr: |
          sum by (job, namespace, service, instance, part) (increase(sluice_policy_losses_total{part=~"keys|require_known_keys|default_tier"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The new policy on {{ $labels.instance }} may be incomplete (lost: {{ $labels.part }})"
          description: >-
            Customers may be affected. The policy lost more than half of its keys, require_known_keys or its
            default tier. Keys may get the wrong tier or none, and revoked keys may be accepted. If the change
            was not intended, restore the previous policy file.
      - alert: SluiceTierErrors
        expr: |
          sum by (job, namespace, service, reason) (increase(sluice_tier_errors_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Checks are failing because the policy doesn't allow their tier, limits or meter ({{ $labels.reason }})"
          description: >-
            Customers may be affected. These requests get no decision, and gateways may let them through
            without a limit. Find the details in the nodes' logs. Then fix the caller, or add what is missing
            to the policy.
      - alert: SluicePoliciesDiffer
        expr: |
          count by (job, namespace, service) (count by (job, namespace, service, fingerprint) (sluice_policy_info)) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The nodes are using {{ $value }} different policies"
          description: >-
            Customers may get different limits depending on the node. Run `sluice status` to see which node
            has which policy. Then deploy the same policy and --envoy-config files to every node.
      - alert: SluiceRemovedTierInUse
        expr: max by (job, namespace, service) (sluice_key_lookup_removed_tier_in_use) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Customers still have a tier that was removed from the policy"
          description: >-
            Customers are not affected yet, but they get 503 as soon as a node or gateway restarts. Run
            `sluice status` to see the tier. Restore it in the policy, or move its customers to another tier.
      - alert: SluiceZoneMissing
        expr: max by (job, namespace, service) (sluice_members_without_zone) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "Zones are off for the whole cluster, because some nodes have no zone"
          description: >-
            Customers are not affected yet, but the outage of a zone can lose counts. Run `sluice status` to
            see the nodes, and restart them with --zone. On Kubernetes, label their machines and delete the pods.
      - alert: SluiceGatewayLimitingOff
        expr: sluice_gateway_limiting_off == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Rate limiting is still switched off in sluice gateway {{ $labels.instance }}"
          description: >-
            Requests through this gateway are neither limited nor counted. When the emergency is over, remove
            `limiting: off` from the gateway's configuration file.
      - alert: SluiceXDSRulesOld
        expr: sluice_xds_rules_outdated_seconds > 300
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} has not received current rules from the xDS server for over 5 minutes"
          description: >-
            If the node has older rules, it keeps using them. If the node has no rules, Envoy's calls to it
            fail and customers are affected. Run `sluice status` to see which case applies. Then check the xDS
            server and the connection to it.
      - alert: SluiceXDSRuleWrong
        expr: max by (job, namespace, service) (sluice_xds_wrong_rules) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The xDS server sent invalid rate limit rules"
          description: >-
            Only requests that match the invalid rules are affected. Each invalid rule keeps its previous
            version, or is skipped if it is new. Run `sluice status` to see the errors, and fix the rules at
            their source.
      - alert: SluiceCertificateExpires
        expr: |
          (sluice_certificate_expiry_timestamp_seconds - time()) >= 0
            and sluice_certificate_renew_by_timestamp_seconds < time()
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A certificate for the {{ $labels.port }} port of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: >-
            Customers are not affected until the certificate expires. After that, TLS connections on this port
            fail. Renew the certificate. If the CA certificate is the one that expires, replace the CA
            certificate.
      - alert: SluiceCertificateExpired
        expr: (time() - sluice_certificate_expiry_timestamp_seconds) > 0
        labels: {severity: page}
        annotations:
          summary: "A certificate for the {{ $labels.port }} port of {{ $labels.instance }} expired {{ $value | humanizeDuration }} ago"
          description: >-
            Customers are affected as soon as a caller reconnects, because new TLS connections on this port
            fail. Run `sluice status` to see which file has the certificate, and replace it. No restart is
            needed.
      - alert: SluiceCredentialFileRejected
        expr: sluice_credential_file_rejected == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A certificate, key or token file for the {{ $labels.port }} port of {{ $labels.instance }} was rejected"
          description: >-
            The previous contents stay in use, so customers see no change. But a token or CA that you meant to
            remove still works, and the process may not survive a restart. Find the error in `sluice status`,
            and fix the file.
      - alert: SluiceInternalError
        expr: |
          increase(sluice_calls_total{code="INTERNAL"}[10m]) > 0
            or (sluice_calls_total{code="INTERNAL"} unless sluice_calls_total{code="INTERNAL"} offset 10m)
        labels: {severity: ticket}
        annotations:
          summary: "A call to {{ $labels.instance }} failed with an internal error"
          description: >-
            The failed call got no decision. This error is a bug in Sluice. Find the error in the node's log,
            and include that log entry in a bug report.
