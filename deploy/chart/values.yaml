# This file lists all values of the chart with their defaults. Helm rejects unknown names and
# out-of-range values, using values.schema.json.

# The number of Sluice nodes (pods), from 1 to 50. Three is right for most clusters, and more
# than 20 are untested. See docs/sizing.md for sizing. Set this to null if an autoscaler controls
# the number of pods.
replicas: 3

image:
  # There is no public image. Build one, push it to your registry, and set the repository here.
  repository: sluice
  # Defaults to the chart's appVersion.
  tag: ""
  # An image digest, in the form sha256:HEX. A digest takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # The names of Secrets with credentials for a private registry.
  pullSecrets: []

# The name of the StatefulSet, and the prefix of the other objects' names. The default is the
# release name. If the release name doesn't contain "sluice", the chart appends "-sluice".
fullnameOverride: ""

# If an upgrade from the previous release could cut callers off, Helm stops and lists what to check.
# To go on, set this to the version that the message names.
confirmUpgrade: ""

# These values become flags of `sluice serve`. Run `sluice serve -h` for details.
config:
  logLevel: info
  logFormat: json
  # The maximum number of keys in each node's memory, including replicas of other nodes' keys. A key
  # takes about 100 bytes, and all keys must fit in resources.requests.memory.
  maxKeys: 4000000
  # What happens to a new key when a node already has maxKeys keys:
  # - closed: the node denies the key's requests.
  # - open: the node allows the key's requests without counting them.
  # - displace: the new key replaces a key that has used almost none of its limit.
  whenFull: closed
  # What happens to a key whose counts are lost because both of its nodes failed. The setting
  # applies until the lost counts would have expired.
  # - open: the key gets its full limit.
  # - half: the key gets half of its limit.
  # - closed: checks for the key fail with an error.
  whenLost: open
  # A node makes decisions only while it can reach this many nodes, counting itself. Set minMembers
  # to a majority, such as 2 of 3, so that no key exceeds its limit in a network split. With a value
  # above 1, each allowed request also waits for a round trip to another node.
  minMembers: 1
  # How long a starting node looks for other nodes before it starts a cluster alone. Choose a time
  # longer than the delay between the start of the first pod and the start of the last pod.
  bootstrapAfter: 30s
  # Nodes form a cluster only with nodes that have the same label. Never change the label of a
  # running cluster. The default is NAMESPACE/NAME.
  label: ""
  # Serves HTTP on port 7080. nginx and forward auth need this port.
  http: true
  # Adds the RateLimit and RateLimit-Policy headers to responses.
  httpIetfHeaders: false
  # Serves Envoy's rate limit service on port 7070.
  envoyRateLimit: true
  # Serves Envoy's external authorization service on port 7070.
  envoyAuthz: true
  # The maximum number of open connections on each port of a node.
  maxConnections: 16384
  # The address of an OpenTelemetry collector, as host:port or https://host:port. Leave it empty to
  # turn tracing off.
  traceEndpoint: ""

# Additional flags for `sluice serve`, each in the form "--flag=value".
extraArgs: []
# Additional environment variables, each in the form {name: NAME, value: VALUE}.
extraEnv: []

# The policy defines the tiers (named sets of limits) and assigns keys to them. See docs/limits.md.
# Running nodes load a changed policy without a restart.
policy:
  # To manage the policy yourself, name a ConfigMap that has the policy under the key policy.yaml.
  # The chart then ignores `document`.
  existingConfigMap: ""
  # The whole policy. The chart adds no tiers to it. If it is empty, nodes have the built-in tiers:
  # free (the default), pro and enterprise. An example:
  #   document:
  #     default_tier: free
  #     tiers:
  #       free: {windows: [{limit: 10, per: 1m}]}
  #       pro: {windows: [{limit: 600, per: 1m}]}
  document: {}
  # Optional. A ConfigMap with rule files in the format of envoyproxy/ratelimit. Nodes enforce these
  # rules in addition to the policy. See docs/envoy-gateway.md.
  envoyConfigMap: ""
  # Optional. Loads the Envoy rules from an xDS server instead of from envoyConfigMap. A node
  # becomes ready only after it has received the rules. See docs/envoy-gateway.md.
  xds:
    # The xDS server's address, as host:port. The network policy lets nodes connect to this port. If
    # the server's Service has a different targetPort, allow the targetPort in
    # networkPolicy.extraEgress.
    server: ""
    # The xDS node ID under which the server publishes the rules.
    nodeId: envoy-ratelimit
    # A Secret for TLS to the xDS server. It must contain the server's CA (ca.crt) and the nodes'
    # client certificate (tls.crt and tls.key). Without a Secret, nodes connect in plain text.
    tlsSecret: ""
  # Settings for the policy's key_lookup. See "Look up keys in your application" in README.md.
  #
  # The chart mounts the token and the CA next to the policy, and sets token_file and ca_file in
  # `document`. If you use existingConfigMap, add these two fields to key_lookup yourself:
  #   token_file: lookup.token
  #   ca_file: lookup-ca.crt
  lookup:
    # The Secret with the token that nodes send to your application, and the token's key in that
    # Secret. If the name is empty, nodes send no token.
    token: {name: "", key: token}
    # If your application's certificate comes from a private CA, name a Secret or a ConfigMap that
    # has the CA under ca.crt. By default, nodes trust the public CAs.
    caSecret: ""
    caConfigMap: ""
    # The network policy lets nodes connect to this port of your application. With 0, the chart uses
    # the port of key_lookup.url in `document`. Set the port if you use existingConfigMap, or if the
    # application's Service has a different targetPort.
    port: 0
    # The same for the feed of changes, if key_lookup.changes_url has another host or port than
    # key_lookup.url. With 0, the chart uses the port of changes_url in `document`.
    changesPort: 0

# The chart doesn't create Secrets, so create them before you install. README.md has the commands.
# In each entry, `name` is the Secret's name and `key` is the key within the Secret.
secrets:
  # Required. The cluster secret (--key-file), which all nodes share. Changing the cluster secret
  # resets all counts.
  clusterKey: {name: sluice-key, key: key}
  # The gossip key encrypts the messages that nodes use to discover each other. If the name is
  # empty, gossip is unencrypted. Use `mode` to turn encryption on or off in a running cluster, with
  # the same steps as for tls.peer.mode.
  gossipKey: {name: sluice-gossip-key, key: keys, mode: ""}
  # Optional tokens that authenticate callers of the gRPC port, one token per line.
  grpcTokens: {name: "", key: tokens}
  # Optional tokens that authenticate callers of the HTTP port, including /v1/auth. A gateway can set
  # a request's tier, or a cost of 0, only if the port has tokens.
  httpTokens: {name: "", key: tokens}
  # Optional tokens that authenticate callers of the admin port. Without tokens or tls.admin.clientCA,
  # other pods get only probes and metrics from that port.
  adminTokens: {name: "", key: tokens}

# TLS for the nodes' ports. Each `secret` names a Secret with tls.crt and tls.key. A port without a
# certificate uses plain text.
tls:
  # The gRPC and HTTP ports (7070 and 7080), which gateways and clients call.
  gateways:
    secret: ""
    # To require client certificates, name a Secret that has the clients' CA under ca.crt.
    clientCA: ""
    # A client's certificate must have one of these names. An empty list accepts any name.
    allow: []
    # Whether these ports also accept plain text once they have a certificate:
    # - require (the default): the ports accept only TLS.
    # - accept: the ports accept both TLS and plain text. Use this mode while you switch your
    #   gateways to TLS one by one.
    mode: ""
  # The peer port (7071), which nodes use to call each other. With TLS, nodes verify each other's
  # certificates. If clientCA is empty, nodes use the ca.crt in `secret`.
  #
  # To turn TLS on in a running cluster, upgrade the release three times. Set `mode` first to
  # accept, then to dial, and finally to require (the default). See docs/security.md for the steps.
  peer: {secret: "", clientCA: "", allow: [], mode: ""}
  # The admin port (7090), which serves `sluice status`, the status page and the metrics.
  admin: {secret: "", clientCA: "", allow: []}
  # Requests a certificate from cert-manager, and uses it for each port above that has no `secret`.
  # Nodes recognize each other by the name NAME.NAMESPACE.svc in this certificate. Choose an issuer
  # that writes its ca.crt into the certificate's Secret, and whose CA keeps its key when it is
  # renewed. See "Use cert-manager" in README.md.
  certManager:
    enabled: false
    issuer: {name: "", kind: Issuer, group: cert-manager.io}
    duration: 2160h
    renewBefore: 720h
    # Additional DNS names for the certificate. The chart adds the Services' names itself.
    extraNames: []

resources:
  # The chart sets GOMEMLIMIT to requests.memory. The memory alert compares a node's usage with this
  # value.
  requests: {cpu: "1", memory: 1Gi}
  # The chart sets GOMAXPROCS to limits.cpu. Use a whole number of CPUs to avoid throttling. A node
  # that is paused for 250 ms stops making decisions until another node confirms its role.
  limits: {cpu: "2", memory: 1536Mi}

# How many seconds a terminating pod keeps serving before it gets SIGTERM. The delay gives
# Kubernetes time to remove the pod from the Services.
drainDelaySeconds: 5
# During a rollout, how many seconds a pod must be ready before Kubernetes restarts the next pod.
minReadySeconds: 10

# Gives each node a volume for its counts and leases, so that they survive when all nodes stop. To
# change these values in a running cluster, follow the steps for volumes in docs/persistence.md.
# Kubernetes keeps the volumes when you uninstall the release.
persistence:
  enabled: false
  size: 2Gi
  # Leave this empty to use the Kubernetes cluster's default storage class.
  storageClass: ""

# Lets Kubernetes evict only one pod at a time, so that draining a machine loses no counts.
podDisruptionBudget:
  enabled: true

# How strictly Kubernetes spreads the pods across machines and zones. DoNotSchedule requires an even
# spread, and ScheduleAnyway only prefers it. See "Machines and zones" in README.md.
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
  # If you disable the network policy, any pod can connect to every port of the nodes, including the
  # ports that are meant only for other nodes.
  enabled: true
  # Who may connect to the gRPC and HTTP ports (7070 and 7080). The default admits the pods in the
  # release's namespace. Replace it with "any", or with your own list of NetworkPolicy peers such as:
  #   [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress-nginx}}}]
  # List every gateway except the chart's own. A gateway that can't reach the nodes either allows
  # requests without counting them (fail open) or rejects all requests (fail closed).
  gateways: [{podSelector: {}}]
  # Who may connect to the admin port (7090), as a list of NetworkPolicy peers. Add Prometheus here.
  # By default, only the kubelet can connect.
  operators: []
  # Additional egress rules. The chart already allows DNS and traffic between nodes. If you set
  # config.traceEndpoint, add a rule for the trace collector.
  extraEgress: []

# Creates a ServiceMonitor, so that the Prometheus Operator scrapes the nodes.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # If the admin port uses TLS, set serverName to a name in the nodes' certificate. Set caSecret to
  # a Secret that has the certificate's CA under ca.crt.
  serverName: ""
  caSecret: ""
  # If you set secrets.adminTokens, name the Secret and the key with the token for Prometheus.
  token: {name: "", key: token}

# Creates a PrometheusRule with Sluice's alerts, for the Prometheus Operator.
# Each alert has a description that says what to do. See also docs/troubleshooting.md.
prometheusRule:
  enabled: false
  labels: {}

# Runs `sluice gateway`, the reverse proxy that enforces your limits in front of your API. See "Run
# the gateway" in README.md. The gateway shares these values with the nodes: image, policy,
# config.logLevel, config.logFormat, drainDelaySeconds, podDisruptionBudget, spread,
# networkPolicy.enabled, networkPolicy.operators and serviceMonitor.
gateway:
  enabled: false
  # Set this to null if an autoscaler controls the number of pods.
  replicas: 2
  # Required. The URL of your API, such as http://api.shop.svc:8080.
  upstream: ""
  # If the upstream's certificate comes from a private CA, name a Secret that has the CA under ca.crt.
  upstreamCA: ""
  # Optional. The Secret with an API key that the upstream receives instead of the client's key.
  # Only customers get it, so the policy needs keys or key_lookup.
  upstreamKey: {name: "", key: key}
  # The gateway's configuration file, with its routes. See docs/sluice-gateway.md. The chart sets
  # limiter, policy and upstream_key_file.
  config: {}
  # To serve HTTPS, name a Secret with your API's certificate (tls.crt and tls.key).
  tlsSecret: ""
  service:
    # ClusterIP for use behind an ingress controller, or LoadBalancer.
    type: ClusterIP
    # With 0, the port is 443 if you set tlsSecret, and otherwise 80.
    port: 0
    annotations: {}
    # Only for LoadBalancer. With Cluster, the gateway sees a machine's address instead of the client's.
    externalTrafficPolicy: Local
    loadBalancerClass: ""
  # How the gateway calls the nodes. The defaults follow tls.gateways and secrets.grpcTokens.
  nodes:
    # A Secret that has the CA of the nodes' certificate under ca.crt. The default is the Secret with
    # that certificate. While tls.gateways.mode is accept, the gateway uses TLS only if you set this.
    caSecret: ""
    # The name to expect in the nodes' certificate. The default is NAME.NAMESPACE.svc.
    serverName: ""
    # A Secret with the gateway's client certificate (tls.crt and tls.key), for tls.gateways.clientCA.
    clientSecret: ""
    # The Secret with the gateway's token. The default is the first token of secrets.grpcTokens.
    token: {name: "", key: token}
  networkPolicy:
    # Who may connect to the gateway. Use "any", or a list of NetworkPolicy peers.
    clients: any
    # Where the gateway may connect. Use "any", or a list of egress rules that lets it reach the
    # upstream. The chart adds rules for DNS, the nodes and key lookups to such a list.
    egress: any
  # How long a terminating pod keeps accepting connections. The default is the nodes'
  # drainDelaySeconds, but at least 65 with a LoadBalancer.
  drainDelaySeconds: null
  # How long a new pod must be ready before a rollout stops an old one. The default is 30 with a
  # LoadBalancer, and otherwise 0.
  minReadySeconds: null
  # How long in-flight requests may take to finish when a pod stops.
  drainTimeoutSeconds: 30
  # The memory limit fits the defaults of config.memory. See "Memory" in docs/sluice-gateway.md.
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 3Gi}
  # Additional flags for `sluice gateway`, such as "--access-log=-".
  extraArgs: []
  extraEnv: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
