package server

import (
	"errors"
	"sync/atomic"

	"github.com/overten/sluice/internal/filewatch"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/envoy"
	"github.com/overten/sluice/server/envoy/rules"
	"github.com/overten/sluice/server/metrics"
)

// An envoyConfig is the configuration of envoyproxy/ratelimit that a node uses, and its files, if it has any. Its fields, except active, are guarded
// by Node.policyMu.
type envoyConfig struct {
	path          string
	watch         *filewatch.Watcher
	readError     string // why the files could not be read at the last attempt; "": they were, whether valid or not
	merged        bool   // what policy.Envoy.MergeDomains was when they were read
	rulesRefused  bool   // the files were refused only because the policy charges rules that they lack
	policyRefused bool   // the policy file was refused only because it charges rules that the files lack
	config        *rules.Config
	active        atomic.Pointer[envoy.Ruleset]
}

// hasEnvoyFiles reports whether the node has rules for Envoy from files.
func (n *Node) hasEnvoyFiles() bool { return n.envoy != nil && n.xds == nil }

// envoyServices returns the configuration of Envoy's services, which the caller passes to envoy.Register. n.decider must be set.
func (n *Node) envoyServices(c *Config) envoy.Config {
	of := envoy.Config{
		Decider: n.decider, RateLimit: c.EnvoyRateLimit, Authz: c.EnvoyAuthz, Fields: c.HTTPFields,
		Rules: n.rulesForEnvoy, Uncounted: n.metrics.Domain(""), Invalid: n.reportEnvoy,
	}
	if r := c.Ratelimit; r != nil {
		of.RulesOnly, of.Shadow = true, r.Shadow
	}
	if n.xds != nil {
		of.NoRules = n.xds.whyNoRules
	}
	return of
}

// initEnvoyConfig reads the files of c.EnvoyConfig and activates their rules, or prepares for c.XDS. With neither set it leaves
// n.envoy nil. If only some rules are wrong, it logs that and returns nil; after an error the node must not start. Call it after
// initPolicy, before n is shared: it takes no lock.
func (n *Node) initEnvoyConfig(c *Config) error {
	if c.XDS != nil {
		return n.initXDS(c)
	}
	if c.EnvoyConfig == "" {
		if len(n.policy.Envoy().Charges) > 0 {
			n.log.Warn("the policy's envoy.charges have no effect without --envoy-config or --xds-server")
		}
		return nil
	}
	if !c.EnvoyRateLimit {
		return errors.New("the configuration of envoyproxy/ratelimit needs Envoy's rate limit service, which is off")
	}
	n.envoy = &envoyConfig{path: c.EnvoyConfig, watch: rules.Watch(c.EnvoyConfig)}
	config, mistakes := n.envoy.load(n.ratelimit.envoySettings(n.policy))
	if config == nil {
		return mistakes
	}
	if err := config.CheckCharges(n.policy.Envoy().Charges, c.PolicyFile); err != nil {
		return err
	}
	if mistakes != nil {
		n.reportEnvoyMistakes(mistakes)
	}
	return n.setEnvoyConfigLocked(config) // n is not shared yet
}

// reportEnvoyMistakes logs and counts that the node uses files which have mistakes.
func (n *Node) reportEnvoyMistakes(mistakes error) {
	n.envoyRefusal.Store(causes(mistakes))
	n.metrics.EnvoyConfigReloaded(metrics.Refused)
	n.log.Error("parts of the files of --envoy-config are refused: a wrong rule stays as it was or is left out, and all others count", "error", mistakes.Error())
}

// load reads the files and returns their rules, without activating them. If only some rules are wrong, it returns both rules and
// an error; nil rules mean that nothing is usable. If a file cannot be read, the next Changed of watch returns true, so that the
// node tries again. The caller must hold Node.policyMu. of has the settings for Envoy, of which only MergeDomains counts. It logs
// nothing.
func (e *envoyConfig) load(of policy.Envoy) (*rules.Config, error) {
	e.watch.BeginRead()
	e.merged = of.MergeDomains
	c, err := rules.Reload(e.config, e.path, e.merged)
	e.readError = ""
	if wrong := (*rules.Error)(nil); err != nil && !errors.As(err, &wrong) {
		e.watch.ReadFailed()
		e.readError = err.Error()
	}
	return c, err
}

// rulesForEnvoy returns the current rules for Envoy's requests, nil if there are none.
func (n *Node) rulesForEnvoy() *envoy.Ruleset {
	if n.envoy == nil {
		return nil
	}
	return n.envoy.active.Load()
}

// reloadEnvoyConfigLocked reads the files again, applies the rules that are right, and logs the mistakes. If it can apply
// nothing, the node keeps its rules and logs the error. It does not log the same read error twice in a row, unless always is set:
// pass false when polling the files, true for a reload that was asked for. Afterwards it retries a policy file that was refused
// for want of rules. The caller must hold n.policyMu, and hasEnvoyFiles must be true.
func (n *Node) reloadEnvoyConfigLocked(always bool) {
	logged := n.envoy.readError
	c, mistakes := n.envoy.load(n.ratelimit.envoySettings(n.policy))
	err := mistakes
	if c != nil {
		err = c.CheckCharges(n.policy.Envoy().Charges, n.policyPath())
		n.envoy.rulesRefused = err != nil
	}
	same := err == nil && c.Fingerprint() == n.envoy.config.Fingerprint()
	if same {
		err = n.activateLocked(c) // the fingerprint lacks descriptors without limits, where the rules are written, and mistakes
	} else if err == nil {
		err = n.setEnvoyConfigLocked(c)
	}
	switch {
	case err == nil && mistakes != nil:
		n.reportEnvoyMistakes(mistakes)
	case err == nil && same:
		n.metrics.EnvoyConfigReloaded(metrics.Unchanged)
		n.log.Info("the files of --envoy-config mean what they meant", "fingerprint", c.Fingerprint())
		return
	case err == nil:
		n.metrics.EnvoyConfigReloaded(metrics.Applied)
	case always || err.Error() != logged:
		n.envoyRefusal.Store(causes(err))
		n.metrics.EnvoyConfigReloaded(metrics.Refused)
		n.log.Error("the files of --envoy-config are refused: the old rules stay", "fingerprint", n.envoy.config.Fingerprint(), "error", err.Error())
	default:
		return // the files are still unreadable, so a rejected policy would only be rejected and logged again
	}
	if n.envoy.policyRefused {
		n.envoy.policyRefused = false
		n.applyReloadLocked(n.policyFile.load())
	}
}

// checkChargesLocked returns an error, and sets e.policyRefused, if of.Charges names rules that both the active rules and the
// files on disk lack. It may read the files, but activates nothing. of belongs to a new policy, which the caller must refuse
// after an error. path is that of its file, for the error's text. The caller must hold Node.policyMu.
func (e *envoyConfig) checkChargesLocked(of policy.Envoy, path string) error {
	err := e.config.CheckCharges(of.Charges, path)
	if err == nil {
		return nil
	}
	if c, _ := rules.Reload(e.config, e.path, of.MergeDomains); c != nil && c.CheckCharges(of.Charges, path) == nil {
		return nil // followPolicyLocked applies them
	}
	e.policyRefused = true
	return err
}

// policyPath returns the path of the policy file, "" if there is none.
func (n *Node) policyPath() string {
	if n.policyFile == nil {
		return ""
	}
	return n.policyFile.path
}

// activateLocked makes c the rules for Envoy's requests, with the current policy's settings for Envoy, and updates the metrics
// and the cluster. After an error the old rules stay. The caller must hold n.policyMu, and neither c nor n.envoy may be nil. The
// caller checks the policy's charges against c, if they matter, and logs the change.
func (n *Node) activateLocked(c *rules.Config) error {
	of := n.ratelimit.envoySettings(n.policy)
	if n.xds != nil && of.Headers == nil {
		of.Headers = new(policy.EnvoyHeaders) // Envoy Gateway has the proxy add them, and clients would get them twice
	}
	set, err := envoy.NewRuleset(c, of, n.metrics, n.log)
	if err != nil {
		return err
	}
	n.envoy.config = c
	n.metrics.SetPolicy(n.fingerprintLocked())
	if n.cluster != nil {
		n.cluster.SetRules(n.rulesLocked()) // first, as requests may ask the cluster about the new periods at once
	}
	n.envoy.active.Store(set)
	return nil
}

// setEnvoyConfigLocked makes c, which is from the files, the rules for Envoy's requests, updates the metrics and the cluster, and
// logs that and the warnings of c. After an error the old rules stay, and the caller logs it. The caller must hold n.policyMu. c
// and n.envoy must not be nil.
func (n *Node) setEnvoyConfigLocked(c *rules.Config) error {
	before := n.envoy.config
	if err := n.activateLocked(c); err != nil {
		return err
	}
	n.log.Info("rules for Envoy", "path", n.envoy.path, "fingerprint", c.Fingerprint(), "domains", len(c.Domains()), "rules", len(c.Rules()))
	if before != nil {
		for _, domain := range before.Domains() {
			if !c.Has(domain) {
				n.log.Warn("the files of --envoy-config lack a domain that they had: its requests are not limited by them any more", "domain", domain)
			}
		}
	}
	for _, w := range c.Warnings() {
		n.log.Warn("the files of --envoy-config may say what is not meant", "warning", w.String())
	}
	return nil
}

// fingerprintLocked returns the fingerprint of the policy and the rules for Envoy. Those of all nodes should be the same.
func (n *Node) fingerprintLocked() string {
	if n.envoy == nil {
		return n.policy.Fingerprint()
	}
	return n.envoy.config.FingerprintWith(n.policy.Fingerprint())
}

// followPolicyLocked applies what n.policy, which has just been replaced, says about Envoy. It reads the rule files again if the
// new policy needs that. It only logs errors. e must be n.envoy and not nil, and the caller must hold n.policyMu.
func (e *envoyConfig) followPolicyLocked(n *Node) {
	of := n.ratelimit.envoySettings(n.policy)
	if n.hasEnvoyFiles() && (of.MergeDomains != e.merged || e.rulesRefused || e.config.CheckCharges(of.Charges, "") != nil) {
		n.reloadEnvoyConfigLocked(true)
	}
	if e.active.Load() != nil {
		_ = n.activateLocked(e.config) // it has been active before
	}
}
