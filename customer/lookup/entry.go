package lookup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
)

// This file has the rule for an entry that is partly unusable. Its other fields apply, and it always
// blocks its key unless its status is active. An unusable field is reported, and treated by the kind of
// its fault. docs/customers.md has a summary.

type faultKind uint8

const (
	adjusted      faultKind = iota // the nearest thing that Sluice can enforce applies
	malformed                      // a name or a limit of a quota, which counts as absent
	badRenewalDay                  // the key keeps its last billing day, or gets the 1st
	unknownStatus                  // the key is policy.Unrecognized, unless its last status was more severe

	// These have no safe default, so the entry is invalid for a key that isn't cached.
	badTier  // the key keeps its last tier
	badShape // it isn't clear whose entry it is: the key keeps its last answer, until that is too old
)

type fault struct {
	kind faultKind
	err  error
}

func (f *fields) has(kinds ...faultKind) bool {
	return slices.ContainsFunc(f.faults, func(f fault) bool { return slices.Contains(kinds, f.kind) })
}

// An outcome is what a response says about one key. The zero outcome means that there is no such key.
type outcome struct {
	record   record   // doesn't exist if the entry is invalid, unless its status is the cause
	invalid  error    // why the entry admits no request without an earlier one
	warnings []string // the faults of a valid entry
	partial  *partial // nil unless an earlier entry can fill in a field
}

// hasUnknownStatus reports whether the entry is invalid because of its status.
func (o *outcome) hasUnknownStatus() bool { return o.invalid != nil && o.record.exists() }

// A partial is an entry with the fields that should keep their last values.
type partial struct {
	entry             record
	key, organization gaps
}

type gaps struct{ status, tier, renewsOn bool }

func (f *fields) gaps() gaps {
	return gaps{f.has(unknownStatus), f.has(badTier), f.has(badRenewalDay)}
}

func (g gaps) fill(t, last *account.Terms) {
	if g.status {
		t.Status = t.Status.Within(last.Status)
	}
	if g.tier {
		t.Tier = last.Tier
	}
	if g.renewsOn {
		t.RenewsOn = last.RenewsOn
	}
}

// after returns the record to keep for a key whose last one was last. It doesn't exist if nothing changes.
func (o *outcome) after(last *record, p *policy.Policy) record {
	if o.partial == nil || !last.exists() {
		return o.record
	}
	e, before := o.partial.entry.entry(), last.entry()
	o.partial.key.fill(&e.Key, &before.Key)
	if e.OrganizationID == before.OrganizationID {
		o.partial.organization.fill(&e.Organization, &before.Organization)
	} else if o.invalid != nil && o.partial.organization != (gaps{}) {
		return o.record // nothing is known about the new organization
	}
	if _, err := account.OfEntry(p, &e); err != nil {
		return o.record
	}
	return newRecord(&e)
}

// decodeEntry reads the entry about a key under the policy p.
func decodeEntry(v value, key Hash, p *policy.Policy) outcome {
	if v.isNoKey() {
		return outcome{}
	}
	own := readFields(v, keyPath)
	own.requireObject()
	e := account.Entry{Key: own.readTerms(key), Organization: account.Terms{Status: policy.Active}}
	shared := readFields(own.organization, organizationPath)
	if !shared.isNoOrganization(p) {
		shared.requireObject()
		e.OrganizationID, e.Organization = shared.readID(key), shared.readTerms(key)
	}
	if e.OrganizationID == "" { // an organization's suspension counts even if its id is unusable
		e.Key.Status = e.Key.Status.Within(e.Organization.Status)
	}
	if !e.SharesLimits() && !shared.has(badShape) { // else the key may need no tier
		own.checkTier(&e.Key, p)
	}
	if _, listed := p.Organization(e.OrganizationID); listed { // the policy's tier and billing day win
		shared.faults = slices.DeleteFunc(shared.faults, func(f fault) bool { return f.kind == badTier || f.kind == badRenewalDay })
	} else if e.OrganizationID != "" {
		shared.checkTier(&e.Organization, p)
	}
	o := outcomeOf(&e, &own, &shared, p)
	if !o.record.exists() && o.partial != nil && p.Listed(key).Known {
		return outcome{record: withoutPlan(&o.partial.entry, p)}
	}
	return o
}

// checkTier notes a fault if the tier of t is unusable under p.
func (f *fields) checkTier(t *account.Terms, p *policy.Policy) {
	if f.has(badTier) {
		return
	}
	checked := *t
	if strings.Contains(t.Tier, "=") {
		checked.Tier = strings.Clone(t.Tier) // p may keep the text of limits
	}
	if _, err := checked.Resolve(p); err != nil {
		if f.path == organizationPath {
			err = fmt.Errorf("organization: %w", err)
		}
		f.faults = append(f.faults, fault{badTier, err})
	}
}

// outcomeOf applies the rule to e, which was read from the fields own and shared.
func outcomeOf(e *account.Entry, own, shared *fields, p *policy.Policy) (o outcome) {
	if e.Key.Status.Within(e.Organization.Status) != policy.Active {
		return outcomeOfBlocked(e, own, shared)
	}
	r, key, organization := newRecord(e), own.gaps(), shared.gaps()
	if (key != gaps{} || organization != gaps{}) && !own.has(badShape) && !shared.has(badShape) {
		o.partial = &partial{r, key, organization}
	}
	for _, f := range slices.Concat(own.faults, shared.faults) {
		if f.kind >= badTier {
			return outcome{invalid: f.err, partial: o.partial}
		}
		o.warnings = append(o.warnings, f.err.Error())
	}
	o.record = r
	kept := r.entry() // e shares the memory of the response, and p may keep a text
	plan, _ := account.OfEntry(p, &kept)
	for _, err := range kept.IgnoredQuotas(&plan) {
		o.warnings = append(o.warnings, err.Error())
	}
	return o
}

// outcomeOfBlocked is outcomeOf for a key that may not be used. Only its statuses matter, and it needs no tier.
func outcomeOfBlocked(e *account.Entry, own, shared *fields) outcome {
	if shared.has(badTier, badRenewalDay) {
		e.Organization.Tier = "" // so that calls about the organization don't rely on this entry
	}
	o := outcome{record: newRecord(e)}
	for _, f := range slices.Concat(own.faults, shared.faults) {
		if f.kind != unknownStatus {
			continue
		}
		o.partial = &partial{o.record, gaps{status: own.has(unknownStatus)}, gaps{status: shared.has(unknownStatus)}}
		if e.Key.Status.Within(e.Organization.Status) == policy.Unrecognized {
			o.invalid = cmp.Or(o.invalid, f.err)
		} else {
			o.warnings = append(o.warnings, f.err.Error())
		}
	}
	return o
}
