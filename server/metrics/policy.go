package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/customer/policy"
)

// A Reload is the result of reading the policy file again.
type Reload uint8

// The results.
const (
	Applied   Reload = iota // the new policy is in use
	Unchanged               // the file has the same policy
	Refused                 // the file has an error or cannot be read: the old policy stays in use
	reloadResults
)

var reloadNames = [reloadResults]string{"applied", "unchanged", "refused"}

// policyState are the metrics of the policy and its file.
type policyState struct {
	fingerprint atomic.Pointer[string] // nil until it is set
	reloads     [reloadResults]atomic.Uint64
	refused     atomic.Bool // the last reload was refused
	envoy       atomic.Bool // that of the files for Envoy was
	lost        [policy.Parts]atomic.Uint64
}

// SetPolicy sets the fingerprint of the policy in use.
func (m *Metrics) SetPolicy(fingerprint string) { m.policy.fingerprint.Store(&fingerprint) }

// Reloaded counts that the node read its policy file again, with the result r.
func (m *Metrics) Reloaded(r Reload) { m.policy.reloaded(r) }

// EnvoyConfigReloaded counts that the node read its files for Envoy again, with the result r.
func (m *Metrics) EnvoyConfigReloaded(r Reload) {
	m.policy.reloads[r].Add(1)
	m.policy.envoy.Store(r == Refused)
}

// PolicyRefused reports whether the last reload of the policy file was refused.
func (m *Metrics) PolicyRefused() bool { return m.policy.refused.Load() }

// EnvoyConfigRefused reports whether the last reload of the files for Envoy was refused.
func (m *Metrics) EnvoyConfigRefused() bool { return m.policy.envoy.Load() }

func (p *policyState) reloaded(r Reload) {
	p.reloads[r].Add(1)
	p.refused.Store(r == Refused)
}

var (
	policyDesc = prometheus.NewDesc("sluice_policy_info",
		"Always 1. The label shows the fingerprint of the policy in use.", []string{"fingerprint"}, nil)
	reloadsDesc = prometheus.NewDesc("sluice_policy_reloads_total",
		"Reloads of the policy file or the Envoy rule files, by result: `applied`, `unchanged` or `refused`.", []string{"result"}, nil)
	reloadedDesc = prometheus.NewDesc("sluice_policy_last_reload_successful",
		"1 if the policy file and the Envoy rule files were valid at the last reload. 0 while one of the files is invalid or unreadable.", nil, nil)
	shadowedDesc = prometheus.NewDesc("sluice_shadow_denials_total",
		"Calls that exceeded a limit, but were allowed because their tier is in dry-run mode (`shadow: true`).", []string{"tier", "call", "reason"}, nil)
)

// collect sends the policy's fingerprint if it is set, the counts of reloads and losses, and whether the last reloads were good.
func (p *policyState) collect(to chan<- prometheus.Metric) {
	if fingerprint := p.fingerprint.Load(); fingerprint != nil {
		to <- prometheus.MustNewConstMetric(policyDesc, prometheus.GaugeValue, 1, *fingerprint)
	}
	for r := range reloadResults {
		to <- counter(reloadsDesc, p.reloads[r].Load(), reloadNames[r])
	}
	good := 1.0
	if p.refused.Load() || p.envoy.Load() {
		good = 0
	}
	to <- prometheus.MustNewConstMetric(reloadedDesc, prometheus.GaugeValue, good)
	collectLosses(to, &p.lost)
}
