package server

import (
	"slices"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
)

// lookupProblems returns the problems in s with their codes. Both arguments are nil without a key_lookup.
func lookupProblems(s *lookup.Status, settings *policy.KeyLookup) (all []diagnosis.Message) {
	useDefaultTier := settings != nil && settings.UseDefaultTier
	for _, p := range s.Diagnose() {
		all = append(all, lookupKind(p.Kind, useDefaultTier).Message(p.Text))
	}
	return all
}

// lookupKind returns the kind of a lookup problem in the status. What customers notice depends on
// whether unverified keys get the default tier.
func lookupKind(kind lookup.ProblemKind, useDefaultTier bool) diagnosis.Kind {
	switch {
	case kind == lookup.Failing && useDefaultTier:
		return diagnosis.LookupsFailingOpen
	case kind == lookup.Failing:
		return diagnosis.LookupsFailing
	case kind == lookup.KeysUnverified && useDefaultTier:
		return diagnosis.KeysUnverifiedOpen
	case kind == lookup.KeysUnverified, kind == lookup.UnknownStatus:
		return diagnosis.KeysUnverified
	case kind == lookup.RefreshesLate:
		return diagnosis.RefreshesLate
	case kind == lookup.FeedStopped:
		return diagnosis.FeedStopped
	case kind == lookup.RemovedTierInUse:
		return diagnosis.RemovedTierInUse
	}
	return diagnosis.LookupProblem
}

// lookupNotes returns the notes in s, which may be nil, with their codes.
func lookupNotes(s *lookup.Status) []diagnosis.Message {
	if s == nil {
		return nil
	}
	note := func(kind diagnosis.Kind, only lookup.Status) []diagnosis.Message { return kind.Messages(only.Notes()) }
	return slices.Concat(
		note(diagnosis.InvalidEntry, lookup.Status{InvalidEntry: s.InvalidEntry}),
		note(diagnosis.PartlyUsableEntry, lookup.Status{PartlyUsableEntry: s.PartlyUsableEntry}),
		note(diagnosis.TierRemoved, lookup.Status{RemovedTiers: s.RemovedTiers, RemovedTiersInUse: s.RemovedTiersInUse}),
		note(diagnosis.LookupCacheFull, lookup.Status{Full: s.Full}),
	)
}
