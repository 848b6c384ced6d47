# The Service and the NetworkPolicy that let the pods of Envoy Gateway's rate limit Deployment form
# one Sluice cluster. See docs/envoy-gateway.md for the steps.
#
# Don't copy the selector's labels to the Service's own metadata. Envoy Gateway deletes any Service
# that has all three labels, except for its own Service.
apiVersion: v1
kind: Service
metadata:
  name: ratelimit-nodes
  namespace: envoy-gateway-system
spec:
  clusterIP: None
  # Pods must be able to find each other before they can become ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: envoy-ratelimit
    app.kubernetes.io/component: ratelimit
    app.kubernetes.io/managed-by: envoy-gateway
  ports:
    - {name: gossip, port: 7946}
    - {name: gossip-udp, port: 7946, protocol: UDP}
    - {name: peer, port: 7071}
---
# Anyone who can connect to port 7071 can change counts, so this policy opens that port only to the
# Sluice pods. If your own policies restrict egress, also allow ports 7946 and 7071 between these
# pods.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ratelimit-nodes
  namespace: envoy-gateway-system
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: envoy-ratelimit
      app.kubernetes.io/component: ratelimit
      app.kubernetes.io/managed-by: envoy-gateway
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: envoy-ratelimit
              app.kubernetes.io/component: ratelimit
              app.kubernetes.io/managed-by: envoy-gateway
      ports:
        - {port: 7946, protocol: TCP}
        - {port: 7946, protocol: UDP}
        - {port: 7071, protocol: TCP}
    # Allows the Envoy proxies (port 8081) and Prometheus (port 19001) to connect from anywhere. The
    # proxies authenticate with client certificates. Remove this rule if your own policies already
    # allow the proxies and Prometheus.
    - ports:
        - {port: 8081, protocol: TCP}
        - {port: 19001, protocol: TCP}
