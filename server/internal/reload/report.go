package reload

import (
	"strings"

	"github.com/overten/sluice/customer/policymetrics"
	"github.com/overten/sluice/server/envoyrules"
)

// An outcome is what became of a pair of candidates.
type outcome struct {
	before, after *Snapshot
	problems      problems
}

// rulesChanged reports whether the rules have a new meaning.
func (o outcome) rulesChanged() bool {
	return o.after.Rules != o.before.Rules && o.after.Rules.Fingerprint() != o.before.Rules.Fingerprint()
}

// reportPolicy records, counts and logs what became of the policy file.
func (r *Reloader) reportPolicy(o outcome) {
	log, counts := r.config.Log, r.config.Metrics
	p, err := o.after.Policy, o.problems.policy
	r.policyFile.problem.Store(&err)
	switch {
	case err != nil:
		counts.Reloaded(policymetrics.Refused)
		log.Error("rejected the policy file, keeping the previous policy", "policy", p.Fingerprint(), "error", err.Error())
	case p == o.before.Policy:
		counts.Reloaded(policymetrics.Unchanged)
		log.Info("policy unchanged", "policy", p.Fingerprint())
	default:
		counts.Reloaded(policymetrics.Applied)
		log.Info("policy reloaded", "policy", p.Fingerprint(), "before", o.before.Policy.Fingerprint(),
			"tiers", len(p.Tiers()), "known_keys", p.Keys(), "overrides", p.Overrides())
		counts.ReportLosses(log, p.Lost(o.before.Policy))
		if restarted := p.RestartedCounts(o.before.Policy); len(restarted) > 0 {
			log.Warn("a window has changed between sliding and calendar, so its count starts again: "+
				"to carry customers' usage over to a calendar window, use sluice usage set", "windows", strings.Join(restarted, "; "))
		}
	}
}

// reportRules records, counts and logs what became of the rule files. mistakes is the error of
// loading them.
func (r *Reloader) reportRules(o outcome, mistakes error) {
	log, counts := r.config.Log, r.config.Metrics
	if o.rulesChanged() {
		r.logRules(o.before.Rules, o.after.Rules)
	}
	switch err := o.problems.rules; {
	case err != nil:
		r.ruleFiles.problem.Store(&err)
		counts.EnvoyConfigReloaded(policymetrics.Refused)
		log.Error("rejected the --envoy-config files, keeping the previous rules", "fingerprint", o.after.Rules.Fingerprint(), "error", err.Error())
	case mistakes != nil:
		r.reportMistakes(mistakes)
	case o.rulesChanged():
		r.ruleFiles.problem.Store(nil)
		counts.EnvoyConfigReloaded(policymetrics.Applied)
	default:
		r.ruleFiles.problem.Store(nil)
		counts.EnvoyConfigReloaded(policymetrics.Unchanged)
		log.Info("Envoy rules unchanged", "fingerprint", o.after.Rules.Fingerprint())
	}
}

// reportMistakes records, counts and logs that the rule files in use have invalid parts.
func (r *Reloader) reportMistakes(mistakes error) {
	r.ruleFiles.problem.Store(&mistakes)
	r.config.Metrics.EnvoyConfigReloaded(policymetrics.Refused)
	r.config.Log.Error("some --envoy-config rules are invalid: each invalid rule keeps its previous version or is skipped, and the valid rules apply",
		"error", mistakes.Error())
}

// logRules logs new rules from the files, and their warnings. before is nil at the start.
func (r *Reloader) logRules(before, after *envoyrules.Config) {
	log := r.config.Log
	log.Info("loaded Envoy rules", "path", r.ruleFiles.path, "fingerprint", after.Fingerprint(), "domains", len(after.Domains()), "rules", len(after.Rules()))
	if before != nil {
		for _, domain := range before.Domains() {
			if !after.Has(domain) {
				log.Warn("a domain was removed from the --envoy-config files, so their rules no longer limit its requests", "domain", domain)
			}
		}
	}
	for _, w := range after.Warnings() {
		log.Warn("possible mistake in the --envoy-config files", "warning", w.String())
	}
}
