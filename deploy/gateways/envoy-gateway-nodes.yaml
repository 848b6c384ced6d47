# What the pods of Envoy Gateway's rate limit Deployment need to be one cluster: docs/envoy-gateway.md.
#
# Do not give the Service the labels that it selects: the gateway deletes every other Service that has all three.
apiVersion: v1
kind: Service
metadata:
  name: ratelimit-nodes
  namespace: envoy-gateway-system
spec:
  clusterIP: None
  # A pod becomes ready after it has found the others.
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
# Whoever reaches port 7071 can change counts. If policies of yours restrict egress, allow the first rule's ports there too.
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
    # Proxies, which show a certificate, and Prometheus, wherever they run. Remove this rule if policies of yours name them.
    - ports:
        - {port: 8081, protocol: TCP}
        - {port: 19001, protocol: TCP}
