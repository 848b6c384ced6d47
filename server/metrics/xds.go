package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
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
	xdsConnectedDesc = desc("sluice_xds_connected", "1 while the node has a stream to its xDS server, else 0.")
	xdsSinceDesc     = desc("sluice_xds_connection_change_timestamp_seconds", "When the node got or lost that stream, or started, in seconds since 1970.")
	xdsOutdatedDesc  = desc("sluice_xds_rules_outdated_seconds", "For how long the xDS server has been away, has sent nothing on a new stream, or has had its response refused. 0 while the rules are current.")
	xdsRulesDesc     = desc("sluice_xds_rules_info", "1, labeled by the fingerprint of the rules that the node has by xDS, and the server's version of them.", "fingerprint", "version")
	xdsWrongDesc     = desc("sluice_xds_wrong_rules", "Mistakes in the rules of the xDS server. A wrong rule stays as it was, or is left out.")
)

// collect passes the metrics to gauge, none if x is nil.
func (x *XDS) collect(gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	if x == nil {
		return
	}
	gauge(xdsConnectedDesc, oneIf(x.Connected))
	gauge(xdsSinceDesc, float64(x.Since.Unix()))
	gauge(xdsOutdatedDesc, x.Outdated.Seconds())
	gauge(xdsWrongDesc, float64(x.Wrong))
	if x.Fingerprint != "" {
		gauge(xdsRulesDesc, 1, x.Fingerprint, x.Version)
	}
}
