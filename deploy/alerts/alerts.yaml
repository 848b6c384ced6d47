# Alerts for Prometheus. What each means and what to do: docs/troubleshooting.md.
#
# A cluster is what has the same job, namespace and service; without the latter two, all that is
# scraped as job "sluice" is one cluster. severity: page wakes somebody, ticket waits for the morning.
groups:
  - name: sluice
    rules:
      - alert: SluiceAbsent
        expr: absent(up{job="sluice"} == 1)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: No node of Sluice can be scraped
      - alert: SluiceNodeDown
        expr: up{job="sluice"} == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.instance }} cannot be scraped
      - alert: SluiceUndecided
        expr: |
          sum by (job, namespace, service) (rate(sluice_requests_total{code=~"UNAVAILABLE|DEADLINE_EXCEEDED|INTERNAL|UNKNOWN"}[2m]))
            / sum by (job, namespace, service) (rate(sluice_requests_total[2m])) > 0.01
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests get no decision"
      - alert: SluiceGatewayUndecided
        expr: |
          sum by (job, namespace, service) (rate(sluice_gateway_requests_total{outcome="undecided"}[2m]) or rate(sluice_gateway_requests_total{code="service_unavailable"}[2m]))
            / sum by (job, namespace, service) (rate(sluice_gateway_requests_total[2m])) > 0.01
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to sluice gateway pass or fail without a decision"
      - alert: SluicePartitionsUndecided
        expr: |
          sum by (job, namespace, service) (sluice_partitions{state="held"})
            - sum by (job, namespace, service) (sluice_partitions{state="waiting"}) < 1021
        for: 1m
        labels: {severity: page}
        annotations:
          summary: Only {{ $value }} of 1,021 partitions have a holder that may decide
      - alert: SluiceSplit
        expr: |
          min by (job, namespace, service) (sluice_members)
            < count by (job, namespace, service) (sluice_members)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: A node sees only {{ $value }} members, though more are up
      - alert: SluiceTableFull
        expr: |
          sum by (job, namespace, service) (rate(sluice_decisions_total{reason="table_full"}[2m])) > 0
            or sum by (job, namespace, service) (rate(sluice_acquisitions_total{reason="table_full"}[2m])) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanize }} new keys a second are denied, as the table of keys is full"
      # "for" is longer than the rate's window, so a single failed request never fires it.
      - alert: SluiceKeyLookupFailing
        expr: |
          sum by (job, namespace, service, instance) (rate(sluice_key_lookup_requests_total{result="failed"}[2m]))
            / sum by (job, namespace, service, instance) (rate(sluice_key_lookup_requests_total[2m])) > 0.25
            or max by (job, namespace, service, instance) (sluice_key_lookup_refresh_lag_seconds) > 60
        for: 4m
        labels: {severity: page}
        annotations:
          summary: Key lookups of {{ $labels.instance }} fail or lag, so new keys may be denied and revocations arrive late
      - alert: SluiceKeyLookupInvalid
        expr: |
          sum by (job, namespace, service) (increase(sluice_key_lookup_keys_total{result="invalid"}[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: The application returns invalid entries, so their keys keep an old answer or can't be verified
      - alert: SluiceDegraded
        expr: |
          sum by (job, namespace, service) (rate(sluice_decisions_total{exactness="degraded"}[2m])) > 0
            and (sum by (job, namespace, service) (sluice_lost_partitions_total + sluice_table_full) > 0
              or sum by (job, namespace, service) (sluice_incomplete_partitions) > 0)
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} decisions a second lack counts"
      - alert: SluiceRecovering
        expr: |
          sum by (job, namespace, service) (rate(sluice_decisions_total{exactness="recovering"}[2m])) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Decisions are made from the copies of dead nodes again and again
      - alert: SluiceSlow
        expr: |
          histogram_quantile(0.99, sum by (job, namespace, service, le) (rate(sluice_call_duration_seconds_bucket{method=~"Check|CheckStream"}[5m]))) > 0.05
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: One check of a hundred takes longer than {{ $value | humanizeDuration }}
      - alert: SluiceUncopied
        expr: |
          sum by (job, namespace, service) (sluice_partitions{state="uncopied"}) > 0
            and max by (job, namespace, service) (sluice_members) > 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Nobody has a copy of {{ $value }} partitions
      - alert: SluiceCopyLag
        expr: sluice_copy_lag_seconds > 0.1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Copies of what {{ $labels.instance }} holds are {{ $value | humanizeDuration }} behind; at 200 ms it stops deciding
      - alert: SluiceCountsUnsent
        expr: sluice_unsent_remainders > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.instance }} has counts that no holder has taken over
      - alert: SluiceDataDirBehind
        expr: sluice_data_dir_lag_seconds > 30
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: The disk of {{ $labels.instance }} has taken no counts for {{ $value | humanizeDuration }}
      - alert: SluiceDataDirDamaged
        expr: sluice_data_dir_damaged == 1
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.instance }} could not read all counts on its disk when it started
      - alert: SluiceForwardsLost
        expr: |
          sum by (job, namespace, service, instance) (rate(sluice_forwards_total{result=~"unknown|failed"}[5m]))
            / sum by (job, namespace, service, instance) (rate(sluice_forwards_total[5m])) > 0.01
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls that {{ $labels.instance }} passes on are lost"
      - alert: SluiceMembersUnsteady
        expr: increase(sluice_view_changes_total[15m]) > 12
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The members that {{ $labels.instance }} sees have changed {{ $value | humanize }} times in 15 minutes
      - alert: SluiceRestarting
        expr: changes(process_start_time_seconds{job="sluice"}[30m]) > 2
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.instance }} has started {{ $value }} times in half an hour
      - alert: SluiceMemory
        expr: process_resident_memory_bytes{job="sluice"} / go_gc_gomemlimit_bytes > 0.9
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.instance }} takes {{ $value | humanizePercentage }} of its memory
      - alert: SluiceFileDescriptors
        expr: |
          sum by (job, namespace, service, instance) (increase(sluice_refused_connections_total{reason="not_accepted"}[10m])) > 0
            or sum by (job, namespace, service, instance) (process_open_fds{job="sluice"} / process_max_fds) > 0.9
        labels: {severity: page}
        annotations:
          summary: Node {{ $labels.instance }} runs out of file descriptors, and then takes no connection
      - alert: SluiceCallersRefused
        expr: |
          sum by (job, namespace, service, port, reason) (rate(sluice_refused_connections_total{reason!="not_accepted"}[5m])) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Port {{ $labels.port }} goes on refusing callers: {{ $labels.reason }}"
      - alert: SluicePolicyRefused
        expr: sluice_policy_last_reload_successful == 0
        labels: {severity: ticket}
        annotations:
          summary: The policy file of {{ $labels.instance }}, or one of --envoy-config, is refused or missing, and what it had before stays
      - alert: SluicePolicyLost
        expr: |
          sum by (job, namespace, service, instance, part) (increase(sluice_policy_losses_total{part=~"keys|require_known_keys"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: The new policy of {{ $labels.instance }} lacks {{ $labels.part }}, which the one before had
      - alert: SluiceTierErrors
        expr: |
          sum by (job, namespace, service, reason) (increase(sluice_tier_errors_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: Checks fail because of their tier or a meter ({{ $labels.reason }}); gateways may let these requests pass without a limit
      - alert: SluicePoliciesDiffer
        expr: |
          count by (job, namespace, service) (count by (job, namespace, service, fingerprint) (sluice_policy_info)) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Nodes go by {{ $value }} different policies
      - alert: SluiceGatewayLimitingOff
        expr: sluice_gateway_limiting_off == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Limiting is still switched off in the sluice gateway {{ $labels.instance }}
      - alert: SluiceXDSRulesOld
        expr: sluice_xds_rules_outdated_seconds > 300
        labels: {severity: ticket}
        annotations:
          summary: The xDS server does not give {{ $labels.instance }} its rules, so it has old ones or none
      - alert: SluiceXDSRuleWrong
        expr: max by (job, namespace, service) (sluice_xds_wrong_rules) > 0
        labels: {severity: ticket}
        annotations:
          summary: Rules of the xDS server are wrong, and stay as they were or are left out
      - alert: SluiceCertificateExpires
        expr: |
          (sluice_certificate_expiry_timestamp_seconds - time())
            and sluice_certificate_renew_by_timestamp_seconds < time()
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A certificate of port {{ $labels.port }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
      - alert: SluiceInternalError
        expr: |
          increase(sluice_calls_total{code="INTERNAL"}[10m]) > 0
            or (sluice_calls_total{code="INTERNAL"} unless sluice_calls_total{code="INTERNAL"} offset 10m)
        labels: {severity: ticket}
        annotations:
          summary: A bug of {{ $labels.instance }} kept a call from being decided
