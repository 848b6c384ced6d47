# These values for Envoy Gateway's Helm chart replace envoyproxy/ratelimit and Redis with a Sluice
# cluster. You also need Kubernetes 1.30 or later, the Secret sluice-key and the objects in
# envoy-gateway-nodes.yaml. See docs/envoy-gateway.md for the steps.
#
# Helm replaces lists instead of merging them. If your release already has entries in one of the
# lists below, copy those entries into this file.
global:
  images:
    ratelimit:
      # Set this to your Sluice image, including its registry. If your values also set
      # rateLimitDeployment.container.image, that value takes precedence. If they set
      # global.imageRegistry, it replaces the registry.
      image: registry.example.com/sluice:TAG

config:
  envoyGateway:
    rateLimit:
      # A request that gets no decision gets 500 (fail closed). Set this to false to fail open.
      failClosed: true
      # With the default of 20 ms, some requests get no decision while counts move to another pod.
      timeout: 1s
      backend:
        # Envoy Gateway requires a Redis address, but nothing connects to this address. The null
        # values remove any references to your Redis Secrets.
        type: Redis
        redis: {url: "unused:6379", urlRef: null, tls: null}
    provider:
      type: Kubernetes
      kubernetes:
        # Each count is stored on two pods, so drains and rollouts must stop only one pod at a time.
        rateLimitPDB: {maxUnavailable: 1, minAvailable: null}
        # To autoscale, uncomment this block, which removes one pod at a time. Do so before the
        # migration if you can. If you add it later, Envoy Gateway first scales down to one pod,
        # which must then have room for all counts.
        # rateLimitHpa:
        #   minReplicas: 3
        #   maxReplicas: 6
        #   behavior: {scaleDown: {policies: [{type: Pods, value: 1, periodSeconds: 300}]}}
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
                # The constraint spreads only pods of the same version, and ignores tainted
                # machines. Three machines are therefore enough for a rollout or a drain.
                matchLabelKeys: [pod-template-hash]
                nodeTaintsPolicy: Honor
            volumes:
              - name: sluice-key
                secret: {secretName: sluice-key}
          container:
            # See docs/sizing.md for the figures. Don't set a CPU limit, because a throttled pod
            # responds too late.
            resources:
              requests: {cpu: 500m, memory: 1Gi}
              limits: {memory: 1536Mi}
            env:
              - {name: SLUICE_JOIN, value: "ratelimit-nodes:7946"}
              - {name: SLUICE_KEY_FILE, value: /etc/sluice/key}
              - {name: SLUICE_GOSSIP_KEY_FILE, value: /etc/sluice/gossip-key}
              # Kubernetes 1.35 and later copy this label from the pod's machine. See docs/cluster.md.
              - name: SLUICE_ZONE
                valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
              # Requires a client certificate from Envoy Gateway's CA. The proxies already have such
              # a certificate.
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
                # A Deployment doesn't wait for a terminating pod before it replaces the next pod.
                # This delay gives the terminating pod time to hand over its counts.
                minReadySeconds: 20
                template:
                  spec:
                    # Kubernetes would set SLUICE_* variables for any Service whose name starts with
                    # "sluice", and a node would read them as flags.
                    enableServiceLinks: false
                    containers:
                      - name: envoy-ratelimit
                        # A terminating pod still gets new connections until Kubernetes removes it from the
                        # Service. This pause keeps the pod serving during that time.
                        lifecycle:
                          preStop:
                            sleep: {seconds: 5}
