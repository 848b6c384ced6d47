package server

import (
	"context"
	"errors"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/internal/filewatch"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/metrics"
)

// A policyFile is the file with the node's policy.
type policyFile struct {
	path      string
	watch     *filewatch.Watcher
	readError string // why the last attempt to read the file failed; "": the file was read, whether valid or not
}

func newPolicyFile(path string) *policyFile {
	return &policyFile{path: path, watch: filewatch.New(path)}
}

// load reads the file and returns its policy, or an error if the file is unreadable or invalid. It applies and logs nothing. If
// the file cannot be read, for example for want of permissions or file descriptors, the next Changed of watch returns true, so
// that the node tries again. The caller must hold Node.policyMu once the node is shared.
func (f *policyFile) load() (*policy.Policy, error) {
	f.watch.BeginRead()
	p, err := policy.Load(f.path)
	f.readError = ""
	if wrong := (*policy.Error)(nil); err != nil && !errors.As(err, &wrong) {
		f.watch.ReadFailed()
		f.readError = err.Error()
	}
	return p, err
}

// initPolicy sets c.Policy and n.policy to the policy with which the node starts. That is the one in c.PolicyFile, else c.Policy,
// else the default. It fails if the file is unreadable or invalid. It also sets n.policyFile if there is a file. Call it before n
// is shared: it takes no lock.
func (n *Node) initPolicy(c *Config) (err error) {
	switch {
	case c.PolicyFile != "":
		n.policyFile = newPolicyFile(c.PolicyFile)
		if c.Policy, err = n.policyFile.load(); err != nil {
			return err
		}
	case c.Policy == nil:
		c.Policy = policy.Default()
	}
	n.policy = c.Policy
	n.metrics.SetPolicy(c.Policy.Fingerprint())
	return nil
}

// followFiles polls the policy file and those of Config.EnvoyConfig, if there are any, and applies them whenever they have
// changed. It blocks until ctx ends, and only logs errors. It locks n.policyMu for each poll.
func (n *Node) followFiles(ctx context.Context) {
	ticker := time.NewTicker(filewatch.Interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			n.policyMu.Lock()
			if n.policyFile != nil {
				n.checkPolicyFileLocked()
			}
			if n.hasEnvoyFiles() && n.envoy.watch.Changed() {
				n.reloadEnvoyConfigLocked(false)
			}
			n.policyMu.Unlock()
		}
	}
}

// ReloadPolicy reads the policy file, and the files of Config.EnvoyConfig, again, whether they have changed or not, and applies
// each of the two by itself before it returns. Errors are logged. If the policy file has one, the old policy stays. If single
// rules for Envoy are wrong, these stay as they were or are left out, and the others are applied; if the files are unusable, all
// old rules stay. Without such files ReloadPolicy does nothing. It locks n.policyMu.
func (n *Node) ReloadPolicy() {
	n.policyMu.Lock()
	defer n.policyMu.Unlock()
	if n.policyFile != nil {
		p, err := n.policyFile.load()
		n.applyReloadLocked(p, err)
	}
	if n.hasEnvoyFiles() {
		n.reloadEnvoyConfigLocked(true)
	}
}

// checkPolicyFileLocked applies the policy file if it has changed. If the file cannot be read, it logs each reason only once in a
// row. The caller must hold n.policyMu, and n.policyFile must not be nil.
func (n *Node) checkPolicyFileLocked() {
	if !n.policyFile.watch.Changed() {
		return
	}
	logged := n.policyFile.readError
	if p, err := n.policyFile.load(); err == nil || err.Error() != logged {
		n.applyReloadLocked(p, err)
	}
}

// applyReloadLocked takes both results of policyFile.load, makes p the policy if it differs, and counts and logs the outcome. The
// old policy stays if err is not nil, or if p charges rules that the files for Envoy lack. The caller must hold n.policyMu.
// n.policyFile must not be nil.
func (n *Node) applyReloadLocked(p *policy.Policy, err error) {
	if err == nil && n.hasEnvoyFiles() {
		err = n.envoy.checkChargesLocked(n.ratelimit.envoySettings(p), n.policyFile.path)
	}
	switch {
	case err != nil:
		n.policyRefusal.Store(causes(err))
		n.metrics.Reloaded(metrics.Refused)
		n.log.Error("the policy file is refused: the old policy stays", "policy", n.policy.Fingerprint(), "error", err.Error())
	case p.Fingerprint() == n.policy.Fingerprint():
		n.metrics.Reloaded(metrics.Unchanged)
		n.log.Info("the policy file means what it meant", "policy", p.Fingerprint())
	default:
		before, lost := n.policy.Fingerprint(), p.Lost(n.policy)
		n.setPolicyLocked(p)
		n.metrics.Reloaded(metrics.Applied)
		n.log.Info("the policy has changed", "policy", p.Fingerprint(), "before", before,
			"tiers", len(p.Tiers()), "known_keys", p.Keys(), "overrides", p.Overrides())
		n.metrics.ReportLosses(n.log, lost)
	}
}

// SetPolicy replaces the node's policy. Each call under way is decided by either the old policy or the new one. Counted
// units stay.
func (n *Node) SetPolicy(p *policy.Policy) {
	n.policyMu.Lock()
	defer n.policyMu.Unlock()
	n.setPolicyLocked(p)
}

// setPolicyLocked makes p, which must not be nil, the policy of all parts of a started node. It may read the rule files for Envoy
// again. The caller must hold n.policyMu. It does not check the charges of p against those rules, and does not log the change.
func (n *Node) setPolicyLocked(p *policy.Policy) {
	n.policy = p
	if n.cluster != nil {
		n.cluster.SetRules(n.rulesLocked()) // first, as calls may ask the cluster about the new tiers at once
	}
	n.decider.SetPolicy(p)
	if n.admin != nil {
		n.admin.SetPolicy(p)
	}
	n.metrics.SetPolicy(n.fingerprintLocked())
	if n.envoy != nil {
		n.envoy.followPolicyLocked(n)
	}
}

// rulesLocked returns the part of the policy, and of the rules for Envoy, that package cluster needs. The caller passes it to the
// cluster, and must hold n.policyMu once n is shared.
func (n *Node) rulesLocked() cluster.Rules {
	p := n.policy
	r := cluster.Rules{
		Policy: n.fingerprintLocked(), Horizon: p.Longest(), LargestLimit: p.LargestLimit(), Periods: p.Periods(),
		Tier: func(ref string) *limiter.Tier {
			tier, _ := p.ByRef(ref)
			return tier
		},
	}
	if n.envoy == nil {
		return r
	}
	for _, of := range n.envoy.config.Rules() {
		if !of.Unlimited {
			r.Horizon, r.LargestLimit = max(r.Horizon, of.Unit.Length()), max(r.LargestLimit, min(of.Limit, limiter.MaxLimit))
			r.Periods = append(r.Periods, of.Unit.Length())
		}
	}
	return r
}
