// Package policymetrics has the Prometheus metrics of the policy and of key lookups, which both
// nodes and the gateway export.
package policymetrics

import (
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/exporter"
)

// A Reload is the result of reading a file again.
type Reload uint8

// The results.
const (
	Applied   Reload = iota // the new content is in use
	Unchanged               // the file has the same content
	Refused                 // the file has an error or cannot be read: the old content stays in use
	reloadResults
)

var reloadNames = [reloadResults]string{"applied", "unchanged", "refused"}

// Policy has the metrics of the policy and its file. The zero value is ready, and safe for
// concurrent use.
type Policy struct {
	fingerprint   atomic.Pointer[string] // nil until it is set
	reloads       [reloadResults]atomic.Uint64
	policyRefused atomic.Bool // at the last reload
	rulesRefused  atomic.Bool // at the last reload of the rule files for Envoy
	lost          [policy.Parts]atomic.Uint64
}

// SetPolicy sets the fingerprint of the policy in use.
func (p *Policy) SetPolicy(fingerprint string) { p.fingerprint.Store(&fingerprint) }

// Reloaded counts a reload of the policy file.
func (p *Policy) Reloaded(r Reload) {
	p.reloads[r].Add(1)
	p.policyRefused.Store(r == Refused)
}

// EnvoyConfigReloaded counts a reload of a node's rule files for Envoy.
func (p *Policy) EnvoyConfigReloaded(r Reload) {
	p.reloads[r].Add(1)
	p.rulesRefused.Store(r == Refused)
}

// ReportLosses counts and logs what the previous policy had and the new one lacks, because the file
// may have been cut off by mistake. If lost is empty, it does nothing.
func (p *Policy) ReportLosses(log *slog.Logger, lost []policy.Loss) {
	if len(lost) == 0 {
		return
	}
	details := make([]string, len(lost))
	for i, l := range lost {
		p.lost[l.Part].Add(1)
		details[i] = l.Detail
	}
	log.Warn("the new policy removes keys or settings that the previous policy had: if this is a mistake, restore the previous file", "lost", strings.Join(details, "; "))
}

var (
	policyDesc = prometheus.NewDesc("sluice_policy_info",
		"Always 1. The label shows the fingerprint of the policy in use.", []string{"fingerprint"}, nil)
	reloadsDesc = prometheus.NewDesc("sluice_policy_reloads_total",
		"Reloads of the policy file or the Envoy rule files, by result: `applied`, `unchanged` or `refused`.", []string{"result"}, nil)
	reloadedDesc = prometheus.NewDesc("sluice_policy_last_reload_successful",
		"1 if the policy file and the Envoy rule files were valid at the last reload. 0 while one of the files is invalid or unreadable.", nil, nil)

	lossesDesc = prometheus.NewDesc("sluice_policy_losses_total",
		"Policy reloads that removed something important, by part: `keys` (key_lookup, or more than half of the listed "+
			"keys), `require_known_keys`, `tiers` (a tier or a meter), `default_tier` or `call_limits`.", []string{"part"}, nil)
)

// Descs describes the metrics that [Policy.Collect] and [CollectLookups] send.
var Descs = append([]*prometheus.Desc{policyDesc, reloadsDesc, reloadedDesc, lossesDesc}, lookupDescs...)

// Collect sends the metrics to a collector's channel.
func (p *Policy) Collect(to chan<- prometheus.Metric) {
	if fingerprint := p.fingerprint.Load(); fingerprint != nil {
		to <- exporter.Gauge(policyDesc, 1, *fingerprint)
	}
	for r := range reloadResults {
		to <- exporter.Counter(reloadsDesc, p.reloads[r].Load(), reloadNames[r])
	}
	to <- exporter.Gauge(reloadedDesc, exporter.OneIf(!p.policyRefused.Load() && !p.rulesRefused.Load()))
	for part := range p.lost {
		to <- exporter.Counter(lossesDesc, p.lost[part].Load(), policy.Part(part).String())
	}
}
