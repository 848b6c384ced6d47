package server

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
)

func TestLookupProblemsHaveCodes(t *testing.T) {
	for _, c := range []struct {
		status            lookup.Status
		deny, defaultTier diagnosis.Kind
	}{
		{lookup.Status{Failure: "status 500"}, diagnosis.LookupsFailing, diagnosis.LookupsFailingOpen},
		{lookup.Status{Unverified: "too slow"}, diagnosis.KeysUnverified, diagnosis.KeysUnverifiedOpen},
		{lookup.Status{RefreshLag: time.Minute}, diagnosis.RefreshesLate, diagnosis.RefreshesLate},
		{lookup.Status{Feed: &lookup.FeedStatus{Lag: time.Minute}}, diagnosis.FeedStopped, diagnosis.FeedStopped},
		{lookup.Status{Feed: &lookup.FeedStatus{Lag: time.Minute, Failure: "status 500"}}, diagnosis.FeedStopped, diagnosis.FeedStopped},
	} {
		for useDefaultTier, want := range map[bool]diagnosis.Kind{false: c.deny, true: c.defaultTier} {
			got := lookupProblems(&c.status, &policy.KeyLookup{UseDefaultTier: useDefaultTier})
			if len(got) != 1 || got[0].Code != want.Code() {
				t.Fatalf("got %q, want %s", got, want.Code())
			}
		}
	}
}

func TestLookupNotesHaveCodes(t *testing.T) {
	got := lookupNotes(&lookup.Status{InvalidEntry: "a key", Full: true})
	if len(got) != 2 || got[0].Kind() != diagnosis.InvalidEntry || got[1].Kind() != diagnosis.LookupCacheFull {
		t.Errorf("got %q", got)
	}
}
