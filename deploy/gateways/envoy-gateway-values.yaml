# Values for Envoy Gateway's Helm chart: a cluster of Sluice in place of envoyproxy/ratelimit and Redis. They need
# Kubernetes 1.30, the Secret sluice-key and envoy-gateway-nodes.yaml: docs/envoy-gateway.md.
#
# Helm replaces lists. If your release has entries in one of the lists below, add them here.
global:
  images:
    ratelimit:
      # A rateLimitDeployment.container.image of yours would win over this one.
      image: registry.example.com/sluice:TAG

config:
  envoyGateway:
    rateLimit:
      backend:
        # The gateway requires an address, but nothing connects to it. The nulls remove references to Redis' Secrets.
        type: Redis
        redis: {url: "unused:6379", urlRef: null, tls: null}
    provider:
      type: Kubernetes
      kubernetes:
        # Each count is on two pods, so only one pod may end at a time: in a drain, and in a rollout.
        rateLimitPDB: {maxUnavailable: 1, minAvailable: null}
        rateLimitDeployment:
          replicas: 3
          strategy:
            type: RollingUpdate
            rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
          pod:
            topologySpreadConstraints:
              - topologyKey: kubernetes.io/hostname
                maxSkew: 1
                whenUnsatisfiable: DoNotSchedule
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: envoy-ratelimit}
                # Only pods of one version keep apart, and tainted machines do not count. So three machines are enough for
                # a rollout and for a drain.
                matchLabelKeys: [pod-template-hash]
                nodeTaintsPolicy: Honor
            volumes:
              - name: sluice-key
                secret: {secretName: sluice-key}
          container:
            # docs/operations.md#size. No limit of the processor: proxies wait only 20 ms for a throttled pod.
            resources:
              requests: {cpu: 500m, memory: 1Gi}
              limits: {memory: 1536Mi}
            env:
              - {name: SLUICE_JOIN, value: "ratelimit-nodes:7946"}
              - {name: SLUICE_KEY_FILE, value: /etc/sluice/key}
              - {name: SLUICE_GOSSIP_KEY_FILE, value: /etc/sluice/gossip-key}
              # Callers need a certificate of the gateway's authority, as its proxies have.
              - {name: GRPC_CLIENT_TLS_CACERT, value: /certs/ca.crt}
              - {name: SLUICE_MAX_KEYS, value: "4000000"}
              - name: GOMEMLIMIT
                valueFrom: {resourceFieldRef: {resource: requests.memory}}
            volumeMounts:
              - {name: sluice-key, mountPath: /etc/sluice, readOnly: true}
          patch:
            type: StrategicMerge
            value:
              spec:
                # A Deployment does not wait for a pod that is ending. This gives it the time to hand over its counts.
                minReadySeconds: 20
                template:
                  spec:
                    # Variables of Services named sluice… would be taken for flags.
                    enableServiceLinks: false
                    containers:
                      - name: envoy-ratelimit
                        # A pod that is to end still gets new connections until it is out of the Service.
                        lifecycle:
                          preStop:
                            sleep: {seconds: 5}
