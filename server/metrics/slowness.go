package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/internal/exporter"
)

// Slowness says whether the other nodes find this node much slower than the rest.
type Slowness struct {
	Slow         bool
	LateProbes   float64       // the share of their probes; 0 unless Slow
	SlowestProbe time.Duration // 0 unless Slow

	SetAside      bool
	TimesSetAside uint64
}

var (
	slowDesc = exporter.Desc("sluice_slow",
		"1 if most other nodes find this node much slower than the rest, whether or not it is set aside, otherwise 0.")
	lateProbesDesc = exporter.Desc("sluice_slow_late_probes_ratio",
		"The share of the other nodes' recent probes that this node answered late. It is 0 unless sluice_slow is 1.")
	slowestProbeDesc = exporter.Desc("sluice_slow_longest_probe_seconds",
		"The longest round trip of the other nodes' recent probes to this node. It is 0 unless sluice_slow is 1.")
	setAsideDesc = exporter.Desc("sluice_set_aside",
		"1 if this node is set aside because it was slow, so that other nodes lead its partitions, otherwise 0.")
	timesSetAsideDesc = exporter.Desc("sluice_set_aside_total", "Times that this node has been set aside.")
)

func (s Slowness) collect(to chan<- prometheus.Metric) {
	to <- exporter.Gauge(slowDesc, exporter.OneIf(s.Slow))
	to <- exporter.Gauge(lateProbesDesc, s.LateProbes)
	to <- exporter.Gauge(slowestProbeDesc, s.SlowestProbe.Seconds())
	to <- exporter.Gauge(setAsideDesc, exporter.OneIf(s.SetAside))
	to <- exporter.Counter(timesSetAsideDesc, s.TimesSetAside)
}
