package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/internal/exporter"
)

// XDS says how a node gets its rules for Envoy by xDS.
type XDS struct {
	Connected            bool
	Since                time.Time     // when Connected changed
	Outdated             time.Duration // for how long the server may have had other rules
	Version, Fingerprint string        // of the rules in use; without a Fingerprint there are none
	Wrong                int           // mistakes in them
}

var (
	xdsConnectedDesc = exporter.Desc("sluice_xds_connected", "1 while the node is connected to its xDS server, otherwise 0.")
	xdsSinceDesc     = exporter.Desc("sluice_xds_connection_change_timestamp_seconds", "When the node last connected to or disconnected from its xDS "+
		"server, as a Unix timestamp. Initially the node's start time.")
	xdsOutdatedDesc = exporter.Desc("sluice_xds_rules_outdated_seconds", "How long the xDS rules may have been out of date, "+
		"because the server is unreachable, has sent nothing since the node connected, or sent an invalid response. 0 while the rules are current.")
	xdsRulesDesc = exporter.Desc("sluice_xds_rules_info", "Always 1. The labels show the fingerprint of the node's xDS rules and the version that "+
		"the server gave them.", "fingerprint", "version")
	xdsWrongDesc = exporter.Desc("sluice_xds_wrong_rules", "Errors in the rules from the xDS server. An invalid rule keeps its previous version, "+
		"or is skipped if it is new.")
)

// collect sends the metrics, or none if x is nil.
func (x *XDS) collect(to chan<- prometheus.Metric) {
	if x == nil {
		return
	}
	to <- exporter.Gauge(xdsConnectedDesc, exporter.OneIf(x.Connected))
	to <- exporter.Gauge(xdsSinceDesc, float64(x.Since.Unix()))
	to <- exporter.Gauge(xdsOutdatedDesc, x.Outdated.Seconds())
	to <- exporter.Gauge(xdsWrongDesc, float64(x.Wrong))
	if x.Fingerprint != "" {
		to <- exporter.Gauge(xdsRulesDesc, 1, x.Fingerprint, x.Version)
	}
}
