# Turns off the retries of Istio's sidecars for calls to the Sluice nodes. This file has not been
# tested with Istio. Replace "limits" with the namespace that Sluice runs in, and then run:
#
#   kubectl apply -f istio-no-retries.yaml
#
# The client libraries and sluice gateway choose a node themselves, through the headless Service.
# For them, apply a second copy with sluice-nodes in place of sluice.
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: sluice, namespace: limits}
spec:
  hosts: [sluice.limits.svc.cluster.local]
  http:
    - match: [{port: 7070}]
      route: [{destination: {host: sluice.limits.svc.cluster.local, port: {number: 7070}}}]
      retries: {attempts: 0}
    - match: [{port: 7080}]
      route: [{destination: {host: sluice.limits.svc.cluster.local, port: {number: 7080}}}]
      retries: {attempts: 0}
