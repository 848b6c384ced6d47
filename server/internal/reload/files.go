package reload

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/configfile/filewatch"
	"github.com/overten/sluice/internal/process/tick"
	"github.com/overten/sluice/server/envoyrules"
)

// A source is the policy file, or the file or folder with the rules for Envoy.
type source struct {
	path    string
	watch   *filewatch.Watcher
	problem atomic.Pointer[error] // what was wrong at the last reload
}

// lastProblem returns what was wrong at the last reload. It is nil for a nil source.
func (s *source) lastProblem() error {
	if s == nil {
		return nil
	}
	if err := s.problem.Load(); err != nil {
		return *err
	}
	return nil
}

// waiting reports whether the source was rejected only because it did not fit the other one.
func (s *source) waiting() bool {
	_, ok := errors.AsType[mismatchError](s.lastProblem())
	return ok
}

// stillUnreadable reports whether err is the read error that was reported last.
func (s *source) stillUnreadable(err error) bool {
	last := s.lastProblem()
	return unreadable(err) && last != nil && last.Error() == err.Error()
}

// unreadable reports whether err is a failure to read files, as opposed to invalid content.
func unreadable(err error) bool {
	_, invalidPolicy := errors.AsType[*policy.Error](err)
	_, invalidRules := errors.AsType[*envoyrules.Error](err)
	return err != nil && !invalidPolicy && !invalidRules
}

// Problems returns why the last reload rejected the policy file, and some or all of the rule files.
// Each is nil if there was no problem. Problems never blocks.
func (r *Reloader) Problems() (policyFile, ruleFiles error) {
	return r.policyFile.lastProblem(), r.ruleFiles.lastProblem()
}

// FollowFiles applies the files whenever they change, until ctx ends. Without files it returns at once.
func (r *Reloader) FollowFiles(ctx context.Context) {
	if r.policyFile == nil && r.ruleFiles == nil {
		return
	}
	for range tick.Every(ctx, filewatch.Interval) {
		r.poll()
	}
}

// poll applies the files that have changed, and a policy that was waiting for older members.
// Unreadable files are read again at each poll, but the
// same error is reported only once.
func (r *Reloader) poll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.policyFile != nil && (r.policyFile.watch.Changed() || r.membersHaveChanged()) {
		if p := r.readPolicy(); !r.policyFile.stillUnreadable(p.err) {
			r.offerPolicy(p)
		}
	}
	r.logConflict()
	if r.ruleFiles != nil && r.ruleFiles.watch.Changed() {
		if c := r.readRules(r.Current().Policy); !r.ruleFiles.stillUnreadable(c.err) {
			r.offer(policyCandidate{}, c)
		}
	}
}

// ReloadFiles reads and applies the policy file and then the rule files, changed or not.
func (r *Reloader) ReloadFiles() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.policyFile != nil {
		r.offerPolicy(r.readPolicy())
	}
	if r.ruleFiles != nil {
		r.offer(policyCandidate{}, r.readRules(r.Current().Policy))
	}
}

// offerPolicy offers p, together with the rule files if it needs them.
func (r *Reloader) offerPolicy(p policyCandidate) { r.offer(p, r.rulesFor(p)) }

// offer applies the candidates. If that brings news about the rules, a policy file that is waiting
// for them gets one more try.
func (r *Reloader) offer(p policyCandidate, c rulesCandidate) {
	result := r.apply(p, c)
	news := c.err != nil || result.problems.rules != nil || result.rulesChanged()
	if news && r.policyFile.waiting() {
		p = r.readPolicy()
		r.apply(p, r.rulesFor(p))
	}
}

// rulesFor reads the rule files if p will be accepted and may change what becomes of them: it
// charges rules that are not in use yet, it has them parsed differently, or they were waiting for
// another policy. Otherwise it returns no candidate.
func (r *Reloader) rulesFor(p policyCandidate) rulesCandidate {
	if r.ruleFiles == nil || p.err != nil {
		return rulesCandidate{}
	}
	current := r.Current()
	lacksRules := current.mismatch(p.policy, current.Rules) != nil
	var onDisk rulesCandidate
	if lacksRules {
		// This bypasses the watcher, so that the next poll still sees a change if p is rejected.
		onDisk = r.loadRules(p.policy)
	}
	if next, _ := resolve(*current, p, onDisk); next.Policy != p.policy {
		return rulesCandidate{}
	}
	if lacksRules || r.mergesDomains(p.policy) != r.mergesDomains(current.Policy) || r.ruleFiles.waiting() {
		return r.readRules(p.policy)
	}
	return rulesCandidate{}
}

// readPolicy loads the policy file, and tells its watcher.
func (r *Reloader) readPolicy() policyCandidate {
	r.policyFile.watch.BeginRead()
	p, err := policy.Load(r.policyFile.path)
	// Without its token, a policy would lock out all customers. But the node still has the contents of files in use, so their
	// loss must not hold up other changes.
	if current := r.Current(); err == nil && (current == nil || !lookup.SameConnection(p.KeyLookup(), current.Policy.KeyLookup())) {
		err = lookup.CheckFiles(p)
	}
	if unreadable(err) {
		r.policyFile.watch.ReadFailed()
	}
	candidate := policyCandidate{policy: p, err: err}
	if err == nil {
		candidate.older = r.config.MembersLacking(p.NewerFields())
	}
	return candidate
}

// readRules loads the rule files for use with p, and tells their watcher.
func (r *Reloader) readRules(p *policy.Policy) rulesCandidate {
	r.ruleFiles.watch.BeginRead()
	c := r.loadRules(p)
	if unreadable(c.err) {
		r.ruleFiles.watch.ReadFailed()
	}
	return c
}

func (r *Reloader) loadRules(p *policy.Policy) rulesCandidate {
	c, err := envoyrules.Reload(r.Current().Rules, r.ruleFiles.path, r.mergesDomains(p))
	return rulesCandidate{rules: c, err: err}
}

func (r *Reloader) mergesDomains(p *policy.Policy) bool {
	return r.config.EnvoySettings(p).MergeDomains
}
