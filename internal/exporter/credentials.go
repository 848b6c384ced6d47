package exporter

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/internal/secure"
)

// Credentials has the metrics of a server's certificates and tokens, and of the callers that they
// kept out.
type Credentials struct {
	Conditions []secure.Condition // of the files of ports and outgoing connections
	Reloads    []Reloads
	Refusals   []Refusals
}

// Reloads is how often a port applied and rejected changed certificate and token files.
type Reloads struct {
	Port             string
	Applied, Refused uint64
}

// Refusals is how many connections and callers a port has rejected for one reason.
type Refusals struct {
	Port, Reason string
	Count        uint64
}

// ReadCredentials returns conditions together with the current counts of ports.
func ReadCredentials(conditions []secure.Condition, ports ...*secure.Guard) Credentials {
	c := Credentials{Conditions: conditions}
	for _, port := range ports {
		applied, refused := port.Reloads()
		c.Reloads = append(c.Reloads, Reloads{port.Name, applied, refused})
		for cause, n := range port.Refusals() {
			c.Refusals = append(c.Refusals, Refusals{port.Name, string(cause), n})
		}
	}
	return c
}

var (
	credentialsDesc = Desc("sluice_credential_reloads_total",
		"Reloads of a port's certificate, key and token files, by result: `applied`, or `refused` (the previous files stay "+
			"in use).", "port", "result")
	expiryDesc  = Desc("sluice_certificate_expiry_timestamp_seconds", "Earliest expiry time of a port's certificate and its CA certificates, as a Unix timestamp.", "port")
	renewByDesc = Desc("sluice_certificate_renew_by_timestamp_seconds", "Time by which a port's first expiring certificate should be "+
		"renewed, as a Unix timestamp. This is a sixth of the certificate's lifetime before expiry, and at most 14 days before.", "port")
	refusalsDesc = Desc("sluice_refused_connections_total", "Connections and callers that a port rejected, by reason.", "port", "reason")
	rejectedDesc = Desc("sluice_credential_file_rejected", "1 while a certificate, key, CA or token file of a port "+
		"can't be read or used, so that its previous contents stay in use.", "port")
)

// CredentialDescs describes the metrics that [Credentials.Collect] sends.
var CredentialDescs = []*prometheus.Desc{credentialsDesc, expiryDesc, renewByDesc, refusalsDesc, rejectedDesc}

// Collect sends the metrics to a collector's channel.
func (c *Credentials) Collect(to chan<- prometheus.Metric) {
	for _, files := range c.Conditions {
		to <- Gauge(rejectedDesc, OneIf(files.HasRejectedFile()), files.Name)
		if !files.Expiry.At.IsZero() { // there is a certificate
			to <- Gauge(expiryDesc, float64(files.Expiry.At.Unix()), files.Name)
			to <- Gauge(renewByDesc, float64(files.Expiry.RenewBy.Unix()), files.Name)
		}
	}
	for _, r := range c.Reloads {
		to <- Counter(credentialsDesc, r.Applied, r.Port, "applied")
		to <- Counter(credentialsDesc, r.Refused, r.Port, "refused")
	}
	for _, r := range c.Refusals {
		to <- Counter(refusalsDesc, r.Count, r.Port, r.Reason)
	}
}
