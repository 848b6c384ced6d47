// Package reload reloads a node's policy and its rules for Envoy when a file changes, on SIGHUP, or
// from xDS.
//
// Every change takes the same steps. A source (a changed file, SIGHUP or an xDS server)
// supplies candidates. The pure function resolve decides on the next [Snapshot], publish puts it
// into use, and the outcome is logged and counted.
package reload

import (
	"log/slog"
	"sync/atomic"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/configfile/filewatch"
	"github.com/overten/sluice/internal/process/chanlock"
	"github.com/overten/sluice/server/envoyrules"
	"github.com/overten/sluice/server/internal/port/envoy"
	"github.com/overten/sluice/server/metrics"
)

// Config is the configuration of a Reloader. All fields are required, except one of the first two.
type Config struct {
	PolicyFile string
	Policy     *policy.Policy // used if there is no PolicyFile
	// EnvoySettings returns the settings for Envoy that apply with a policy.
	EnvoySettings func(*policy.Policy) policy.Envoy
	// Publish passes each new snapshot to the parts of the node, one call at a time, just before
	// Current returns it. It is not called for the policy and the files that the node starts with.
	Publish func(next *Snapshot)
	Metrics *metrics.Metrics
	Log     *slog.Logger
	// MembersLacking returns the members that don't know all these fields of a policy.
	MembersLacking func(fields []string) []peer.OlderMember
}

// A Reloader holds the current Snapshot. Its methods are safe for concurrent use, except
// LoadRuleFiles and ExpectRules, which belong to the start of a node.
type Reloader struct {
	config  Config
	current atomic.Pointer[Snapshot]

	mu         chanlock.Mutex // held from reading a candidate until its outcome is reported
	policyFile *source        // nil: there is none
	ruleFiles  *source        // nil: there are none

	loggedConflict string // guarded by mu
}

// New returns a Reloader without rules for Envoy. It fails if the policy file is unreadable or invalid.
func New(c Config) (*Reloader, error) {
	r := &Reloader{config: c}
	first := &Snapshot{Policy: c.Policy, policyPath: c.PolicyFile}
	if c.PolicyFile != "" {
		r.policyFile = &source{path: c.PolicyFile, watch: filewatch.New(c.PolicyFile)}
		candidate := r.readPolicy()
		if candidate.err != nil {
			return nil, candidate.err
		}
		first.Policy = candidate.policy
	}
	r.store(first)
	return r, nil
}

// LoadRuleFiles makes the file or folder at path the source of rules, and loads it. If only some
// rules are invalid, it logs that and returns nil. After an error the Reloader must not be used.
func (r *Reloader) LoadRuleFiles(path string) error {
	r.ruleFiles = &source{path: path, watch: envoyrules.Watch(path)}
	before := *r.Current()
	before.checkCharges = true
	candidate := r.readRules(before.Policy)
	first, found := resolve(before, policyCandidate{}, candidate)
	if found.rules != nil {
		return found.rules
	}
	if candidate.err != nil {
		r.reportMistakes(candidate.err)
	}
	if err := r.compile(&first); err != nil {
		return err
	}
	r.store(&first)
	r.logRules(nil, first.Rules)
	return nil
}

// ExpectRules makes SetRules the source of rules.
func (r *Reloader) ExpectRules() (err error) {
	first := *r.Current()
	if first.Rules, err = envoyrules.FromXDS(nil, nil); err != nil {
		return err
	}
	r.current.Store(&first)
	return nil
}

// Current returns the snapshot in use. It never blocks.
func (r *Reloader) Current() *Snapshot { return r.current.Load() }

// SetRules replaces the rules with those of an xDS server, and drops the counters of rules that are
// gone. After an error the old rules stay. The caller logs the outcome.
func (r *Reloader) SetRules(c *envoyrules.Config) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next, _ := resolve(*r.Current(), policyCandidate{}, rulesCandidate{rules: c})
	if err := r.compile(&next); err != nil {
		return err
	}
	r.publish(&next)
	next.Ruleset.DropOtherCounts(r.config.Metrics)
	return nil
}

// apply resolves the candidates, publishes the result if it is new, and reports the outcome for
// those that come from files.
func (r *Reloader) apply(p policyCandidate, c rulesCandidate) outcome {
	before := r.Current()
	next, found := resolve(*before, p, c)
	if next.Rules != before.Rules {
		if found.rules = r.compile(&next); found.rules != nil {
			next.Rules = before.Rules
		}
	}
	newPolicy := next.Policy != before.Policy
	if newPolicy && next.Rules == before.Rules && before.Ruleset != nil {
		_ = r.compile(&next) // these rules have compiled before
	}
	if newPolicy || next.Rules != before.Rules {
		r.publish(&next)
	}

	result := outcome{before: before, after: &next, problems: found}
	if c.rules != nil || c.err != nil {
		r.reportRules(result, c.err)
	}
	if p.policy != nil || p.err != nil {
		r.reportPolicy(result)
	}
	return result
}

// compile sets s.Ruleset from the rules and the policy of s. After an error s is unchanged.
func (r *Reloader) compile(s *Snapshot) error {
	set, err := envoy.NewRuleset(s.Rules, r.config.EnvoySettings(s.Policy), r.config.Metrics, r.config.Log)
	if err == nil {
		s.Ruleset = set
	}
	return err
}

// publish puts next into use. Envoy's requests get their rules from Current, so they see the new
// ones only after the cluster knows their periods.
func (r *Reloader) publish(next *Snapshot) {
	r.config.Publish(next)
	r.store(next)
}

func (r *Reloader) store(s *Snapshot) {
	r.config.Metrics.SetPolicy(s.Fingerprint())
	r.current.Store(s)
}
