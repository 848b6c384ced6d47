# The namespace for sluice.yaml. It enforces the "restricted" Pod Security Standard, which Sluice's
# pods meet.
apiVersion: v1
kind: Namespace
metadata:
  name: sluice
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/enforce-version: latest
