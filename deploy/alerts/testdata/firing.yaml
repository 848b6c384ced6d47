# These tests check that each alert fires when it should. healthy.yaml checks that none fires on a healthy cluster.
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
            exp_annotations:
              summary: "Prometheus can't scrape any Sluice node"
              description: >-
                Customers may be affected. If all nodes are down, gateways fail open or closed, as configured.
                Run `sluice status` first. If the nodes are healthy, check the scrape job's name, the network
                policy, and Prometheus's certificate and token.
      - eval_time: 6m
        alertname: SluiceNodeDown
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: sluice-0}
            exp_annotations:
              summary: "Prometheus can't scrape the Sluice node sluice-0"
              description: >-
                If only one node of a cluster is down, customers are not affected, because the other nodes
                take over. Run `sluice status` to confirm. Then read the node's log to find out why it
                stopped.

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
            exp_annotations:
              summary: "3% of rate limit requests get no decision"
              description: >-
                Customers are affected. Gateways fail open or closed for these requests, as configured. Run
                `sluice status` first. If the cluster is healthy, check whether the nodes are short of CPU.

  - name: a few requests without one, as when a node dies, wake nobody
    interval: 15s
    input_series:
      - {series: 'sluice_requests_total{job="sluice",instance="a",request="check",code="OK"}', values: '0+1000x40'}
      - {series: 'sluice_requests_total{job="sluice",instance="a",request="check",code="UNAVAILABLE"}', values: '0x10 40x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SluiceUndecided, exp_alerts: []}
      - {eval_time: 6m, alertname: SluiceUndecided, exp_alerts: []}

  - name: one node is overloaded, and another was paused once
    interval: 15s
    input_series:
      - {series: 'sluice_overload_refusals_total{job="sluice",instance="a",method="Check"}', values: '0+3000x40'}
      - {series: 'sluice_overload_refusals_total{job="sluice",instance="a",method="Forward"}', values: '0+150x40'}
      - {series: 'sluice_overload_refusals_total{job="sluice",instance="b",method="Check"}', values: '0x17 5000x22'}
    alert_rule_test:
      - eval_time: 5m
        alertname: SluiceOverloaded
        exp_alerts:
          - exp_labels: {severity: page, job: sluice, instance: a}
            exp_annotations:
              summary: "a is overloaded and rejects 210 calls a second"
              description: >-
                Customers are affected. Gateways fail open or closed for the rejected requests, as configured.
                Give the nodes more CPU, or add nodes. To find a flooding key, run `sluice top --by requests`.

  - name: a slow node serves, and the rejections that it causes are no overload
    interval: 15s
    input_series:
      - {series: 'sluice_slow{job="sluice",instance="c"}', values: '1x40'}
      - {series: 'sluice_slow_late_probes_ratio{job="sluice",instance="c"}', values: '0.6x40'}
      - {series: 'sluice_overload_refusals_total{job="sluice",instance="a"}', values: '0+150x40'}
      - {series: 'sluice_overload_refusals_total{job="sluice",instance="c"}', values: '0+150x40'}
      - {series: 'sluice_set_aside{job="sluice",instance="c"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 6m, alertname: SluiceOverloaded, exp_alerts: []}
      - {eval_time: 6m, alertname: SluiceNodeSetAside, exp_alerts: []}
      - eval_time: 3m
        alertname: SluiceNodeSlow
        exp_alerts:
          - exp_labels: {severity: page, job: sluice, instance: c}
            exp_annotations:
              summary: "Node c answers 60% of probes late, and is not set aside"
              description: >-
                Customers may be affected, because the node still leads its keys. Run `sluice status` to see
                why it can't be set aside. Check its machine for CPU throttling, busy neighbors, swapping and
                packet loss. If the other nodes can take its load, stop the node with SIGTERM.

  - name: a slow node is set aside with a short break, and another is overloaded
    interval: 15s
    input_series:
      - {series: 'sluice_slow{job="sluice",instance="c"}', values: '1x40'}
      - {series: 'sluice_slow_late_probes_ratio{job="sluice",instance="c"}', values: '0.6x40'}
      - {series: 'sluice_overload_refusals_total{job="sluice",instance="a"}', values: '0+150x40'}
      - {series: 'sluice_overload_refusals_total{job="sluice",instance="c"}', values: '0+150x40'}
      - {series: 'sluice_set_aside{job="sluice",instance="c"}', values: '1x8 0 1x30'}
    alert_rule_test:
      - {eval_time: 6m, alertname: SluiceNodeSlow, exp_alerts: []}
      - eval_time: 6m
        alertname: SluiceNodeSetAside
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: c}
            exp_annotations:
              summary: "Node c is set aside, because it answered up to 60% of probes late"
              description: >-
                Customers are not affected, because the other nodes lead its keys. Only callers that can't
                avoid the node, such as nginx, still see its delays. Check its machine for CPU throttling,
                busy neighbors, swapping and packet loss. The node returns by itself once it is well.
      - eval_time: 6m
        alertname: SluiceOverloaded
        exp_alerts:
          - exp_labels: {severity: page, job: sluice, instance: a}
            exp_annotations:
              summary: "a is overloaded and rejects 10 calls a second"
              description: >-
                Customers are affected. Gateways fail open or closed for the rejected requests, as configured.
                Give the nodes more CPU, or add nodes. To find a flooding key, run `sluice top --by requests`.

  - name: a node that is set aside for a minute needs nobody
    interval: 15s
    input_series:
      - {series: 'sluice_slow_late_probes_ratio{job="sluice",instance="c"}', values: '0.6 0x40'}
      - {series: 'sluice_set_aside{job="sluice",instance="c"}', values: '1x4 0x36'}
    alert_rule_test:
      - {eval_time: 2m, alertname: SluiceNodeSetAside, exp_alerts: []}
      - {eval_time: 6m, alertname: SluiceNodeSetAside, exp_alerts: []}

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
            exp_annotations:
              summary: "75% of requests to sluice gateway get no rate limit decision"
              description: >-
                Customers are affected. The gateway either returns 503 for these requests or lets them through
                without a check. Read the gateway's log to see why it gets no decisions. Then run `sluice
                status`.

  - name: one gateway dies, and later the other
    interval: 15s
    input_series:
      - {series: 'up{job="sluice-gateway",instance="a"}', values: '1x4 0x400'}
      - {series: 'up{job="sluice-gateway",instance="b"}', values: '1x40 0x364'}
      - {series: 'sluice_gateway_limiting_off{job="sluice-gateway",instance="a"}', values: '0x4 stale'}
      - {series: 'sluice_gateway_limiting_off{job="sluice-gateway",instance="b"}', values: '0x40 stale'}
    alert_rule_test:
      - {eval_time: 9m, alertname: SluiceGatewaysAbsent, exp_alerts: []}
      - eval_time: 9m
        alertname: SluiceGatewayDown
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice-gateway, instance: a}
            exp_annotations:
              summary: "Prometheus can't scrape the gateway a"
              description: >-
                Customers are not affected if your load balancer sends their requests to the other gateways.
                Read the gateway's log to find out why it stopped.
      - eval_time: 13m
        alertname: SluiceGatewaysAbsent
        exp_alerts: &gatewaysAbsent
          - exp_labels: {severity: page, job: sluice-gateway}
            exp_annotations:
              summary: "Prometheus can't scrape any instance of sluice gateway"
              description: >-
                Customers are probably affected, because your API is unreachable if all gateways are down. Send
                a request to your API, and read the gateways' logs. If you removed the gateways on purpose,
                remove their scrape job too. The alert then ends within an hour.
      - {eval_time: 95m, alertname: SluiceGatewaysAbsent, exp_alerts: *gatewaysAbsent}

  - name: all pods of the gateway vanish
    interval: 15s
    input_series:
      - {series: 'up{job="sluice-gateway",instance="a"}', values: '1x8 stale'}
      - {series: 'sluice_gateway_limiting_off{job="sluice-gateway",instance="a"}', values: '0x8 stale'}
    alert_rule_test:
      - {eval_time: 5m, alertname: SluiceGatewaysAbsent, exp_alerts: *gatewaysAbsent}
      - {eval_time: 65m, alertname: SluiceGatewaysAbsent, exp_alerts: []}

  - name: a rollout replaces the only pod of the gateway
    interval: 15s
    input_series:
      - {series: 'sluice_gateway_limiting_off{job="sluice-gateway",instance="old"}', values: '0x8 stale'}
      - {series: 'sluice_gateway_limiting_off{job="sluice-gateway",instance="new"}', values: '_x11 0x40'}
    alert_rule_test:
      - {eval_time: 5m, alertname: SluiceGatewaysAbsent, exp_alerts: []}
      - {eval_time: 10m, alertname: SluiceGatewaysAbsent, exp_alerts: []}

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
            exp_annotations:
              summary: "Rate limiting is still switched off in sluice gateway a"
              description: >-
                Requests through this gateway are neither limited nor counted. When the emergency is over,
                remove `limiting: off` from the gateway's configuration file.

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
            exp_annotations:
              summary: "Only 1000 of 1021 partitions are being served"
              description: >-
                Customers are probably affected. Requests for keys in the other partitions get no decision.
                This alert also fires when Prometheus can't scrape a running node. Run `sluice status` first.
                Start any missing nodes, and check the network between the nodes.
      - eval_time: 4m
        alertname: SluiceUncopied
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations:
              summary: "521 partitions have no replica"
              description: >-
                Customers are not affected yet. If a node that holds these partitions crashes, their counts
                can be lost. Run `sluice status`, and start any missing nodes.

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
            exp_annotations:
              summary: "The cluster is split, and a node sees only 2 of the running nodes"
              description: >-
                Customers may be affected. Each side of the split can give a key its full limit. A side with
                fewer nodes than --min-members makes no decisions. Check that the nodes can reach each other
                on ports 7071 (TCP) and 7946 (TCP and UDP). Then search the logs for rejected nodes. The sides
                rejoin automatically.

  - name: the table is full for checks
    interval: 15s
    input_series:
      - {series: 'sluice_decisions_total{job="sluice",instance="a",tier="free",reason="table_full",exactness="exact"}', values: '0+30x40'}
    alert_rule_test:
      - eval_time: 4m
        alertname: SluiceTableFull
        exp_alerts:
          - exp_labels: {severity: page, job: sluice}
            exp_annotations:
              summary: "The key table or the memory for leases is full, and 2 requests per second are denied as a result"
              description: &TableFull >-
                Customers may be affected. New keys or new runs are denied, and sluice status says whose. If the
                traffic is legitimate, raise --max-keys or --max-lease-mib, and the nodes' memory. If someone
                is sending random keys, block the sender in front of the gateway.

  - name: the table is full for runs
    interval: 15s
    input_series:
      - {series: 'sluice_acquisitions_total{job="sluice",instance="a",tier="free",reason="table_full",exactness="exact"}', values: '0+15x40'}
      - {series: 'sluice_customers_lack_room{job="sluice",instance="a"}', values: '0x40'}
      - {series: 'sluice_customers_lack_room{job="sluice",instance="b"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SluiceTableFlooded, exp_alerts: []}
      - eval_time: 4m
        alertname: SluiceTableFull
        exp_alerts:
          - exp_labels: {severity: page, job: sluice}
            exp_annotations:
              summary: "The key table or the memory for leases is full, and 1 requests per second are denied as a result"
              description: *TableFull

  - name: the table is full only for addresses and unknown keys
    interval: 15s
    input_series:
      - {series: 'sluice_decisions_total{job="sluice",instance="a",tier="free",reason="table_full",exactness="exact"}', values: '0+30x40'}
      - {series: 'sluice_customers_lack_room{job="sluice",instance="a"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SluiceTableFull, exp_alerts: []}
      - eval_time: 4m
        alertname: SluiceTableFlooded
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations:
              summary: "2 requests per second from new addresses or unknown keys are denied for lack of room"
              description: >-
                Customers are not affected, but new visitors without a known key are. Block the sender of the
                flood in front of the gateway. If the traffic is legitimate, raise --max-keys or --max-lease-mib.

  - name: decisions are not exact
    interval: 15s
    input_series:
      - {series: 'sluice_decisions_total{job="sluice",instance="a",tier="free",reason="allowed",exactness="degraded"}', values: '0+30x100'}
      - {series: 'sluice_decisions_total{job="sluice",instance="b",tier="free",reason="allowed",exactness="recovering"}', values: '0+15x300'}
      - {series: 'sluice_rounds_total{job="sluice",instance="b",purpose="promote",result="won"}', values: '0 170x299'}
      - {series: 'sluice_lost_partitions_total{job="sluice",instance="a"}', values: '0 341x99'}
      - {series: 'sluice_table_full{job="sluice",instance="a"}', values: '0x100'}
    alert_rule_test:
      - eval_time: 4m
        alertname: SluiceDegraded
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations:
              summary: "2 decisions per second are based on incomplete counts"
              description: &Degraded >-
                Requests still get decisions, but some keys can exceed their limits. Either counts were lost,
                or the key table is full. Run `sluice status`, and start any missing nodes. After a loss, the
                alert ends when you run `sluice usage accept`, or when the longest window has passed.
      - {eval_time: 10m, alertname: SluiceRecovering, exp_alerts: []}
      - eval_time: 18m
        alertname: SluiceRecovering
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations:
              summary: "Decisions have relied on counts recovered after a node failure for 15 minutes"
              description: >-
                Requests still get decisions, but a key can slightly exceed its limit after each node failure.
                Check whether nodes keep crashing or freezing. The alert ends an hour after the last failover.
                Decisions stay marked as recovering until you run `sluice usage accept`, or their window has passed.
      - {eval_time: 65m, alertname: SluiceRecovering, exp_alerts: []}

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
            exp_annotations:
              summary: "2 decisions per second are based on incomplete counts"
              description: *Degraded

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
            exp_annotations:
              summary: "2 decisions per second are based on incomplete counts"
              description: *Degraded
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
            exp_annotations:
              summary: "The slowest 1% of checks take longer than 66ms"
              description: &Slow >-
                Customers may see slower responses, and gateways may time out while they wait for a decision.
                Check first whether the nodes are short of CPU or throttled. Then check the network between
                the nodes, and the speed of key lookups.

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
            exp_annotations:
              summary: "The slowest 1% of checks take longer than 66ms"
              description: *Slow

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
            exp_annotations:
              summary: "The replicas of the partitions on a are 150ms behind"
              description: >-
                Customers may be affected soon. When the lag reaches 200 ms, calls for these partitions have
                to wait. Check the nodes' CPU and the network between them.
      - eval_time: 3m
        alertname: SluiceDataDirBehind
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations:
              summary: "Node a has not written counts to disk for 40s"
              description: >-
                Customers are not affected yet. If all nodes stop now, recent counts can be lost. Check
                whether the disk of --data-dir is full, read-only or slow. `sluice status` shows the error.
      - eval_time: 3m
        alertname: SluiceDataDirDamaged
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations:
              summary: "Node a found damaged files in --data-dir when it started"
              description: >-
                Requests still get decisions. The disk may have been full or failing, or a file is incomplete. Run
                `sluice status`. If it says "not healthy", some keys' usage may be wrong, and it gives the fix.
      - {eval_time: 9m, alertname: SluiceCountsUnsent, exp_alerts: []}
      - eval_time: 12m
        alertname: SluiceCountsUnsent
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations:
              summary: "Node a has not handed over counts for partitions that it used to hold"
              description: >-
                Requests still get decisions, but some keys can exceed their limits until the counts arrive.
                Run `sluice status`, and start any missing nodes.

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
            exp_annotations:
              summary: "5% of the calls that a forwards to other nodes fail"
              description: >-
                Customers may be affected, because these calls can end without a decision. Run `sluice
                status`, and check that the nodes can reach each other on port 7071.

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
            exp_annotations:
              summary: "Node a saw the cluster's membership change 60 times in 15 minutes"
              description: >-
                Customers may see short delays. Nodes keep restarting, or they wrongly consider each other
                down. Check for restarts first. Then check the nodes' CPU and the gossip port 7946 (TCP and
                UDP).
      - {eval_time: 7m, alertname: SluiceRestarting, exp_alerts: []}
      - eval_time: 10m
        alertname: SluiceRestarting
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations:
              summary: "Node a has restarted 3 times in 30 minutes"
              description: >-
                Customers may see a short delay at each crash, while other nodes take over. Read the log of
                the previous process. Check whether the node ran out of memory or failed a liveness probe.
      - eval_time: 15m
        alertname: SluiceMemory
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a}
            exp_annotations:
              summary: "Node a is using 95% of its GOMEMLIMIT"
              description: >-
                Customers are not affected yet, but the node may slow down or run out of memory. Give the
                nodes more memory and raise GOMEMLIMIT, or add nodes.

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
            exp_annotations:
              summary: "Node a is running out of file descriptors"
              description: &FileDescriptors >-
                Customers may be affected. A node without free file descriptors can't accept new connections.
                Raise the open file limit (LimitNOFILE in systemd), or lower --max-connections.
          - exp_labels: {severity: page, job: sluice, instance: b}
            exp_annotations:
              summary: "Node b is running out of file descriptors"
              description: *FileDescriptors
      - {eval_time: 8m, alertname: SluiceCallersRefused, exp_alerts: []}
      - eval_time: 12m
        alertname: SluiceCallersRefused
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, port: grpc, reason: tls_version}
            exp_annotations:
              summary: "The grpc port keeps rejecting callers (tls_version)"
              description: >-
                Customers are affected if a rejected caller is one of your gateways. A rejected gateway fails
                open or closed, as configured. Find the caller's address and the cause in the log. Then fix
                the caller's certificate, token or TLS settings, or raise --max-connections.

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
            exp_annotations:
              summary: "Node a has not received current rules from the xDS server for over 5 minutes"
              description: >-
                If the node has older rules, it keeps using them. If the node has no rules, Envoy's calls to
                it fail and customers are affected. Run `sluice status` to see which case applies. Then check
                the xDS server and the connection to it.
      - {eval_time: 12m, alertname: SluiceXDSRulesOld, exp_alerts: []}
      - {eval_time: 1m, alertname: SluiceXDSRuleWrong, exp_alerts: []}
      - eval_time: 100m # once for all nodes, as long as the rule is wrong
        alertname: SluiceXDSRuleWrong
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations:
              summary: "The xDS server sent invalid rate limit rules"
              description: >-
                Only requests that match the invalid rules are affected. Each invalid rule keeps its previous
                version, or is skipped if it is new. Run `sluice status` to see the errors, and fix the rules
                at their source.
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
            exp_annotations:
              summary: "The policy file or an --envoy-config file on a was rejected or is missing"
              description: >-
                The previous limits stay in effect, so customers see no change. A node can't restart with an
                invalid policy file. Find the error in the log or in `sluice status`. Then fix the file or
                restore the previous version.
      - {eval_time: 108m, alertname: SluicePolicyRefused, exp_alerts: []}
      - {eval_time: 4m, alertname: SluicePolicyLost, exp_alerts: []}
      - eval_time: 8m
        alertname: SluicePolicyLost
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a, part: keys}
            exp_annotations:
              summary: "The new policy on a may be incomplete (lost: keys)"
              description: >-
                Customers may be affected. The policy lost more than half of its keys, require_known_keys or
                its default tier. Keys may get the wrong tier or none, and revoked keys may be accepted. If the
                change was not intended, restore the previous policy file.
      - {eval_time: 4m, alertname: SluiceTierErrors, exp_alerts: []}
      - eval_time: 8m
        alertname: SluiceTierErrors
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, reason: unknown}
            exp_annotations:
              summary: "Checks are failing because the policy doesn't allow their tier, limits or meter (unknown)"
              description: >-
                Customers may be affected. These requests get no decision, and gateways may let them through
                without a limit. Find the details in the nodes' logs. Then fix the caller, or add what is
                missing to the policy.
      - {eval_time: 4m, alertname: SluicePoliciesDiffer, exp_alerts: []}
      - eval_time: 8m
        alertname: SluicePoliciesDiffer
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations:
              summary: "The nodes are using 2 different policies"
              description: >-
                Customers may get different limits depending on the node. Run `sluice status` to see which
                node has which policy. Then deploy the same policy and --envoy-config files to every node.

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
            exp_annotations:
              summary: "A certificate for the grpc port of a expires in 1d 0h 0m 0s"
              description: >-
                Customers are not affected until the certificate expires. After that, TLS connections on this
                port fail. Renew the certificate. If the CA certificate is the one that expires, replace the
                CA certificate.

  - name: an expired certificate pages, and no longer counts as expiring
    interval: 15s
    input_series:
      - {series: 'sluice_certificate_expiry_timestamp_seconds{job="sluice",instance="a",port="grpc"}', values: '600x100'}
      - {series: 'sluice_certificate_renew_by_timestamp_seconds{job="sluice",instance="a",port="grpc"}', values: '0x100'}
    alert_rule_test:
      - {eval_time: 9m, alertname: SluiceCertificateExpired, exp_alerts: []}
      - eval_time: 8m
        alertname: SluiceCertificateExpires
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a, port: grpc}
            exp_annotations:
              summary: "A certificate for the grpc port of a expires in 2m 0s"
              description: >-
                Customers are not affected until the certificate expires. After that, TLS connections on this
                port fail. Renew the certificate. If the CA certificate is the one that expires, replace the
                CA certificate.
      - {eval_time: 11m, alertname: SluiceCertificateExpires, exp_alerts: []}
      - eval_time: 11m
        alertname: SluiceCertificateExpired
        exp_alerts:
          - exp_labels: {severity: page, job: sluice, instance: a, port: grpc}
            exp_annotations:
              summary: "A certificate for the grpc port of a expired 1m 0s ago"
              description: >-
                Customers are affected as soon as a caller reconnects, because new TLS connections on this
                port fail. Run `sluice status` to see which file has the certificate, and replace it. No
                restart is needed.

  - name: a credential file that is rejected until it is fixed
    interval: 1m
    input_series:
      - {series: 'sluice_credential_file_rejected{job="sluice",instance="a",port="grpc"}', values: '1x20 0x10'}
    alert_rule_test:
      - {eval_time: 2m, alertname: SluiceCredentialFileRejected, exp_alerts: []} # as between a certificate and its key
      - eval_time: 19m
        alertname: SluiceCredentialFileRejected
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice, instance: a, port: grpc}
            exp_annotations:
              summary: "A certificate, key or token file for the grpc port of a was rejected"
              description: >-
                The previous contents stay in use, so customers see no change. But a token or CA that you
                meant to remove still works, and the process may not survive a restart. Find the error in
                `sluice status`, and fix the file.
      - {eval_time: 23m, alertname: SluiceCredentialFileRejected, exp_alerts: []}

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
            exp_annotations:
              summary: "A call to a failed with an internal error"
              description: >-
                The failed call got no decision. This error is a bug in Sluice. Find the error in the node's
                log, and include that log entry in a bug report.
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
            exp_annotations:
              summary: "Key lookups on a are failing or running late"
              description: &KeyLookupFailing >-
                Customers may be affected. Cached keys keep working, but new keys may be denied. Plan changes
                and revocations are delayed. Check your application's lookup endpoint first. The log of this
                instance shows the cause. Don't restart nodes or gateways, because a restart empties the cache
                of keys.
          - exp_labels: {severity: page, job: sluice, instance: b}
            exp_annotations:
              summary: "Key lookups on b are failing or running late"
              description: *KeyLookupFailing
          - exp_labels: {severity: page, job: gateway, instance: g}
            exp_annotations:
              summary: "Key lookups on g are failing or running late"
              description: *KeyLookupFailing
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

  - name: the feed stops for ten minutes on a node and a gateway, and for two minutes on another node
    interval: 15s
    input_series:
      - {series: 'sluice_key_lookup_feed_lag_seconds{job="sluice",instance="a"}', values: '0+15x40 0.4x20'}
      - {series: 'sluice_key_lookup_feed_lag_seconds{job="sluice",instance="b"}', values: '0+15x8 0.4x52'}
      - {series: 'sluice_key_lookup_feed_lag_seconds{job="gateway",instance="g"}', values: '0+15x40 0.4x20'}
    alert_rule_test:
      - {eval_time: 2m, alertname: SluiceKeyFeedStopped, exp_alerts: []}
      - {eval_time: 4m, alertname: SluiceKeyFeedStopped, exp_alerts: []}
      - eval_time: 5m
        alertname: SluiceKeyFeedStopped
        exp_alerts:
          - exp_labels: {severity: page, job: sluice, instance: a}
            exp_annotations:
              summary: "The feed of key changes on a has stopped or is running late"
              description: &KeyFeedStopped >-
                Customers may be affected. Upgrades, suspensions and revocations take up to key_lookup.ttl instead
                of a second. Check your application's endpoint for key_lookup.changes_url. The log of this instance
                shows the cause. Sluice catches up by itself when the feed works again.
          - exp_labels: {severity: page, job: gateway, instance: g}
            exp_annotations:
              summary: "The feed of key changes on g has stopped or is running late"
              description: *KeyFeedStopped
      - {eval_time: 11m, alertname: SluiceKeyFeedStopped, exp_alerts: []}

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
            exp_annotations:
              summary: "Your application returned invalid entries for key lookups"
              description: &KeyLookupInvalid >-
                Only the keys with invalid entries are affected. A cached key keeps its previous entry, and a
                new key can't be verified. Find the key's hash and the invalid field in the log. A common
                cause is a tier that is missing from the policy.
                A key with an unknown status gets 503 even if it is cached.
          - exp_labels: {severity: ticket, job: gateway}
            exp_annotations:
              summary: "Your application returned invalid entries for key lookups"
              description: *KeyLookupInvalid
      - {eval_time: 15m, alertname: SluiceKeyLookupInvalid, exp_alerts: []}

  - name: customers have a removed tier for five minutes, and a node has no zone for forty
    interval: 1m
    input_series:
      - {series: 'sluice_key_lookup_removed_tier_in_use{job="sluice",instance="a"}', values: '0 1x5 0x50'}
      - {series: 'sluice_key_lookup_removed_tier_in_use{job="sluice",instance="b"}', values: '0x56'}
      - {series: 'sluice_members_without_zone{job="sluice",instance="a"}', values: '1x40 0x15'}
    alert_rule_test:
      - eval_time: 3m
        alertname: SluiceRemovedTierInUse
        exp_alerts:
          - exp_labels: {severity: page, job: sluice}
            exp_annotations:
              summary: "Customers still have a tier that was removed from the policy"
              description: >-
                Customers are not affected yet, but they get 503 as soon as a node or gateway restarts. Run
                `sluice status` to see the tier. Restore it in the policy, or move its customers to another tier.
      - {eval_time: 8m, alertname: SluiceRemovedTierInUse, exp_alerts: []}
      - {eval_time: 20m, alertname: SluiceZoneMissing, exp_alerts: []}
      - eval_time: 35m
        alertname: SluiceZoneMissing
        exp_alerts:
          - exp_labels: {severity: ticket, job: sluice}
            exp_annotations:
              summary: "Zones are off for the whole cluster, because some nodes have no zone"
              description: >-
                Customers are not affected yet, but the outage of a zone can lose counts. Run `sluice status` to
                see the nodes, and restart them with --zone. On Kubernetes, label their machines and delete the pods.
      - {eval_time: 45m, alertname: SluiceZoneMissing, exp_alerts: []}
