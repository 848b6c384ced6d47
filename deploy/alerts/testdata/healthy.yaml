# Recorded by make alerts-healthy; see main.go.
rule_files:
    - ../alerts.yaml
evaluation_interval: 15s
tests:
    - name: three nodes that are well
      interval: 15s
      input_series:
        - series: up{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 1x160
        - series: up{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 1x160
        - series: up{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 1x160
        - series: go_gc_gomemlimit_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 1.073741824e+09x160
        - series: go_gc_gomemlimit_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 1.073741824e+09x160
        - series: go_gc_gomemlimit_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 1.073741824e+09x160
        - series: process_max_fds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 20000x160
        - series: process_max_fds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 20000x160
        - series: process_max_fds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 20000x160
        - series: process_open_fds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 32x160
        - series: process_open_fds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32
            32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33
            32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32
            33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32
            32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32
            32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32 33 32
            32 32 32 33 32 32 32 32 33 32 32 32 32 33 32 32 32 32
        - series: process_open_fds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 32x160
        - series: process_resident_memory_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07
            5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07
            6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07
            6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07
            7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07
            7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07
            5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07
            6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07
            6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07
            7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07
            7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07
            5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07
            6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07
            6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07
            7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07
            7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07
            5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07
            6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07
            6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07
            7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07
            7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07
            5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07
            6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07
            6.7125248e+07 7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07
            7.184384e+07 7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07
            7.5644928e+07 5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07
            5.9785216e+07 6.529024e+07 6.7125248e+07 7.184384e+07 7.5644928e+07
        - series: process_resident_memory_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07
            5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07
            6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07
            6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07
            7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07
            7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07
            5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07
            6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07
            6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07
            7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07
            7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07
            5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07
            6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07
            6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07
            7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07
            7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07
            5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07
            6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07
            6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07
            7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07
            7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07
            5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07
            6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07
            6.8194304e+07 7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07
            7.1733248e+07 7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07
            7.579648e+07 5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07
            5.9936768e+07 6.4917504e+07 6.8194304e+07 7.1733248e+07 7.579648e+07
        - series: process_resident_memory_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07
            6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07
            6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07
            6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07
            7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07
            7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07
            6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07
            6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07
            6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07
            7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07
            7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07
            6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07
            6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07
            6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07
            7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07
            7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07
            6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07
            6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07
            6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07
            7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07
            7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07
            6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07
            6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07
            6.7588096e+07 7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07
            7.243776e+07 7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07
            7.6107776e+07 6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07
            6.0510208e+07 6.588416e+07 6.7588096e+07 7.243776e+07 7.6107776e+07
        - series: process_start_time_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 1.79942859895e+09x160
        - series: process_start_time_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 1.79942859895e+09x160
        - series: process_start_time_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 1.79942859895e+09x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="allowed",tier="pro"}
          values: 10+7.5x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="concurrency_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="concurrency_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="concurrency_limited",tier="free"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="concurrency_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="allowed",tier="pro"}
          values: 0+2.75x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="concurrency_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="concurrency_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="concurrency_limited",tier="free"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="concurrency_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="recovering",reason="concurrency_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="recovering",reason="concurrency_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="recovering",reason="concurrency_limited",tier="free"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="recovering",reason="concurrency_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="allowed",tier="pro"}
          values: 10+7.5x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="concurrency_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="concurrency_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="concurrency_limited",tier="free"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="concurrency_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="allowed",tier="pro"}
          values: 0+2.5x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="concurrency_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="concurrency_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="concurrency_limited",tier="free"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="concurrency_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="recovering",reason="concurrency_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="recovering",reason="concurrency_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="recovering",reason="concurrency_limited",tier="free"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="recovering",reason="concurrency_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="allowed",tier="pro"}
          values: 10+7.5x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="concurrency_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="concurrency_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="concurrency_limited",tier="free"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="concurrency_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="allowed",tier="pro"}
          values: 0+2.5x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="concurrency_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="concurrency_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="concurrency_limited",tier="free"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="concurrency_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="recovering",reason="concurrency_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="recovering",reason="concurrency_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="recovering",reason="concurrency_limited",tier="free"}
          values: 0+0x160
        - series: sluice_acquisitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="recovering",reason="concurrency_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_admission_queued_calls{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_admission_queued_calls{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_admission_queued_calls{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="canceled",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="canceled",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="canceled",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="canceled",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="canceled",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="canceled",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="canceled",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="deadline",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="deadline",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="deadline",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="deadline",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="deadline",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="deadline",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="deadline",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="in_flight",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="in_flight",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="in_flight",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="in_flight",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="in_flight",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="in_flight",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="in_flight",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="leader",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="leader",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="leader",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="leader",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="leader",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="leader",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="leader",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="long_queue",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="long_queue",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="long_queue",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="long_queue",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="long_queue",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="long_queue",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="long_queue",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="memory",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="memory",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="memory",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="memory",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="memory",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="memory",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="memory",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="paused",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="paused",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="paused",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="paused",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="paused",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="paused",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="paused",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="queue_timeout",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="queue_timeout",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="queue_timeout",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="queue_timeout",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="queue_timeout",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="queue_timeout",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="queue_timeout",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="read_late",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="read_late",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="read_late",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="read_late",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="read_late",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="read_late",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="read_late",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="renewals",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="renewals",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="renewals",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="renewals",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="renewals",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="renewals",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",cause="renewals",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="canceled",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="canceled",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="canceled",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="canceled",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="canceled",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="canceled",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="canceled",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="deadline",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="deadline",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="deadline",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="deadline",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="deadline",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="deadline",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="deadline",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="in_flight",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="in_flight",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="in_flight",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="in_flight",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="in_flight",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="in_flight",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="in_flight",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="leader",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="leader",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="leader",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="leader",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="leader",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="leader",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="leader",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="long_queue",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="long_queue",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="long_queue",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="long_queue",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="long_queue",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="long_queue",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="long_queue",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="memory",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="memory",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="memory",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="memory",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="memory",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="memory",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="memory",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="paused",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="paused",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="paused",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="paused",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="paused",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="paused",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="paused",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="queue_timeout",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="queue_timeout",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="queue_timeout",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="queue_timeout",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="queue_timeout",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="queue_timeout",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="queue_timeout",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="read_late",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="read_late",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="read_late",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="read_late",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="read_late",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="read_late",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="read_late",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="renewals",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="renewals",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="renewals",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="renewals",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="renewals",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="renewals",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",cause="renewals",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="canceled",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="canceled",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="canceled",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="canceled",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="canceled",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="canceled",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="canceled",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="deadline",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="deadline",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="deadline",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="deadline",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="deadline",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="deadline",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="deadline",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="in_flight",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="in_flight",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="in_flight",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="in_flight",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="in_flight",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="in_flight",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="in_flight",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="leader",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="leader",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="leader",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="leader",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="leader",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="leader",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="leader",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="long_queue",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="long_queue",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="long_queue",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="long_queue",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="long_queue",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="long_queue",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="long_queue",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="memory",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="memory",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="memory",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="memory",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="memory",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="memory",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="memory",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="paused",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="paused",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="paused",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="paused",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="paused",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="paused",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="paused",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="queue_timeout",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="queue_timeout",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="queue_timeout",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="queue_timeout",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="queue_timeout",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="queue_timeout",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="queue_timeout",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="read_late",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="read_late",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="read_late",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="read_late",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="read_late",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="read_late",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="read_late",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="renewals",method="Acquire"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="renewals",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="renewals",method="Check"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="renewals",method="CheckAll"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="renewals",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="renewals",method="CheckStream"}
          values: 0+0x160
        - series: sluice_admission_rejections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",cause="renewals",method="Usage"}
          values: 0+0x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="+Inf"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.000131072"}
          values: 100+99.5x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.000262144"}
          values: 100+100x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.000524288"}
          values: 100+100x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.001048576"}
          values: 100+100x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.002097152"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.004194304"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.008388608"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.016777216"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.033554432"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.067108864"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.134217728"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.268435456"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="0.536870912"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="1.073741824"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="1.6384e-05"}
          values: 13+11.5x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="2.147483648"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="3.2768e-05"}
          values: 84+89.5x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="4.294967296"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="6.5536e-05"}
          values: 98+97.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",le="8.589934592"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="+Inf"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.000131072"}
          values: 100+98.5x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.000262144"}
          values: 100+99.75x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.000524288"}
          values: 100+100x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.001048576"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.002097152"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.004194304"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.008388608"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.016777216"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.033554432"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.067108864"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.134217728"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.268435456"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="0.536870912"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="1.073741824"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="1.6384e-05"}
          values: 14+10.75x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="2.147483648"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="3.2768e-05"}
          values: 83+89.5x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="4.294967296"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="6.5536e-05"}
          values: 99+97x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",le="8.589934592"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="+Inf"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.000131072"}
          values: 98+98.75x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.000262144"}
          values: 99+99.75x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.000524288"}
          values: 100+100x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.001048576"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.002097152"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.004194304"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.008388608"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.016777216"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.033554432"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.067108864"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.134217728"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.268435456"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="0.536870912"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="1.073741824"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="1.6384e-05"}
          values: 22+13.5x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="2.147483648"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="3.2768e-05"}
          values: 85+87.5x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="4.294967296"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="6.5536e-05"}
          values: 96+96.75x160
        - series: sluice_admission_wait_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",le="8.589934592"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 100+100.25x160
        - series: sluice_admission_wait_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0.002473824+0.00272659025x160
        - series: sluice_admission_wait_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0.002394711+0.0027471575x160
        - series: sluice_admission_wait_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0.002801495+0.0027938617499999995x160
        - series: sluice_build_info{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",go_version="go1.27.5",version="0.7.0"}
          values: 1x160
        - series: sluice_build_info{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",go_version="go1.27.5",version="0.7.0"}
          values: 1x160
        - series: sluice_build_info{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",go_version="go1.27.5",version="0.7.0"}
          values: 1x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="+Inf"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.000524288"}
          values: 1+0.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.001048576"}
          values: 7+6.5x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.002097152"}
          values: 9+9.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.004194304"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.008388608"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.016777216"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.033554432"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.067108864"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.134217728"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.268435456"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="0.536870912"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="1.073741824"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="2.147483648"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="4.294967296"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire",le="8.589934592"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="+Inf"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.000131072"}
          values: 0+5.5x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.000262144"}
          values: 0+5.75x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.000524288"}
          values: 9+24x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.001048576"}
          values: 73+64.5x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.002097152"}
          values: 89+87x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.004194304"}
          values: 90+89.75x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.008388608"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.016777216"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.033554432"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.067108864"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.134217728"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.268435456"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="0.536870912"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="1.073741824"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="2.147483648"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="4.294967296"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="6.5536e-05"}
          values: 0+1.75x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check",le="8.589934592"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="+Inf"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.000524288"}
          values: 1+0.5x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.001048576"}
          values: 9+4.75x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.002097152"}
          values: 10+8.5x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.004194304"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.008388608"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.016777216"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.033554432"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.067108864"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.134217728"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.268435456"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="0.536870912"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="1.073741824"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="2.147483648"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="4.294967296"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire",le="8.589934592"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="+Inf"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.000131072"}
          values: 0+7.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.000262144"}
          values: 0+7.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.000524288"}
          values: 20+24.75x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.001048576"}
          values: 79+66.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.002097152"}
          values: 88+85.75x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.004194304"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.008388608"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.016777216"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.033554432"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.067108864"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.134217728"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.268435456"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="0.536870912"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="1.073741824"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="2.147483648"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="4.294967296"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="6.5536e-05"}
          values: 0+3.5x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check",le="8.589934592"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="+Inf"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.000524288"}
          values: 0+2x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.001048576"}
          values: 7+7x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.002097152"}
          values: 9+9.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.004194304"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.008388608"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.016777216"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.033554432"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.067108864"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.134217728"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.268435456"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="0.536870912"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="1.073741824"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="2.147483648"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="4.294967296"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire",le="8.589934592"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="+Inf"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.000131072"}
          values: 0+9x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.000262144"}
          values: 0+9.75x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.000524288"}
          values: 21+28.75x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.001048576"}
          values: 74+72.5x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.002097152"}
          values: 87+88.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.004194304"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.008388608"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.016777216"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.033554432"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.067108864"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.134217728"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.268435456"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="0.536870912"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="1.073741824"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="2.147483648"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="4.294967296"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="6.5536e-05"}
          values: 0+5x160
        - series: sluice_call_duration_seconds_bucket{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check",le="8.589934592"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire"}
          values: 10+10.25x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check"}
          values: 90+90x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="CheckAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="CheckStream"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Release"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Renew"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Usage"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="CheckAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="CheckStream"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Release"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Renew"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Usage"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire"}
          values: 10+10x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check"}
          values: 90+90.25x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="CheckAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="CheckStream"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Release"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Renew"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_count{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Usage"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire"}
          values: 0.009961359+0.012381399750000001x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check"}
          values: 0.075990386+0.08023938375x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="CheckAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="CheckStream"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Release"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Renew"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Usage"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire"}
          values: 0.007767041+0.01207044125x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check"}
          values: 0.070927453+0.079370629x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="CheckAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="CheckStream"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Release"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Renew"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Usage"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire"}
          values: 0.009685161+0.00958612525x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check"}
          values: 0.073563532+0.071497557x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="CheckAll"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="CheckStream"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Release"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Renew"}
          values: 0+0x160
        - series: sluice_call_duration_seconds_sum{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Usage"}
          values: 0+0x160
        - series: sluice_calls_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",code="OK",method="Acquire"}
          values: 10+10.25x160
        - series: sluice_calls_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",code="OK",method="Check"}
          values: 90+90x160
        - series: sluice_calls_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",code="OK",method="Acquire"}
          values: 10+10x160
        - series: sluice_calls_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",code="OK",method="Check"}
          values: 90+90.25x160
        - series: sluice_calls_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",code="OK",method="Acquire"}
          values: 10+10x160
        - series: sluice_calls_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",code="OK",method="Check"}
          values: 90+90.25x160
        - series: sluice_copy_lag_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_copy_lag_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_copy_lag_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="admin"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="grpc"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="http"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="peer"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="admin"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="grpc"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="http"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="peer"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="admin"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="grpc"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="http"}
          values: "0x160"
        - series: sluice_credential_file_rejected{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="peer"}
          values: "0x160"
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="admin",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="admin",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="grpc",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="grpc",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="http",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="http",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="peer",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="peer",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="admin",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="admin",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="grpc",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="grpc",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="http",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="http",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="peer",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="peer",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="admin",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="admin",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="grpc",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="grpc",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="http",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="http",result="refused"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="peer",result="applied"}
          values: 0+0x160
        - series: sluice_credential_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="peer",result="refused"}
          values: 0+0x160
        - series: sluice_customers_lack_room{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_customers_lack_room{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_customers_lack_room{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_data_dir_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_data_dir_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_data_dir_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_data_dir_damaged{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_data_dir_damaged{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_data_dir_damaged{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_data_dir_failures_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0+0x160
        - series: sluice_data_dir_failures_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0+0x160
        - series: sluice_data_dir_failures_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0+0x160
        - series: sluice_data_dir_lag_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_data_dir_lag_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_data_dir_lag_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_data_dir_written_bytes_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0+0x160
        - series: sluice_data_dir_written_bytes_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0+0x160
        - series: sluice_data_dir_written_bytes_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="allowed",tier="free"}
          values: 90+52.5x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="rate_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="rate_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="rate_limited",tier="free"}
          values: 0+14.75x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="degraded",reason="rate_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="allowed",tier="free"}
          values: 0+14.25x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="rate_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="rate_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="rate_limited",tier="free"}
          values: 0+8.5x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="exact",reason="rate_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="recovering",reason="rate_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="recovering",reason="rate_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="recovering",reason="rate_limited",tier="free"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",exactness="recovering",reason="rate_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="allowed",tier="free"}
          values: 90+52.5x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="rate_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="rate_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="rate_limited",tier="free"}
          values: 0+14.75x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="degraded",reason="rate_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="allowed",tier="free"}
          values: 0+15.75x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="rate_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="rate_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="rate_limited",tier="free"}
          values: 0+7.25x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="exact",reason="rate_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="recovering",reason="rate_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="recovering",reason="rate_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="recovering",reason="rate_limited",tier="free"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",exactness="recovering",reason="rate_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="allowed",tier="free"}
          values: 90+52.5x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="rate_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="rate_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="rate_limited",tier="free"}
          values: 0+14.5x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="degraded",reason="rate_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="allowed",tier="free"}
          values: 0+15.75x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="rate_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="rate_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="rate_limited",tier="free"}
          values: 0+7.5x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="exact",reason="rate_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="recovering",reason="rate_limited",tier="(call)"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="recovering",reason="rate_limited",tier="enterprise"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="recovering",reason="rate_limited",tier="free"}
          values: 0+0x160
        - series: sluice_decisions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",exactness="recovering",reason="rate_limited",tier="pro"}
          values: 0+0x160
        - series: sluice_displaced_keys_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0+0x160
        - series: sluice_displaced_keys_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0+0x160
        - series: sluice_displaced_keys_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0+0x160
        - series: sluice_forwards_received_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 48+48x160
        - series: sluice_forwards_received_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 66+66x160
        - series: sluice_forwards_received_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 86+86.5x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",result="decided"}
          values: 76+76.25x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",result="failed"}
          values: 0+0x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",result="undecided"}
          values: 0+0x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",result="unknown"}
          values: 0+0x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",result="decided"}
          values: 67+67.25x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",result="failed"}
          values: 0+0x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",result="undecided"}
          values: 0+0x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",result="unknown"}
          values: 0+0x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",result="decided"}
          values: 57+57x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",result="failed"}
          values: 0+0x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",result="undecided"}
          values: 0+0x160
        - series: sluice_forwards_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",result="unknown"}
          values: 0+0x160
        - series: sluice_idempotency_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_idempotency_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_idempotency_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_idempotency_dropped_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0+0x160
        - series: sluice_idempotency_dropped_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0+0x160
        - series: sluice_idempotency_dropped_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0+0x160
        - series: sluice_incomplete_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_incomplete_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_incomplete_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_keys{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 75x160
        - series: sluice_keys{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52
            52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53
            52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53
            53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52
            53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52
            52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53 53 52
            52 52 53 53 52 52 52 53 53 52 52 52 53 53 52 52 52 53
        - series: sluice_keys{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70
            71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71
            70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70
            71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71
            70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71
            71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70 71 70
            71 71 70 71 70 71 71 70 71 70 71 71 70 71 70 71 71 70
        - series: sluice_lease_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 2562 2324 2324 2091 2569 2562 2324 2324 2091 2569 2562 2324 2324
            2091 2569 2562 2324 2324 2091 2569 2562 2324 2324 2091 2569 2562 2324
            2324 2091 2569 2562 2324 2324 2091 2569 2562 2324 2324 2091 2569 2562
            2324 2324 2091 2569 2562 2324 2324 2091 2569 2562 2324 2324 2091 2569
            2562 2324 2324 2091 2569 2562 2324 2324 2091 2569 2562 2324 2324 2091
            2569 2562 2324 2324 2091 2569 2562 2324 2324 2091 2569 2562 2324 2324
            2091 2569 2562 2324 2324 2091 2569 2562 2324 2324 2091 2569 2562 2324
            2324 2091 2569 2562 2324 2324 2091 2569 2562 2324 2324 2091 2569 2562
            2324 2324 2091 2569 2562 2324 2324 2091 2569 2562 2324 2324 2091 2569
            2562 2324 2324 2091 2569 2562 2324 2324 2091 2569 2562 2324 2324 2091
            2569 2562 2324 2324 2091 2569 2562 2324 2324 2091 2569 2562 2324 2324
            2091 2569 2562 2324 2324 2091 2569
        - series: sluice_lease_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 3010 3024 2786 2793 3256 3010 3024 2786 2793 3256 3010 3024 2786
            2793 3256 3010 3024 2786 2793 3256 3010 3024 2786 2793 3256 3010 3024
            2786 2793 3256 3010 3024 2786 2793 3256 3010 3024 2786 2793 3256 3010
            3024 2786 2793 3256 3010 3024 2786 2793 3256 3010 3024 2786 2793 3256
            3010 3024 2786 2793 3256 3010 3024 2786 2793 3256 3010 3024 2786 2793
            3256 3010 3024 2786 2793 3256 3010 3024 2786 2793 3256 3010 3024 2786
            2793 3256 3010 3024 2786 2793 3256 3010 3024 2786 2793 3256 3010 3024
            2786 2793 3256 3010 3024 2786 2793 3256 3010 3024 2786 2793 3256 3010
            3024 2786 2793 3256 3010 3024 2786 2793 3256 3010 3024 2786 2793 3256
            3010 3024 2786 2793 3256 3010 3024 2786 2793 3256 3010 3024 2786 2793
            3256 3010 3024 2786 2793 3256 3010 3024 2786 2793 3256 3010 3024 2786
            2793 3256 3010 3024 2786 2793 3256
        - series: sluice_lease_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 4158 3934 4158 4167 3943 4158 3934 4158 4167 3943 4158 3934 4158
            4167 3943 4158 3934 4158 4167 3943 4158 3934 4158 4167 3943 4158 3934
            4158 4167 3943 4158 3934 4158 4167 3943 4158 3934 4158 4167 3943 4158
            3934 4158 4167 3943 4158 3934 4158 4167 3943 4158 3934 4158 4167 3943
            4158 3934 4158 4167 3943 4158 3934 4158 4167 3943 4158 3934 4158 4167
            3943 4158 3934 4158 4167 3943 4158 3934 4158 4167 3943 4158 3934 4158
            4167 3943 4158 3934 4158 4167 3943 4158 3934 4158 4167 3943 4158 3934
            4158 4167 3943 4158 3934 4158 4167 3943 4158 3934 4158 4167 3943 4158
            3934 4158 4167 3943 4158 3934 4158 4167 3943 4158 3934 4158 4167 3943
            4158 3934 4158 4167 3943 4158 3934 4158 4167 3943 4158 3934 4158 4167
            3943 4158 3934 4158 4167 3943 4158 3934 4158 4167 3943 4158 3934 4158
            4167 3943 4158 3934 4158 4167 3943
        - series: sluice_lease_limit_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 2.5165824e+08x160
        - series: sluice_lease_limit_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 2.5165824e+08x160
        - series: sluice_lease_limit_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 2.5165824e+08x160
        - series: sluice_leases_in_use{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_leases_in_use{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_leases_in_use{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 4x160
        - series: sluice_longest_lock_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0.004952396x160
        - series: sluice_longest_lock_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0.004329729x160
        - series: sluice_longest_lock_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0.007701111x160
        - series: sluice_lost_partitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0+0x160
        - series: sluice_lost_partitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0+0x160
        - series: sluice_lost_partitions_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0+0x160
        - series: sluice_members_without_zone{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_members_without_zone{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_members_without_zone{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_members{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 3x160
        - series: sluice_members{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 3x160
        - series: sluice_members{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 3x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Acquire"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Check"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="CheckAll"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="CheckStream"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Forward"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Release"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Renew"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",method="Usage"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Acquire"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Check"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="CheckAll"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="CheckStream"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Forward"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Release"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Renew"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",method="Usage"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Acquire"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="AcquireAll"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Check"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="CheckAll"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="CheckBatch"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="CheckStream"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Forward"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Release"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Renew"}
          values: 0+0x160
        - series: sluice_overload_refusals_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",method="Usage"}
          values: 0+0x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",state="copies"}
          values: 391x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",state="held"}
          values: 335x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",state="owned"}
          values: 335x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",state="uncopied"}
          values: "0x160"
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",state="waiting"}
          values: "0x160"
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",state="copies"}
          values: 267x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",state="held"}
          values: 358x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",state="owned"}
          values: 358x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",state="uncopied"}
          values: "0x160"
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",state="waiting"}
          values: "0x160"
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",state="copies"}
          values: 363x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",state="held"}
          values: 328x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",state="owned"}
          values: 328x160
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",state="uncopied"}
          values: "0x160"
        - series: sluice_partitions{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",state="waiting"}
          values: "0x160"
        - series: sluice_permit_waits_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0+0x160
        - series: sluice_permit_waits_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0+0x160
        - series: sluice_permit_waits_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0+0x160
        - series: sluice_policy_info{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",fingerprint="3700e27d160a330b"}
          values: 1x160
        - series: sluice_policy_info{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",fingerprint="3700e27d160a330b"}
          values: 1x160
        - series: sluice_policy_info{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",fingerprint="3700e27d160a330b"}
          values: 1x160
        - series: sluice_policy_last_reload_successful{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 1x160
        - series: sluice_policy_last_reload_successful{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 1x160
        - series: sluice_policy_last_reload_successful{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 1x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",part="call_limits"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",part="default_tier"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",part="keys"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",part="require_known_keys"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",part="tiers"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",part="call_limits"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",part="default_tier"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",part="keys"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",part="require_known_keys"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",part="tiers"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",part="call_limits"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",part="default_tier"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",part="keys"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",part="require_known_keys"}
          values: 0+0x160
        - series: sluice_policy_losses_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",part="tiers"}
          values: 0+0x160
        - series: sluice_policy_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",result="applied"}
          values: 0+0x160
        - series: sluice_policy_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",result="refused"}
          values: 0+0x160
        - series: sluice_policy_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",result="unchanged"}
          values: 0+0x160
        - series: sluice_policy_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",result="applied"}
          values: 0+0x160
        - series: sluice_policy_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",result="refused"}
          values: 0+0x160
        - series: sluice_policy_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",result="unchanged"}
          values: 0+0x160
        - series: sluice_policy_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",result="applied"}
          values: 0+0x160
        - series: sluice_policy_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",result="refused"}
          values: 0+0x160
        - series: sluice_policy_reloads_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",result="unchanged"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="admin",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="gossip",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="grpc",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="http",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",port="peer",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="admin",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="gossip",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="grpc",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="http",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",port="peer",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="admin",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="gossip",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="grpc",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="http",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_refused_connections_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",port="peer",reason="not_accepted"}
          values: 0+0x160
        - series: sluice_repeated_checks_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0+0x160
        - series: sluice_repeated_checks_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0+0x160
        - series: sluice_repeated_checks_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0+0x160
        - series: sluice_requests_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",code="OK",request="acquire"}
          values: 10+10.25x160
        - series: sluice_requests_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",code="OK",request="check"}
          values: 90+90x160
        - series: sluice_requests_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",code="OK",request="acquire"}
          values: 10+10x160
        - series: sluice_requests_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",code="OK",request="check"}
          values: 90+90.25x160
        - series: sluice_requests_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",code="OK",request="acquire"}
          values: 10+10x160
        - series: sluice_requests_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",code="OK",request="check"}
          values: 90+90.25x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",purpose="begin",result="withdrawn"}
          values: 1028+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",purpose="begin",result="won"}
          values: 335+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",purpose="drop",result="withdrawn"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",purpose="drop",result="won"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",purpose="promote",result="withdrawn"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",purpose="promote",result="won"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",purpose="begin",result="withdrawn"}
          values: 1509+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",purpose="begin",result="won"}
          values: 358+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",purpose="drop",result="withdrawn"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",purpose="drop",result="won"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",purpose="promote",result="withdrawn"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",purpose="promote",result="won"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",purpose="begin",result="withdrawn"}
          values: 1121+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",purpose="begin",result="won"}
          values: 328+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",purpose="drop",result="withdrawn"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",purpose="drop",result="won"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",purpose="promote",result="withdrawn"}
          values: 0+0x160
        - series: sluice_rounds_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",purpose="promote",result="won"}
          values: 0+0x160
        - series: sluice_set_aside_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 0+0x160
        - series: sluice_set_aside_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 0+0x160
        - series: sluice_set_aside_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 0+0x160
        - series: sluice_set_aside{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_set_aside{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_set_aside{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_slow_late_probes_ratio{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_slow_late_probes_ratio{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_slow_late_probes_ratio{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_slow_longest_probe_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_slow_longest_probe_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_slow_longest_probe_seconds{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_slow{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_slow{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_slow{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_table_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 2.097152e+06x160
        - series: sluice_table_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 2.097152e+06x160
        - series: sluice_table_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 2.097152e+06x160
        - series: sluice_table_full{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_table_full{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_table_full{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_table_used_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 589824x160
        - series: sluice_table_used_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
            417792 409600 409600 409600 417792 417792 409600 409600 409600 417792
        - series: sluice_table_used_bytes{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
            540672 532480 540672 540672 532480 540672 532480 540672 540672 532480
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",reason="meter"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",reason="missing"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",reason="refused"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0",reason="unknown"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",reason="meter"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",reason="missing"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",reason="refused"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1",reason="unknown"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",reason="meter"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",reason="missing"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",reason="refused"}
          values: 0+0x160
        - series: sluice_tier_errors_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2",reason="unknown"}
          values: 0+0x160
        - series: sluice_unsent_remainders{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: "0x160"
        - series: sluice_unsent_remainders{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: "0x160"
        - series: sluice_unsent_remainders{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: "0x160"
        - series: sluice_view_changes_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-0"}
          values: 2+0x160
        - series: sluice_view_changes_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-1"}
          values: 2+0x160
        - series: sluice_view_changes_total{job="sluice",namespace="default",service="sluice-admin",instance="sluice-2"}
          values: 2+0x160
      alert_rule_test:
        - eval_time: 2m
          alertname: SluiceAbsent
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceNodeDown
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceUndecided
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceOverloaded
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceNodeSlow
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceNodeSetAside
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceGatewaysAbsent
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceGatewayDown
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceGatewayUndecided
          exp_alerts: []
        - eval_time: 2m
          alertname: SluicePartitionsUndecided
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceSplit
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceTableFull
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceTableFlooded
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceKeyLookupFailing
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceKeyFeedStopped
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceKeyLookupInvalid
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceDegraded
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceRecovering
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceSlow
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceUncopied
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceCopyLag
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceCountsUnsent
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceDataDirBehind
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceDataDirDamaged
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceForwardsLost
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceMembersUnsteady
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceRestarting
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceMemory
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceFileDescriptors
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceCallersRefused
          exp_alerts: []
        - eval_time: 2m
          alertname: SluicePolicyRefused
          exp_alerts: []
        - eval_time: 2m
          alertname: SluicePolicyLost
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceTierErrors
          exp_alerts: []
        - eval_time: 2m
          alertname: SluicePoliciesDiffer
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceRemovedTierInUse
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceZoneMissing
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceGatewayLimitingOff
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceXDSRulesOld
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceXDSRuleWrong
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceCertificateExpires
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceCertificateExpired
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceCredentialFileRejected
          exp_alerts: []
        - eval_time: 2m
          alertname: SluiceInternalError
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceAbsent
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceNodeDown
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceUndecided
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceOverloaded
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceNodeSlow
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceNodeSetAside
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceGatewaysAbsent
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceGatewayDown
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceGatewayUndecided
          exp_alerts: []
        - eval_time: 5m
          alertname: SluicePartitionsUndecided
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceSplit
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceTableFull
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceTableFlooded
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceKeyLookupFailing
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceKeyFeedStopped
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceKeyLookupInvalid
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceDegraded
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceRecovering
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceSlow
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceUncopied
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceCopyLag
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceCountsUnsent
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceDataDirBehind
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceDataDirDamaged
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceForwardsLost
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceMembersUnsteady
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceRestarting
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceMemory
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceFileDescriptors
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceCallersRefused
          exp_alerts: []
        - eval_time: 5m
          alertname: SluicePolicyRefused
          exp_alerts: []
        - eval_time: 5m
          alertname: SluicePolicyLost
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceTierErrors
          exp_alerts: []
        - eval_time: 5m
          alertname: SluicePoliciesDiffer
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceRemovedTierInUse
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceZoneMissing
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceGatewayLimitingOff
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceXDSRulesOld
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceXDSRuleWrong
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceCertificateExpires
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceCertificateExpired
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceCredentialFileRejected
          exp_alerts: []
        - eval_time: 5m
          alertname: SluiceInternalError
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceAbsent
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceNodeDown
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceUndecided
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceOverloaded
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceNodeSlow
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceNodeSetAside
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceGatewaysAbsent
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceGatewayDown
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceGatewayUndecided
          exp_alerts: []
        - eval_time: 20m
          alertname: SluicePartitionsUndecided
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceSplit
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceTableFull
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceTableFlooded
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceKeyLookupFailing
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceKeyFeedStopped
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceKeyLookupInvalid
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceDegraded
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceRecovering
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceSlow
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceUncopied
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceCopyLag
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceCountsUnsent
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceDataDirBehind
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceDataDirDamaged
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceForwardsLost
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceMembersUnsteady
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceRestarting
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceMemory
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceFileDescriptors
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceCallersRefused
          exp_alerts: []
        - eval_time: 20m
          alertname: SluicePolicyRefused
          exp_alerts: []
        - eval_time: 20m
          alertname: SluicePolicyLost
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceTierErrors
          exp_alerts: []
        - eval_time: 20m
          alertname: SluicePoliciesDiffer
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceRemovedTierInUse
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceZoneMissing
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceGatewayLimitingOff
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceXDSRulesOld
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceXDSRuleWrong
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceCertificateExpires
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceCertificateExpired
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceCredentialFileRejected
          exp_alerts: []
        - eval_time: 20m
          alertname: SluiceInternalError
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceAbsent
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceNodeDown
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceUndecided
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceOverloaded
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceNodeSlow
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceNodeSetAside
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceGatewaysAbsent
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceGatewayDown
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceGatewayUndecided
          exp_alerts: []
        - eval_time: 39m
          alertname: SluicePartitionsUndecided
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceSplit
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceTableFull
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceTableFlooded
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceKeyLookupFailing
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceKeyFeedStopped
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceKeyLookupInvalid
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceDegraded
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceRecovering
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceSlow
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceUncopied
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceCopyLag
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceCountsUnsent
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceDataDirBehind
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceDataDirDamaged
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceForwardsLost
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceMembersUnsteady
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceRestarting
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceMemory
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceFileDescriptors
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceCallersRefused
          exp_alerts: []
        - eval_time: 39m
          alertname: SluicePolicyRefused
          exp_alerts: []
        - eval_time: 39m
          alertname: SluicePolicyLost
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceTierErrors
          exp_alerts: []
        - eval_time: 39m
          alertname: SluicePoliciesDiffer
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceRemovedTierInUse
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceZoneMissing
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceGatewayLimitingOff
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceXDSRulesOld
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceXDSRuleWrong
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceCertificateExpires
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceCertificateExpired
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceCredentialFileRejected
          exp_alerts: []
        - eval_time: 39m
          alertname: SluiceInternalError
          exp_alerts: []
