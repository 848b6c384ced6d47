package metrics

import (
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	rpccode "google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/customer/policymetrics"
	"github.com/overten/sluice/internal/exporter"
	"github.com/overten/sluice/limiter"
)

// Handler returns the handler of /metrics: these counts, and the usual metrics of the process and the Go runtime.
// version is that of the program.
func (m *Metrics) Handler(version string) http.Handler { return exporter.Handler(m, version) }

// The metrics that Metrics counts itself. Others are next to their counters.
var (
	decisionLabels = []string{"tier", "reason", "exactness"}
	checksDesc     = prometheus.NewDesc("sluice_decisions_total",
		"Rate limit checks that this node received and that got a decision, no matter which node leads the key. Denials that "+
			"a caller repeats from its cache are missing. The reason is `allowed`, or the reason for the denial in lowercase. "+
			"The tier is `(call)` for per-request limits and for Envoy's rules. The exactness is `exact`, `recovering` or "+
			"`degraded`, which a new cluster reports at first.", decisionLabels, nil)
	acquisitionsDesc = prometheus.NewDesc("sluice_acquisitions_total",
		"Requests to start a run that this node received and that got a decision. The labels are the same as for "+
			"sluice_decisions_total.", decisionLabels, nil)
	shadowedDesc = prometheus.NewDesc("sluice_shadow_denials_total",
		"Calls that exceeded a limit, but were allowed because their tier is in dry-run mode (`shadow: true`).", []string{"tier", "call", "reason"}, nil)
	callsDesc = prometheus.NewDesc("sluice_calls_total",
		"Completed calls from gateways and clients. A batch counts as one call, and gets the code of its first failed check. "+
			"A call to /v1/auth counts as `Check`, or as `Acquire` if it asks for a lease.",
		[]string{"method", "code"}, nil)
	requestsDesc = prometheus.NewDesc("sluice_requests_total",
		"Completed checks, acquisitions, renewals and releases, by outcome. Each check in a batch or in a multi-key call counts separately, "+
			"and so does each renewed lease.", []string{"request", "code"}, nil)
	refusedDesc = prometheus.NewDesc("sluice_overload_refusals_total",
		"Calls that the node rejected because it was overloaded. They do not count against any limit. A batch counts as one "+
			"call, except under the method `Forward` (calls from other nodes), where each check counts.", []string{"method"}, nil)
	durationDesc = prometheus.NewDesc("sluice_call_duration_seconds",
		"Duration of calls from gateways and clients, from parsing the request to building the response. Rejected calls are left out.",
		[]string{"method"}, nil)
)

// descs returns all metrics of a node, except those of the build, the process and the Go runtime.
func descs() []*prometheus.Desc {
	counts := []*prometheus.Desc{
		checksDesc, acquisitionsDesc, shadowedDesc, callsDesc, requestsDesc, refusedDesc, durationDesc, tierErrorsDesc,
		ruleHitsDesc, nearLimitDesc, uncountedDesc, meterUnitsDesc, meterDenialsDesc,
		rejectionsDesc, waitDesc,
	}
	return slices.Concat(counts, readingDescs, policymetrics.Descs, exporter.CredentialDescs)
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range descs() {
		to <- d
	}
}

// Collect implements prometheus.Collector: it sends all metrics of the node to the channel. It calls the function of SetReader,
// if one is set. It takes the locks itself, and is safe for concurrent use.
func (m *Metrics) Collect(to chan<- prometheus.Metric) {
	for name, t := range m.allTiers() {
		t.collect(to, name)
	}
	for method := range methods {
		m.collectCalls(to, method)
	}
	m.collectRequests(to)
	m.admission.collect(to)
	m.Policy.Collect(to)
	m.envoy.collect(to)
	m.collectTierErrors(to)
	if read := m.read.Load(); read != nil {
		r := (*read)()
		r.collect(to)
	}
}

// collect sends the counts of the tier with this name. It leaves out outcomes that haven't occurred,
// because most never do. The usual denials are the exception: their series start at 0, or else
// Prometheus's rate and increase would miss the first denials after a node starts.
func (t *Tier) collect(to chan<- prometheus.Metric, name string) {
	t.collectMeters(to, name)
	for call := range shadowedCalls {
		for r := range limiter.Reason(reasons) {
			if n := sumStripes(func(s Stripe) *atomic.Uint64 { return t.Shadowed(s, call, r) }); n > 0 {
				to <- exporter.Counter(shadowedDesc, n, name, shadowedNames[call], r.String())
			}
		}
	}
	for r := range reasons {
		for e := range degrees {
			d := &limiter.Decision{Reason: limiter.Reason(r), Exactness: limiter.Exactness(e)}
			labels := []string{name, d.Reason.String(), ExactnessName(d.Exactness)}
			possible := name != "" && d.Exactness != limiter.Undecided // keys without a tier have no limits
			n := sumStripes(func(s Stripe) *atomic.Uint64 { return t.Checks(s, d) })
			if n > 0 || possible && d.Reason == limiter.ReasonRateLimited {
				to <- exporter.Counter(checksDesc, n, labels...)
			}
			n = sumStripes(func(s Stripe) *atomic.Uint64 { return t.Acquisitions(s, d.Reason, d.Exactness) })
			if n > 0 || possible && d.Reason == limiter.ReasonConcurrencyLimited {
				to <- exporter.Counter(acquisitionsDesc, n, labels...)
			}
		}
	}
}

// collectRequests sends the counts of single requests by kind and code, without those that are 0.
func (m *Metrics) collectRequests(to chan<- prometheus.Metric) {
	for kind, name := range map[Method]string{Check: "check", Acquire: "acquire", Renew: "renew", Release: "release"} {
		for code := range codes.Code(codeCount) {
			if n := m.requests(kind, code); n > 0 {
				to <- exporter.Counter(requestsDesc, n, name, rpccode.Code(code).String())
			}
		}
	}
}

// collectCalls sends the refusals, the calls by code, and the histogram of durations of one method.
func (m *Metrics) collectCalls(to chan<- prometheus.Metric, method Method) {
	to <- exporter.Counter(refusedDesc, m.Refusals(method), method.String())
	for code := range codeCount {
		if n := sumStripes(func(s Stripe) *atomic.Uint64 { return &m.calls[s][method].codes[code] }); n > 0 {
			to <- exporter.Counter(callsDesc, n, method.String(), rpccode.Code(code).String())
		}
	}
	to <- sumHistograms(durationDesc, func(s Stripe) *histogram { return &m.calls[s][method].took }, method.String())
}

// ExactnessName returns a degree of exactness as it is in a label.
func ExactnessName(e limiter.Exactness) string {
	names := [degrees]string{limiter.Undecided: "undecided", limiter.Exact: "exact", limiter.Recovering: "recovering", limiter.Degraded: "degraded"}
	return names[e%degrees]
}
