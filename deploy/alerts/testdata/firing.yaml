# Each alert fires in what it is for. That it stays quiet otherwise is healthy.yaml's to show.
rule_files: [../alerts.yaml]
evaluation_interval: 15s
tests:
  - name: nothing is scraped
    interval: 15s
    input_series:
      - {series: 'up{job="sluice",instance="sluice-0"}', values: '1x8 0x40'}
      - {series: 'up{job="other",instance="a"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 2m, alertname: SluiceAbsent, exp_alerts: []}
      - eval_time: 6m
        alertname: SluiceAbsent
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: No node of Sluice can be scraped}
      - eval_time: 6m
        alertname: SluiceNodeDown
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: sluice-0}
            exp_annotations: {summary: Node sluice-0 cannot be scraped}

  - name: requests without a decision
    interval: 15s
    input_series:
      - {series: 'sluice_requests_total{job="sluice",instance="a",request="check",code="OK"}', values: '0+970x40'}
      - {series: 'sluice_requests_total{job="sluice",instance="b",request="check",code="UNAVAILABLE"}', values: '0+30x40'}
    alert_rule_test:
      - eval_time: 5m
        alertname: SluiceUndecided
        exp_alerts:
          - exp_labels: {severity: page, job: sluice}
            exp_annotations: {summary: 3% of requests get no decision}

  - name: a few requests without one, as when a node dies, wake nobody
    interval: 15s
    input_series:
      - {series: 'sluice_requests_total{job="sluice",instance="a",request="check",code="OK"}', values: '0+1000x40'}
      - {series: 'sluice_requests_total{job="sluice",instance="a",request="check",code="UNAVAILABLE"}', values: '0x10 40x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SluiceUndecided, exp_alerts: []}
      - {eval_time: 6m, alertname: SluiceUndecided, exp_alerts: []}

  - name: gateways reach no node
    interval: 15s
    input_series:
      - {series: 'sluice_gateway_requests_total{job="gateway",instance="a",outcome="passed",code=""}', values: '0+90x8 720x32'}
      - {series: 'sluice_gateway_requests_total{job="gateway",instance="a",outcome="undecided",code=""}', values: '_x8 0+60x32'}
      - {series: 'sluice_gateway_requests_total{job="gateway",instance="b",outcome="refused",code="service_unavailable"}', values: '_x8 0+15x32'}
      - {series: 'sluice_gateway_requests_total{job="gateway",instance="b",outcome="refused",code="rate_limited"}', values: '0+25x40'}
    alert_rule_test:
      - {eval_time: 2m, alertname: SluiceGatewayUndecided, exp_alerts: []}
      - eval_time: 8m
        alertname: SluiceGatewayUndecided
        exp_alerts:
          - exp_labels: {severity: page, job: gateway}
            exp_annotations: {summary: 75% of the requests to sluice gateway pass or fail without a decision}

  - name: limiting stays switched off in one gateway
    interval: 1m
    input_series:
      - {series: 'sluice_gateway_limiting_off{job="gateway",instance="a"}', values: '1x20'}
      - {series: 'sluice_gateway_limiting_off{job="gateway",instance="b"}', values: '1x5 0x15'}
    alert_rule_test:
      - {eval_time: 10m, alertname: SluiceGatewayLimitingOff, exp_alerts: []}
      - eval_time: 16m
        alertname: SluiceGatewayLimitingOff
        exp_alerts:
          - exp_labels: {severity: ticket, job: gateway, instance: a}
            exp_annotations: {summary: Limiting is still switched off in the sluice gateway a}

  - name: partitions wait for permits, and one node's have no copy
    interval: 15s
    input_series:
      - {series: 'sluice_partitions{job="sluice",instance="a",state="held"}', values: '521x40'}
      - {series: 'sluice_partitions{job="sluice",instance="b",state="held"}', values: '500x40'}
      - {series: 'sluice_partitions{job="sluice",instance="a",state="waiting"}', values: '0x4 21x36'}
      - {series: 'sluice_partitions{job="sluice",instance="b",state="waiting"}', values: '0x40'}
      - {series: 'sluice_partitions{job="sluice",instance="a",state="uncopied"}', values: '521x40'}
      - {series: 'sluice_members{job="sluice",instance="a"}', values: '2x40'}
    alert_rule_test:
      - {eval_time: 1m, alertname: SluicePartitionsUndecided, exp_alerts: []}
      - eval_time: 4m
        alertname: SluicePartitionsUndecided
        exp_alerts:
          - exp_labels: {severity: page, job: sluice}
            exp_annotations: {summary: 'Only 1000 of 1,021 partitions have a holder that may decide'}
      - eval_time: 4m
        alertname: SluiceUncopied
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: Nobody has a copy of 521 partitions}

  - name: one node has no copies to make
    interval: 15s
    input_series:
      - {series: 'sluice_partitions{job="sluice",instance="a",state="uncopied"}', values: '1021x40'}
      - {series: 'sluice_members{job="sluice",instance="a"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 8m, alertname: SluiceUncopied, exp_alerts: []}
      - {eval_time: 8m, alertname: SluiceSplit, exp_alerts: []}

  - name: two and two see each other
    interval: 15s
    input_series:
      - {series: 'sluice_members{job="sluice",namespace="x",instance="a"}', values: '4x4 2x40'}
      - {series: 'sluice_members{job="sluice",namespace="x",instance="b"}', values: '4x4 2x40'}
      - {series: 'sluice_members{job="sluice",namespace="x",instance="c"}', values: '4x4 2x40'}
      - {series: 'sluice_members{job="sluice",namespace="x",instance="d"}', values: '4x4 2x40'}
      # Another cluster, which is well.
      - {series: 'sluice_members{job="sluice",namespace="y",instance="a"}', values: '1x44'}
    alert_rule_test:
      - eval_time: 5m
        alertname: SluiceSplit
        exp_alerts:
          - exp_labels: {severity: page, job: sluice, namespace: x}
            exp_annotations: {summary: 'A node sees only 2 members, though more are up'}

  - name: the table is full for checks
    interval: 15s
    input_series:
      - {series: 'sluice_decisions_total{job="sluice",instance="a",tier="free",reason="table_full",exactness="exact"}', values: '0+30x40'}
    alert_rule_test:
      - eval_time: 4m
        alertname: SluiceTableFull
        exp_alerts:
          - exp_labels: {severity: page, job: sluice}
            exp_annotations: {summary: '2 new keys a second are denied, as the table of keys is full'}

  - name: the table is full for runs
    interval: 15s
    input_series:
      - {series: 'sluice_acquisitions_total{job="sluice",instance="a",tier="free",reason="table_full",exactness="exact"}', values: '0+15x40'}
    alert_rule_test:
      - eval_time: 4m
        alertname: SluiceTableFull
        exp_alerts:
          - exp_labels: {severity: page, job: sluice}
            exp_annotations: {summary: '1 new keys a second are denied, as the table of keys is full'}

  - name: decisions are not exact
    interval: 15s
    input_series:
      - {series: 'sluice_decisions_total{job="sluice",instance="a",tier="free",reason="allowed",exactness="degraded"}', values: '0+30x100'}
      - {series: 'sluice_decisions_total{job="sluice",instance="b",tier="free",reason="allowed",exactness="recovering"}', values: '0+15x100'}
      - {series: 'sluice_lost_partitions_total{job="sluice",instance="a"}', values: '0 341x99'}
      - {series: 'sluice_table_full{job="sluice",instance="a"}', values: '0x100'}
    alert_rule_test:
      - eval_time: 4m
        alertname: SluiceDegraded
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: 2 decisions a second lack counts}
      - {eval_time: 10m, alertname: SluiceRecovering, exp_alerts: []}
      - eval_time: 18m
        alertname: SluiceRecovering
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: Decisions are made from the copies of dead nodes again and again}

  - name: new keys are not counted, as the table is full and open
    interval: 15s
    input_series:
      - {series: 'sluice_decisions_total{job="sluice",instance="a",tier="free",reason="allowed",exactness="degraded"}', values: '0+30x40'}
      - {series: 'sluice_lost_partitions_total{job="sluice",instance="a"}', values: '0x40'}
      - {series: 'sluice_table_full{job="sluice",instance="a"}', values: '1x40'}
    alert_rule_test:
      - eval_time: 4m
        alertname: SluiceDegraded
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: 2 decisions a second lack counts}

  - name: partitions have begun without the disk of a node
    interval: 15s
    input_series:
      - {series: 'sluice_decisions_total{job="sluice",instance="a",tier="free",reason="allowed",exactness="degraded"}', values: '0+30x40'}
      - {series: 'sluice_lost_partitions_total{job="sluice",instance="a"}', values: '0x40'}
      - {series: 'sluice_table_full{job="sluice",instance="a"}', values: '0x40'}
      - {series: 'sluice_incomplete_partitions{job="sluice",instance="a"}', values: '1021x20 0x20'}
    alert_rule_test:
      - eval_time: 4m
        alertname: SluiceDegraded
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: 2 decisions a second lack counts}
      - {eval_time: 8m, alertname: SluiceDegraded, exp_alerts: []}

  - name: after the first start nothing is amiss
    interval: 15s
    input_series:
      - {series: 'sluice_decisions_total{job="sluice",instance="a",tier="free",reason="allowed",exactness="degraded"}', values: '0+30x100'}
      - {series: 'sluice_lost_partitions_total{job="sluice",instance="a"}', values: '0x100'}
      - {series: 'sluice_table_full{job="sluice",instance="a"}', values: '0x100'}
    alert_rule_test:
      - {eval_time: 20m, alertname: SluiceDegraded, exp_alerts: []}

  - name: checks are slow
    interval: 15s
    input_series:
      - {series: 'sluice_call_duration_seconds_bucket{job="sluice",instance="a",method="Check",le="0.03"}', values: '0+90x100'}
      - {series: 'sluice_call_duration_seconds_bucket{job="sluice",instance="a",method="Check",le="0.07"}', values: '0+100x100'}
      - {series: 'sluice_call_duration_seconds_bucket{job="sluice",instance="a",method="Check",le="+Inf"}', values: '0+100x100'}
    alert_rule_test:
      - {eval_time: 9m, alertname: SluiceSlow, exp_alerts: []}
      - eval_time: 20m
        alertname: SluiceSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: One check of a hundred takes longer than 66ms}

  - name: the batches of Go clients are slow
    interval: 15s
    input_series:
      - {series: 'sluice_call_duration_seconds_bucket{job="sluice",instance="a",method="CheckStream",le="0.03"}', values: '0+90x100'}
      - {series: 'sluice_call_duration_seconds_bucket{job="sluice",instance="a",method="CheckStream",le="0.07"}', values: '0+100x100'}
      - {series: 'sluice_call_duration_seconds_bucket{job="sluice",instance="a",method="CheckStream",le="+Inf"}', values: '0+100x100'}
    alert_rule_test:
      - eval_time: 20m
        alertname: SluiceSlow
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: One check of a hundred takes longer than 66ms}

  - name: a copy lags, and counts are not taken over
    interval: 15s
    input_series:
      - {series: 'sluice_copy_lag_seconds{job="sluice",instance="a"}', values: '0.15x60'}
      - {series: 'sluice_unsent_remainders{job="sluice",instance="a"}', values: '3x60'}
      - {series: 'sluice_data_dir_lag_seconds{job="sluice",instance="a"}', values: '0x3 40x60'}
      - {series: 'sluice_data_dir_damaged{job="sluice",instance="a"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 3m
        alertname: SluiceCopyLag
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: 'Copies of what a holds are 150ms behind; at 200 ms it stops deciding'}
      - eval_time: 3m
        alertname: SluiceDataDirBehind
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: The disk of a has taken no counts for 40s}
      - eval_time: 3m
        alertname: SluiceDataDirDamaged
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: Node a could not read all counts on its disk when it started}
      - {eval_time: 9m, alertname: SluiceCountsUnsent, exp_alerts: []}
      - eval_time: 12m
        alertname: SluiceCountsUnsent
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: Node a has counts that no holder has taken over}

  - name: forwards are lost
    interval: 15s
    input_series:
      - {series: 'sluice_forwards_total{job="sluice",instance="a",result="decided"}', values: '0+95x60'}
      - {series: 'sluice_forwards_total{job="sluice",instance="a",result="unknown"}', values: '0+5x60'}
    alert_rule_test:
      - eval_time: 12m
        alertname: SluiceForwardsLost
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: 5% of the calls that a passes on are lost}

  - name: members come and go, a node restarts and fills its memory
    interval: 15s
    input_series:
      - {series: 'sluice_view_changes_total{job="sluice",instance="a"}', values: '0+1x200'}
      - {series: 'process_start_time_seconds{job="sluice",instance="a"}', values: '100x10 200x10 300x10 400x60'}
      - {series: 'process_resident_memory_bytes{job="sluice",instance="a"}', values: '950x200'}
      - {series: 'go_gc_gomemlimit_bytes{job="sluice",instance="a"}', values: '1000x200'}
    alert_rule_test:
      - eval_time: 30m
        alertname: SluiceMembersUnsteady
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: The members that a sees have changed 60 times in 15 minutes}
      - {eval_time: 7m, alertname: SluiceRestarting, exp_alerts: []}
      - eval_time: 10m
        alertname: SluiceRestarting
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: Node a has started 3 times in half an hour}
      - eval_time: 15m
        alertname: SluiceMemory
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: Node a takes 95% of its memory}

  - name: no limit of memory is no full one
    interval: 15s
    input_series:
      - {series: 'process_resident_memory_bytes{job="sluice",instance="a"}', values: '8e9x200'}
      - {series: 'go_gc_gomemlimit_bytes{job="sluice",instance="a"}', values: '9.223372036854776e+18x200'}
    alert_rule_test:
      - {eval_time: 30m, alertname: SluiceMemory, exp_alerts: []}

  - name: callers that are refused, and file descriptors
    interval: 15s
    input_series:
      - {series: 'sluice_refused_connections_total{job="sluice",instance="a",port="http",reason="not_accepted"}', values: '0x20 7x100'}
      - {series: 'sluice_refused_connections_total{job="sluice",instance="a",port="grpc",reason="tls_version"}', values: '0+1x120'}
      - {series: 'process_open_fds{job="sluice",instance="b"}', values: '100x20 950x100'}
      - {series: 'process_max_fds{job="sluice",instance="b"}', values: '1000x120'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SluiceFileDescriptors, exp_alerts: []}
      - eval_time: 8m
        alertname: SluiceFileDescriptors
        exp_alerts:
          - exp_labels: {severity: page, job: sluice, instance: a}
            exp_annotations: {summary: 'Node a runs out of file descriptors, and then takes no connection'}
          - exp_labels: {severity: page, job: sluice, instance: b}
            exp_annotations: {summary: 'Node b runs out of file descriptors, and then takes no connection'}
      - {eval_time: 8m, alertname: SluiceCallersRefused, exp_alerts: []}
      - eval_time: 12m
        alertname: SluiceCallersRefused
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, port: grpc, reason: tls_version}
            exp_annotations: {summary: 'Port grpc goes on refusing callers: tls_version'}

  - name: rules by xDS
    interval: 1m
    input_series:
      - {series: 'sluice_xds_rules_outdated_seconds{job="sluice",instance="a"}', values: '0+60x10 0x5'}
      - {series: 'sluice_xds_wrong_rules{job="sluice",instance="a"}', values: '0x2 1x100 0x5'}
      - {series: 'sluice_xds_wrong_rules{job="sluice",instance="b"}', values: '0x2 1x100 0x5'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SluiceXDSRulesOld, exp_alerts: []} # as while the gateway is replaced
      - eval_time: 7m
        alertname: SluiceXDSRulesOld
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: 'The xDS server does not give a its rules, so it has old ones or none'}
      - {eval_time: 12m, alertname: SluiceXDSRulesOld, exp_alerts: []}
      - {eval_time: 1m, alertname: SluiceXDSRuleWrong, exp_alerts: []}
      - eval_time: 100m # once for all nodes, as long as the rule is wrong
        alertname: SluiceXDSRuleWrong
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: 'Rules of the xDS server are wrong, and stay as they were or are left out'}
      - {eval_time: 106m, alertname: SluiceXDSRuleWrong, exp_alerts: []}

  - name: policies
    interval: 15s
    input_series:
      - {series: 'sluice_policy_last_reload_successful{job="sluice",instance="a"}', values: '1x20 0x400 1x20'}
      - {series: 'sluice_policy_losses_total{job="sluice",instance="a",part="keys"}', values: '0x20 1x100'}
      - {series: 'sluice_tier_errors_total{job="sluice",instance="a",reason="unknown"}', values: '0x20 1x100'}
      - {series: 'sluice_policy_info{job="sluice",instance="a",fingerprint="aa"}', values: '1x60'}
      - {series: 'sluice_policy_info{job="sluice",instance="b",fingerprint="bb"}', values: '1x60'}
      - {series: 'sluice_policy_info{job="sluice",instance="c",fingerprint="bb"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SluicePolicyRefused, exp_alerts: []}
      - eval_time: 100m # as long as the file is broken
        alertname: SluicePolicyRefused
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations: {summary: 'The policy file of a, or one of --envoy-config, is refused or missing, and what it had before stays'}
      - {eval_time: 108m, alertname: SluicePolicyRefused, exp_alerts: []}
      - {eval_time: 4m, alertname: SluicePolicyLost, exp_alerts: []}
      - eval_time: 8m
        alertname: SluicePolicyLost
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a, part: keys}
            exp_annotations: {summary: 'The new policy of a lacks keys, which the one before had'}
      - {eval_time: 4m, alertname: SluiceTierErrors, exp_alerts: []}
      - eval_time: 8m
        alertname: SluiceTierErrors
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, reason: unknown}
            exp_annotations: {summary: 'Checks fail because of their tier or a meter (unknown); gateways may let these requests pass without a limit'}
      - {eval_time: 4m, alertname: SluicePoliciesDiffer, exp_alerts: []}
      - eval_time: 8m
        alertname: SluicePoliciesDiffer
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: Nodes go by 2 different policies}

  - name: a certificate that should have been replaced
    interval: 15s
    input_series:
      - {series: 'sluice_certificate_expiry_timestamp_seconds{job="sluice",instance="a",port="grpc"}', values: '87000x100'}
      - {series: 'sluice_certificate_renew_by_timestamp_seconds{job="sluice",instance="a",port="grpc"}', values: '200x100'}
    alert_rule_test:
      - {eval_time: 5m, alertname: SluiceCertificateExpires, exp_alerts: []}
      - eval_time: 10m
        alertname: SluiceCertificateExpires
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a, port: grpc}
            exp_annotations: {summary: A certificate of port grpc of a expires in 1d 0h 0m 0s}

  - name: the first internal error counts, though its series was not there before
    interval: 15s
    input_series:
      - {series: 'sluice_calls_total{job="sluice",instance="a",method="Check",code="INTERNAL"}', values: '_x20 1x100'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SluiceInternalError, exp_alerts: []}
      - eval_time: 8m
        alertname: SluiceInternalError
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a, method: Check, code: INTERNAL}
            exp_annotations: {summary: A bug of a kept a call from being decided}
      - {eval_time: 20m, alertname: SluiceInternalError, exp_alerts: []}

  - name: all lookups of a node fail, another node's refreshes lag, and half of a gateway's lookups fail
    interval: 15s
    input_series:
      - {series: 'sluice_key_lookup_requests_total{job="sluice",instance="a",result="ok"}', values: '100x40 115+15x20'}
      - {series: 'sluice_key_lookup_requests_total{job="sluice",instance="a",result="failed"}', values: '0+15x40 600x20'}
      - {series: 'sluice_key_lookup_requests_total{job="sluice",instance="b",result="ok"}', values: '0+15x60'}
      - {series: 'sluice_key_lookup_requests_total{job="sluice",instance="b",result="failed"}', values: '0x60'}
      - {series: 'sluice_key_lookup_refresh_lag_seconds{job="sluice",instance="b"}', values: '90x40 0x20'}
      - {series: 'sluice_key_lookup_requests_total{job="gateway",instance="g",result="ok"}', values: '0+15x60'}
      - {series: 'sluice_key_lookup_requests_total{job="gateway",instance="g",result="failed"}', values: '0+15x40 600x20'}
    alert_rule_test:
      - {eval_time: 3m, alertname: SluiceKeyLookupFailing, exp_alerts: []}
      - eval_time: 5m
        alertname: SluiceKeyLookupFailing
        exp_alerts:
          - exp_labels: {severity: page, job: sluice, instance: a}
            exp_annotations: {summary: "Key lookups of a fail or lag, so new keys may be denied and revocations arrive late"}
          - exp_labels: {severity: page, job: sluice, instance: b}
            exp_annotations: {summary: "Key lookups of b fail or lag, so new keys may be denied and revocations arrive late"}
          - exp_labels: {severity: page, job: gateway, instance: g}
            exp_annotations: {summary: "Key lookups of g fail or lag, so new keys may be denied and revocations arrive late"}
      - {eval_time: 13m, alertname: SluiceKeyLookupFailing, exp_alerts: []}

  - name: one failed lookup on an idle node, and an application that is down for a minute, wake nobody
    interval: 15s
    input_series:
      - {series: 'sluice_key_lookup_requests_total{job="sluice",instance="a",result="ok"}', values: '0x4 1x56'}
      - {series: 'sluice_key_lookup_requests_total{job="sluice",instance="a",result="failed"}', values: '0x4 1x56'}
      - {series: 'sluice_key_lookup_requests_total{job="sluice",instance="b",result="ok"}', values: '0+1x4 4x3 5+1x50'}
      - {series: 'sluice_key_lookup_requests_total{job="sluice",instance="b",result="failed"}', values: '0x4 30+30x3 120x50'}
      - {series: 'sluice_key_lookup_refresh_lag_seconds{job="sluice",instance="b"}', values: '0x4 15+15x3 0x50'}
    alert_rule_test:
      - {eval_time: 2m, alertname: SluiceKeyLookupFailing, exp_alerts: []}
      - {eval_time: 3m, alertname: SluiceKeyLookupFailing, exp_alerts: []}
      - {eval_time: 4m, alertname: SluiceKeyLookupFailing, exp_alerts: []}
      - {eval_time: 5m15s, alertname: SluiceKeyLookupFailing, exp_alerts: []}
      - {eval_time: 6m, alertname: SluiceKeyLookupFailing, exp_alerts: []}
      - {eval_time: 8m, alertname: SluiceKeyLookupFailing, exp_alerts: []}

  - name: a flood of unknown keys fires nothing, though their pending lookups are denied
    interval: 15s
    input_series:
      - {series: 'sluice_key_lookup_requests_total{job="gateway",instance="g",result="ok"}', values: '0+600x40'}
      - {series: 'sluice_key_lookup_requests_total{job="gateway",instance="g",result="failed"}', values: '0x40'}
      - {series: 'sluice_key_lookup_refresh_lag_seconds{job="gateway",instance="g"}', values: '2x40'}
      - {series: 'sluice_key_lookup_keys_total{job="gateway",instance="g",result="unknown"}', values: '0+200000x40'}
      - {series: 'sluice_key_lookup_keys_total{job="gateway",instance="g",result="dropped"}', values: '0+100000x40'}
      - {series: 'sluice_key_lookup_keys_total{job="gateway",instance="g",result="invalid"}', values: '0x40'}
      - {series: 'sluice_gateway_requests_total{job="gateway",instance="g",outcome="passed",code=""}', values: '0+1000x40'}
      - {series: 'sluice_gateway_requests_total{job="gateway",instance="g",outcome="refused",code="lookup_pending"}', values: '0+290000x40'}
      - {series: 'sluice_decisions_total{job="sluice",instance="a",reason="lookup_pending",exactness="exact"}', values: '0+290000x40'}
    alert_rule_test:
      - {eval_time: 9m, alertname: SluiceKeyLookupFailing, exp_alerts: []}
      - {eval_time: 9m, alertname: SluiceKeyLookupInvalid, exp_alerts: []}
      - {eval_time: 9m, alertname: SluiceGatewayUndecided, exp_alerts: []}
      - {eval_time: 9m, alertname: SluiceTableFull, exp_alerts: []}

  - name: the application returns an invalid entry
    interval: 15s
    input_series:
      - {series: 'sluice_key_lookup_keys_total{job="sluice",instance="a",result="invalid"}', values: '0x8 1x80'}
      - {series: 'sluice_key_lookup_keys_total{job="gateway",instance="g",result="invalid"}', values: '0x8 1x80'}
    alert_rule_test:
      - {eval_time: 2m, alertname: SluiceKeyLookupInvalid, exp_alerts: []}
      - eval_time: 4m
        alertname: SluiceKeyLookupInvalid
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations: {summary: "The application returns invalid entries, so their keys keep an old answer or can't be verified"}
          - exp_labels: {severity: ticket, job: gateway}
            exp_annotations: {summary: "The application returns invalid entries, so their keys keep an old answer or can't be verified"}
      - {eval_time: 15m, alertname: SluiceKeyLookupInvalid, exp_alerts: []}
