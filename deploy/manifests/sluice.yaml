# Generated from deploy/chart. To change this file, edit the chart and run make manifests.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: sluice
  namespace: sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/version: "devel"
    app.kubernetes.io/component: rate-limiter
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: sluice
      app.kubernetes.io/instance: sluice
  policyTypes: [Ingress, Egress]
  ingress:
    # Traffic between nodes.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
              app.kubernetes.io/instance: sluice
      ports:
        - {port: 7946, protocol: TCP}
        - {port: 7946, protocol: UDP}
        - {port: 7071, protocol: TCP}
    # Gateways. List all of them: one that can't reach the nodes fails open or fails closed.
    - from:
        - podSelector: {}
      ports:
        - {port: grpc, protocol: TCP}
        - {port: http, protocol: TCP}
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
              app.kubernetes.io/instance: sluice
      ports:
        - {port: 7946, protocol: TCP}
        - {port: 7946, protocol: UDP}
        - {port: 7071, protocol: TCP}
    # DNS, to any server.
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
---
# Evict one pod at a time. Each key is stored on two nodes, and its counts are lost if both nodes
# stop together.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: sluice
  namespace: sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/version: "devel"
    app.kubernetes.io/component: rate-limiter
spec:
  maxUnavailable: 1
  # A node that is not ready may still hold counts, so Kubernetes evicts it only while enough other
  # nodes are ready.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/name: sluice
      app.kubernetes.io/instance: sluice

---
apiVersion: v1
kind: ConfigMap
metadata:
  name: sluice-policy
  namespace: sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/version: "devel"
    app.kubernetes.io/component: rate-limiter
data:
  policy.yaml: |
    default_tier: free
    tiers:
      enterprise:
        concurrent: 50
        max_body: 200MiB
        windows:
        - limit: 600
          per: 1m
      free:
        concurrent: 2
        max_body: 10MiB
        windows:
        - limit: 10
          per: 1m
      pro:
        concurrent: 10
        max_body: 50MiB
        windows:
        - limit: 60
          per: 1m

---
# The load-balanced address of the nodes. Any node can serve a call for any key.
apiVersion: v1
kind: Service
metadata:
  name: sluice
  namespace: sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/version: "devel"
    app.kubernetes.io/component: rate-limiter
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, appProtocol: kubernetes.io/h2c}
    - {name: http, port: 7080, targetPort: http, appProtocol: http}

---
# Resolves to the addresses of all ready nodes. Use this Service for clients that choose a node
# themselves, such as the Go client.
apiVersion: v1
kind: Service
metadata:
  name: sluice-nodes
  namespace: sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/version: "devel"
    app.kubernetes.io/component: rate-limiter
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, appProtocol: kubernetes.io/h2c}
    - {name: http, port: 7080, targetPort: http, appProtocol: http}

---
# Nodes discover each other through this Service. It includes pods that are not ready, because a
# node becomes ready only after it has looked for the other nodes.
apiVersion: v1
kind: Service
metadata:
  name: sluice-gossip
  namespace: sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/version: "devel"
    app.kubernetes.io/component: rate-limiter
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
  ports:
    - {name: gossip, port: 7946, targetPort: gossip, appProtocol: tcp}
    - {name: gossip-udp, port: 7946, targetPort: gossip-udp, protocol: UDP}
    - {name: peer, port: 7071, targetPort: peer, appProtocol: tcp}

---
# The admin port, for operators and Prometheus. This Service includes pods that are not ready, so
# that you can diagnose them.
apiVersion: v1
kind: Service
metadata:
  name: sluice-admin
  namespace: sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/version: "devel"
    app.kubernetes.io/component: rate-limiter
    sluice/port: admin
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
  ports:
    - {name: admin, port: 7090, targetPort: admin, appProtocol: http}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sluice
  namespace: sluice
  labels:
    app.kubernetes.io/name: sluice
    app.kubernetes.io/instance: sluice
    app.kubernetes.io/version: "devel"
    app.kubernetes.io/component: rate-limiter
  annotations:
    sluice/replicas: "3"
spec:
  serviceName: sluice-gossip
  replicas: 3
  # Start all pods at once. With ordered startup, a node would wait for nodes that Kubernetes has
  # not created yet.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: sluice
      app.kubernetes.io/instance: sluice
  template:
    metadata:
      # The pods have no version labels, so that a new chart version alone doesn't restart them.
      labels:
        app.kubernetes.io/name: sluice
        app.kubernetes.io/instance: sluice
        app.kubernetes.io/component: rate-limiter
    spec:
      automountServiceAccountToken: false
      # Kubernetes would set SLUICE_* variables for the Services, and Sluice would read them as flags.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # The sum of the pause before SIGTERM, up to 40 s for the node's shutdown, and a 10 s margin.
      terminationGracePeriodSeconds: 55
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
              app.kubernetes.io/instance: sluice
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
              app.kubernetes.io/instance: sluice
      containers:
        - name: sluice
          image: "sluice:devel"
          imagePullPolicy: IfNotPresent
          args:
            - serve
            - --name=$(POD_NAME)
            - --advertise=$(POD_IP)
            # These ports listen on all addresses, so that kubectl port-forward and exec can reach them.
            - --grpc=:7070
            - --http=:7080
            - --admin=:7090
            # The brackets make both IPv4 and IPv6 addresses work.
            - --peer=[$(POD_IP)]:7071
            - --gossip=[$(POD_IP)]:7946
            - --join=sluice-gossip.sluice.svc:7946
            - --label=sluice/sluice
            - --bootstrap-after=30s
            - --min-members=1
            - --when-lost=open
            - --when-full=closed
            - --max-keys=4000000
            - --max-connections=16384
            - --policy=/etc/sluice/policy/policy.yaml
            - --http-ietf-headers=false
            - --envoy-ratelimit=true
            - --envoy-authz=true
            - --log-level=info
            - --log-format=json
            - --key-file=/etc/sluice/cluster-key/key
            - --gossip-key-file=/etc/sluice/gossip-key/keys
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            # Kubernetes 1.35 and later copy this label from the pod's machine. Without the label, the
            # variable is empty and the node has no zone.
            - name: SLUICE_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: GOMAXPROCS
              valueFrom:
                resourceFieldRef:
                  resource: limits.cpu
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef:
                  resource: requests.memory
          ports:
            - {name: grpc, containerPort: 7070}
            - {name: peer, containerPort: 7071}
            - {name: http, containerPort: 7080}
            - {name: admin, containerPort: 7090}
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          # /livez checks only the node's own process. It ignores the connections to other nodes,
          # because a restart can't fix a network problem.
          startupProbe:
            httpGet: {path: /livez, port: admin, scheme: HTTP}
            periodSeconds: 1
            # Allows ten minutes, because /livez responds only after the node has loaded its stored counts.
            failureThreshold: 600
          livenessProbe:
            httpGet: {path: /livez, port: admin, scheme: HTTP}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: HTTP}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Delay SIGTERM until Kubernetes has removed the pod from the Services. A node closes its
          # ports as soon as it has handed over its keys, so callers could otherwise get errors.
          lifecycle:
            preStop:
              sleep:
                seconds: 5
          resources:
            limits:
              cpu: "2"
              memory: 1536Mi
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            # Mount whole directories. Kubernetes never updates a file that is mounted with subPath.
            - {name: policy, mountPath: /etc/sluice/policy, readOnly: true}
            - {name: cluster-key, mountPath: /etc/sluice/cluster-key, readOnly: true}
            - {name: gossip-key, mountPath: /etc/sluice/gossip-key, readOnly: true}
      volumes:
        - name: policy
          configMap:
            name: sluice-policy
        - name: cluster-key
          secret:
            secretName: sluice-key
            defaultMode: 0440
            items:
              - {key: key, path: key}
        - name: gossip-key
          secret:
            secretName: sluice-gossip-key
            defaultMode: 0440
            items:
              - {key: keys, path: keys}
