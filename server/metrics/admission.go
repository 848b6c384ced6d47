package metrics

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/internal/exporter"
	"github.com/overten/sluice/server/internal/admission"
)

var (
	rejectionsDesc = exporter.Desc("sluice_admission_rejections_total",
		"Calls from gateways and clients that this node received and rejected, because it or the key's leader had no time "+
			"for them. A batch counts as one call. The causes `long_queue`, `read_late`, `in_flight`, `queue_timeout`, "+
			"`canceled` and `deadline` mean that this node needs more CPU. With `leader`, the key's leader does. With "+
			"`renewals`, a connection's backlog would have let leases expire: keep it below 384 concurrent calls, or use a "+
			"longer TTL. With `memory`, too many batches were queued. With `paused`, the process was stopped for a moment.", "method", "cause")
	waitDesc = exporter.Desc("sluice_admission_wait_duration_seconds", "Time from the arrival of a call in its socket until the node started to work on it. "+
		"Calls that never started are left out.")
	queuedDesc = exporter.Desc("sluice_admission_queued_calls", "Calls that are waiting for the node to start them. A batch counts as one call.")
)

type admissionCounts struct {
	waits      [stripes]histogram
	rejections [methods][admission.Outcomes]atomic.Uint64
}

// Waited counts the time from a call's arrival until it started.
func (m *Metrics) Waited(s Stripe, wait time.Duration) { m.admission.waits[s%stripes].observe(wait) }

// Rejected counts the cause of a call's rejection.
func (m *Metrics) Rejected(method Method, cause admission.Outcome) {
	m.admission.rejections[method][cause].Add(1)
}

// collect also sends the counts that are 0, or Prometheus's rate and increase would miss the first surge.
func (a *admissionCounts) collect(to chan<- prometheus.Metric) {
	to <- sumHistograms(waitDesc, func(s Stripe) *histogram { return &a.waits[s] })
	for method := range methods {
		if method == Renew || method == Release { // they are never rejected
			continue
		}
		for cause := admission.Admitted + 1; cause < admission.Outcomes; cause++ {
			to <- exporter.Counter(rejectionsDesc, a.rejections[method][cause].Load(), method.String(), cause.String())
		}
	}
}
