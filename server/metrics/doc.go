// Package metrics counts what a node does, and serves the counts to Prometheus.
//
// [Metrics] belongs to one node, so several nodes in one process have separate counts. Every decision is counted, so
// this must be cheap. Each count is spread over several counters, see [Stripe], so that processors rarely write to the
// same cache line. [Metrics.Handler] adds them up when Prometheus collects.
//
// The values of labels come from small fixed sets: tiers, reasons, degrees of exactness, methods and codes. A key is
// never a label.
//
// The help texts are the only description of the metrics: make reference generates docs/reference/metrics.md from them.
package metrics
