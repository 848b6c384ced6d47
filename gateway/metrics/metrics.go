// Package metrics counts what the gateway does, and serves the counts to Prometheus.
package metrics

import (
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policymetrics"
	"github.com/overten/sluice/internal/exporter"
)

// An Outcome is the result of a request to a gateway.
type Outcome string

// Outcomes of requests.
const (
	Passed        Outcome = "passed"         // the upstream answered, or the gateway showed a key's usage
	Undecided     Outcome = "undecided"      // the upstream answered, though no node could decide: the policy is fail: open
	RefusedByCode Outcome = "refused"        // the gateway answered in place of the upstream
	UpstreamError Outcome = "upstream_error" // the upstream failed, was too slow, or answered with a status from 500 on
	Canceled      Outcome = "canceled"       // the client left before the answer was complete
)

// A MemoryUse names one of a gateway's memory limits.
type MemoryUse string

// The memory limits of a gateway.
const (
	Prompts     MemoryUse = "prompts"
	Connections MemoryUse = "connections"
)

// Readings are values that a gateway reads when Prometheus collects.
type Readings struct {
	Connections int64 // open connections of clients
	Credentials exporter.Credentials
	Lookups     *lookup.Status // nil: the policy has no key_lookup
}

// A Gateway has the metrics of one gateway. It is safe for concurrent use.
type Gateway struct {
	policymetrics.Policy

	requests, tokens, missing *prometheus.CounterVec
	evictions                 *prometheus.CounterVec
	limiter, upstream         prometheus.Histogram
	limitingOff               prometheus.Gauge
	droppedLines              prometheus.Counter
	read                      atomic.Pointer[func() Readings] // nil until SetReader is called
}

// NewGateway returns the metrics of a gateway, all at zero.
func NewGateway() *Gateway {
	seconds := func(name, help string) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.0005, 2, 18)})
	}
	g := &Gateway{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sluice_gateway_requests_total",
			Help: "Completed client requests, by outcome: `passed`, `undecided` (passed because the gateway failed open), `refused`, " +
				"`upstream_error` or `canceled`. The code is the gateway's error code, or `lookup_pending` if the key's lookup " +
				"hadn't finished.",
		}, []string{"outcome", "code"}),
		tokens: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sluice_gateway_tokens_total",
			Help: "Tokens counted on routes with usage, multiplied by the model's price if the meter has prices. The source is `usage` " +
				"(the upstream reported them), `estimate` or `reservation`.",
		}, []string{"meter", "source"}),
		missing: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sluice_gateway_missing_usage_total",
			Help: "Upstream responses that did not report complete token usage, by what was counted instead: `estimate` or " +
				"`reservation`.",
		}, []string{"meter", "source"}),
		evictions: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sluice_gateway_evictions_total",
			Help: "Prompts dropped (`prompts`) and connections or streams closed (`connections`) to stay within the gateway's memory " +
				"setting. Raise that setting if this counter grows under normal traffic.",
		}, []string{"memory"}),
		limitingOff: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "sluice_gateway_limiting_off", Help: "1 while limiting is turned off in the configuration, otherwise 0.",
		}),
		droppedLines: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "sluice_gateway_access_log_dropped_total", Help: "Access log lines that were dropped because the output failed or was too slow.",
		}),
		limiter:  seconds("sluice_gateway_limiter_duration_seconds", "Time that the gateway waited for a rate limit decision."),
		upstream: seconds("sluice_gateway_upstream_duration_seconds", "Time that the upstream took to send its response headers."),
	}
	g.evictions.WithLabelValues(string(Prompts))
	g.evictions.WithLabelValues(string(Connections))
	return g
}

// Evicted counts something that the gateway gave up to stay within a memory limit.
func (g *Gateway) Evicted(use MemoryUse) { g.evictions.WithLabelValues(string(use)).Inc() }

// Ended counts a request. code is the code of the error that the gateway answered with, "" if the upstream answered.
func (g *Gateway) Ended(o Outcome, code string) { g.requests.WithLabelValues(string(o), code).Inc() }

// Settled counts the tokens of an answer. source says where the number came from, and missing that this is not its usage.
func (g *Gateway) Settled(meter, source string, tokens uint32, missing bool) {
	g.tokens.WithLabelValues(meter, source).Add(float64(tokens))
	if missing {
		g.missing.WithLabelValues(meter, source).Inc()
	}
}

// AccessLogDropped counts lines that are missing from the access log.
func (g *Gateway) AccessLogDropped(lines int) { g.droppedLines.Add(float64(lines)) }

// Decided records how long the gateway waited for a decision.
func (g *Gateway) Decided(took time.Duration) { g.limiter.Observe(took.Seconds()) }

// Answered records how long the upstream took until the header of its answer.
func (g *Gateway) Answered(took time.Duration) { g.upstream.Observe(took.Seconds()) }

// SetLimitingOff records whether the configuration switches all limits off.
func (g *Gateway) SetLimitingOff(off bool) { g.limitingOff.Set(exporter.OneIf(off)) }

// SetReader sets the function that returns the readings. Each collection calls it, perhaps several at the same time.
func (g *Gateway) SetReader(read func() Readings) { g.read.Store(&read) }

// Handler returns the handler of /metrics: these counts, and the usual metrics of the process and the Go runtime.
// version is that of the program.
func (g *Gateway) Handler(version string) http.Handler { return exporter.Handler(g, version) }

var connectionsDesc = prometheus.NewDesc("sluice_gateway_connections", "Open client connections.", nil, nil)

func (g *Gateway) collectors() []prometheus.Collector {
	return []prometheus.Collector{g.requests, g.tokens, g.missing, g.evictions, g.limitingOff, g.droppedLines, g.limiter, g.upstream}
}

// Describe implements prometheus.Collector.
func (g *Gateway) Describe(to chan<- *prometheus.Desc) {
	for _, c := range g.collectors() {
		c.Describe(to)
	}
	to <- connectionsDesc
	for _, d := range slices.Concat(policymetrics.Descs, exporter.CredentialDescs) {
		to <- d
	}
}

// Collect implements prometheus.Collector. It calls the function of SetReader.
func (g *Gateway) Collect(to chan<- prometheus.Metric) {
	for _, c := range g.collectors() {
		c.Collect(to)
	}
	g.Policy.Collect(to)
	if read := g.read.Load(); read != nil {
		r := (*read)()
		to <- exporter.Gauge(connectionsDesc, float64(r.Connections))
		r.Credentials.Collect(to)
		policymetrics.CollectLookups(to, r.Lookups)
	}
}
