package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/internal/secure"
)

// CredentialFiles says whether a certificate, key, CA or token file of a port is currently rejected.
type CredentialFiles struct {
	Port     string
	Rejected bool
}

var credentialsRejectedDesc = desc("sluice_credential_file_rejected", "1 while a certificate, key, CA or token file of a port "+
	"can't be read or used, so that its previous contents stay in use.", "port")

// OfCredentials returns the readings of conditions. Those without a certificate have no Expiry.
func OfCredentials(conditions []secure.Condition) (expiry []Expiry, files []CredentialFiles) {
	for _, c := range conditions {
		if !c.Expiry.At.IsZero() {
			expiry = append(expiry, Expiry{Port: c.Name, At: c.Expiry.At, RenewBy: c.Expiry.RenewBy})
		}
		files = append(files, CredentialFiles{Port: c.Name, Rejected: c.HasRejectedFile()})
	}
	return expiry, files
}

func collectCredentialFiles(to chan<- prometheus.Metric, all []CredentialFiles) {
	for _, files := range all {
		to <- prometheus.MustNewConstMetric(credentialsRejectedDesc, prometheus.GaugeValue, oneIf(files.Rejected), files.Port)
	}
}
