apiVersion: v2
name: sluice
description: A distributed rate limiter with exact sliding windows and no database
type: application
# Keep this version equal to cmd/sluice/VERSION.
version: 0.7.0
# The default image tag. `make image` uses the tag "devel". In the packaged chart, `make dist` sets
# appVersion to the release's version.
appVersion: devel
# The image has no shell, so the pause before SIGTERM needs preStop.sleep from Kubernetes 1.30. The
# Makefile and the tests read the minimum version from here. Update the README when you change it.
kubeVersion: ">=1.30.0-0"
keywords: [rate-limiting, grpc, envoy]
