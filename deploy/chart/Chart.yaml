apiVersion: v2
name: sluice
description: A distributed rate limiter that is exact, as a cluster of nodes
type: application
# That of cmd/sluice/VERSION.
version: 0.2.0
# The tag of make image. In the chart that make dist writes it is the version.
appVersion: devel
# The least version, which Makefile, tests and README follow. It has the kubelet's own pause before SIGTERM (preStop.sleep): the image has
# no shell to sleep with.
kubeVersion: ">=1.30.0-0"
keywords: [rate-limiting, grpc, envoy]
