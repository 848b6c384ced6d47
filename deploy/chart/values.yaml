# All values of the chart, with their defaults. values.schema.json refuses unknown names, and values out of range.

# Nodes of the cluster, 1 to 50. Three, unless you have a reason not to: docs/operations.md.
replicas: 3

image:
  repository: sluice
  # Empty: the chart's appVersion.
  tag: ""
  # sha256:…; counts more than the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Empty: the release's name, with the chart's if that is not in it.
fullnameOverride: ""

# Flags of `sluice serve`, which `sluice serve -h` explains.
config:
  logLevel: info
  logFormat: json
  # Keys of a node at a time, copies included, about 100 bytes each: they must fit in
  # resources.requests.memory.
  maxKeys: 4000000
  whenFull: closed
  whenLost: open
  # Above 1 a node decides only in sight of so many. More than half of the nodes: no key gets more
  # than its limit, not even in a split.
  minMembers: 1
  # Longer than nodes that are started together start apart.
  bootstrapAfter: 30s
  # Nodes of another label do not mix with these: never change it in a cluster that runs. Empty:
  # namespace/name.
  label: ""
  http: true
  httpIetfHeaders: false
  envoyRateLimit: true
  envoyAuthz: true
  maxConnections: 16384
  # OpenTelemetry collector, host:port or https://host:port; empty: nothing is traced.
  traceEndpoint: ""

# Flags and environment beyond these, as "--flag=value" and {name, value}.
extraArgs: []
extraEnv: []

# Tiers and keys: docs/limits.md. A change reaches running nodes without a restart.
policy:
  # A ConfigMap of yours with the policy as policy.yaml, in place of `document`.
  existingConfigMap: ""
  # Your tiers are added to these; null takes one away.
  document:
    tiers:
      free:
        windows: [{limit: 10, per: 1m}]
        concurrent: 2
        max_body: 10MiB
      pro:
        windows: [{limit: 60, per: 1m}]
        concurrent: 10
        max_body: 50MiB
      enterprise:
        windows: [{limit: 600, per: 1m}]
        concurrent: 50
        max_body: 200MiB
    default_tier: free
  # A ConfigMap of yours with files of envoyproxy/ratelimit, which nodes go by too: docs/envoy-gateway.md. Empty: none.
  envoyConfigMap: ""
  # Such rules from an xDS server, in place of envoyConfigMap: docs/envoy-gateway.md. Nodes are ready once they have them.
  xds:
    # host:port. Empty: none. The network policy lets nodes reach this port; add an extraEgress if a Service maps it to another.
    server: ""
    nodeId: envoy-ratelimit
    # Secret with the server's ca.crt, and the nodes' tls.crt and tls.key. Empty: plain text.
    tlsSecret: ""
  # What nodes need for the policy's key_lookup: see "Look up keys in your application" in README.md.
  # The files appear next to the policy. The chart sets token_file and ca_file in `document`; in an
  # existingConfigMap, write `token_file: lookup.token` and `ca_file: lookup-ca.crt` yourself.
  lookup:
    # Secret and key with the token that nodes send to the application. An empty name: no token.
    token: {name: "", key: token}
    # A Secret or a ConfigMap with the ca.crt of a private CA. Both empty: nodes trust the public CAs.
    caSecret: ""
    caConfigMap: ""
    # The port that the network policy lets nodes connect to. 0: the port of key_lookup.url in `document`.
    # Set it if you use existingConfigMap, or if the application's Service has a different targetPort.
    port: 0

# Secrets that are there already; the chart makes none. See README.md for how.
secrets:
  # The cluster's secret: required.
  clusterKey: {name: sluice-key, key: key}
  # Encrypts gossip. An empty name: it is plain. mode turns that on and off in a running cluster, as
  # tls.peer.mode does with TLS.
  gossipKey: {name: sluice-gossip-key, key: keys, mode: ""}
  # Tokens of gateways, of HTTP callers whose tier and cost count, and of operators. Empty: none.
  grpcTokens: {name: "", key: tokens}
  httpTokens: {name: "", key: tokens}
  adminTokens: {name: "", key: tokens}

# Secrets with tls.crt and tls.key. An empty secret: the port is plain text.
tls:
  gateways:
    secret: ""
    # Secret with ca.crt of those who may come in, which then need a certificate.
    clientCA: ""
    # Names, one of which their certificate must have. Empty: any.
    allow: []
    # accept: the ports take plain text too, while gateways change to TLS one by one. require, which is
    # also what empty means: TLS only.
    mode: ""
  # With a certificate nodes know each other by it: clientCA empty means ca.crt in `secret`.
  # mode turns TLS on and off in a running cluster: accept, then dial, then require, which is also
  # what empty means. docs/security.md has the steps.
  peer: {secret: "", clientCA: "", allow: [], mode: ""}
  admin: {secret: "", clientCA: "", allow: []}
  # A certificate for all three ports, where they have none of their own, from cert-manager. Nodes know
  # each other by its name, NAME.NAMESPACE.svc. The issuer must put its ca.crt into the Secret.
  certManager:
    enabled: false
    issuer: {name: "", kind: Issuer, group: cert-manager.io}
    duration: 2160h
    renewBefore: 720h
    # DNS names beyond those of the Services.
    extraNames: []

resources:
  # GOMEMLIMIT is requests.memory: an alert compares with it what a node takes.
  requests: {cpu: "1", memory: 1Gi}
  # GOMAXPROCS is limits.cpu: a whole number, so that a node is not throttled in the middle of a
  # tick. (A pause of 250 ms costs it its permits.)
  limits: {cpu: "2", memory: 1536Mi}

# Seconds that a pod goes on serving before SIGTERM, while it is taken out of the Services.
drainDelaySeconds: 5
# Seconds that a node must have been ready before the next one is restarted.
minReadySeconds: 10

# Counts and leases on a volume for each node, for when all nodes stop. In a cluster that runs
# docs/operations.md has the steps. Kubernetes keeps the volumes when the release is removed. An empty
# class: the cluster's default.
persistence:
  enabled: false
  size: 2Gi
  storageClass: ""

podDisruptionBudget:
  enabled: true

# Pods apart from each other: DoNotSchedule or ScheduleAnyway.
spread:
  hosts: DoNotSchedule
  zones: ScheduleAnyway

nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
podAnnotations: {}
podLabels: {}
serviceAnnotations: {}

networkPolicy:
  # false: whoever reaches the pods reaches all their ports, also those between nodes.
  enabled: true
  # Who reaches the gateways' ports: "any", or a list of NetworkPolicy peers, as
  # [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress-nginx}}}].
  # A gateway that is left out gets no answer: it lets all requests pass, or none.
  gateways: any
  # Who may come to the operators' port, Prometheus too. By default nobody but the kubelet.
  operators: []
  # Egress rules beyond DNS and other nodes: a trace collector needs one.
  extraEgress: []

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # Name in the node's certificate, where the operators' port has TLS, and the Secret with its ca.crt.
  serverName: ""
  caSecret: ""
  # Secret and key with Prometheus' token, where the port has tokens.
  token: {name: "", key: token}

# The alerts of docs/troubleshooting.md, for the Prometheus Operator.
prometheusRule:
  enabled: false
  labels: {}
