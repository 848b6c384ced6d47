// Package exporter serves Prometheus metrics, and has those that every Sluice server exports: its
// version, its process and its TLS and token files.
//
// The help texts of all metrics are written for users, because make reference generates
// docs/reference/metrics.md from them.
package exporter

import (
	"net/http"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Handler returns the handler of /metrics, which serves [Registry].
func Handler(own prometheus.Collector, version string) http.Handler {
	registry := Registry(own, version)
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{Registry: registry})
}

// Registry returns a server's own metrics, with those of the build, the process and the Go runtime.
func Registry(own prometheus.Collector, version string) *prometheus.Registry {
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "sluice_build_info", Help: "Always 1. The labels show the Sluice version and the Go version.",
		ConstLabels: prometheus.Labels{"version": version, "go_version": runtime.Version()},
	})
	info.Set(1)
	registry := prometheus.NewRegistry()
	registry.MustRegister(own, info, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return registry
}

// Desc describes a metric. labels are the names of its labels.
func Desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Counter returns a sample of a counter. labels are the values of its labels.
func Counter(d *prometheus.Desc, n uint64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), labels...)
}

// Gauge returns a sample of a gauge. labels are the values of its labels.
func Gauge(d *prometheus.Desc, v float64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

// OneIf returns the value of a gauge that shows a condition.
func OneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
