package lookup

import (
	"fmt"
	"time"
)

// maxDelay is how far refreshes or the feed may fall behind before that counts as a problem.
const maxDelay = 5 * time.Second

// A Status says how lookups are going. Counters start when the policy gets its key_lookup.
type Status struct {
	Keys int  // known keys in the cache
	Full bool // Keys has reached Config.MaxKeys

	Succeeded, Failed       uint64 // requests
	Found, Unknown, Invalid uint64 // keys in successful requests, including refreshes
	PartlyUsable            uint64 // entries among those found with a field that doesn't apply as it is written
	Dropped                 uint64 // times that a new key was not looked up, because too many waited

	Failure      string        // why requests are failing; "" if they aren't
	FailingFor   time.Duration // since the first of the failures in a row
	InvalidEntry string        // what was wrong with a recent entry; "" if there was none
	RefreshLag   time.Duration // for how long the oldest refresh has been due
	// Unverified says why a customer's request has had no answer about its key in the last few
	// seconds. It is "" if there was no such request.
	Unverified string

	PartlyUsableEntry string // which fields of a recent entry don't apply as they are written; "" if there was none
	RemovedTiers      string // their names, separated by commas: see policy.Policy.KeepingTiersOf
	RemovedTiersInUse string // those that cached keys have, each with such a key; "" if there are none
	UnknownStatus     string // a key with an unknown status, if such a key was denied in the last few seconds

	Feed *FeedStatus // nil if the policy has no changes_url
}

// A FeedStatus says how polling the feed of changes is going.
type FeedStatus struct {
	Lag     time.Duration // since the feed was last read to its end
	Failure string        // why the last poll failed; "" if it didn't
}

// A ProblemKind says how a Problem affects customers.
type ProblemKind uint8

// The kinds of problems.
const (
	// Failing means that the application is down. Keys that aren't cached can't be verified.
	Failing ProblemKind = iota + 1
	// KeysUnverified means that the application responds, but some customers' keys can't be verified.
	KeysUnverified
	// RefreshesLate means that changes to keys take longer than the TTL.
	RefreshesLate
	// FeedStopped means that changes to keys take up to the TTL, as they do without a feed.
	FeedStopped
	// RemovedTierInUse means that a restart would lock out the customers whose tier the policy no longer has.
	RemovedTierInUse
	// UnknownStatus means that customers are denied because of their status, also with on_failure: default_tier.
	UnknownStatus
)

// A Problem is something that an operator should fix.
type Problem struct {
	Kind ProblemKind
	Text string
}

// Diagnose returns the current problems. s may be nil.
func (s *Status) Diagnose() (all []Problem) {
	if s == nil {
		return nil
	}
	switch {
	case s.Failure != "":
		all = append(all, Problem{Failing,
			"key lookups are failing, so new keys can't be verified and changes to known keys are not picked up: " + s.Failure})
	case s.Unverified != "":
		all = append(all, Problem{KeysUnverified, "some customers' keys can't be verified: " + s.Unverified})
	}
	if s.UnknownStatus != "" {
		all = append(all, Problem{UnknownStatus, "some customers are denied, because the application returns an unknown status for " + s.UnknownStatus})
	}
	if s.Failure == "" && s.RefreshLag > maxDelay {
		all = append(all, Problem{RefreshesLate, fmt.Sprintf(
			"key lookups are %v behind, so changes to keys are picked up late: speed up the application, or raise key_lookup.ttl",
			s.RefreshLag.Round(time.Second))})
	}
	if f := s.Feed; f != nil && f.Lag > maxDelay {
		all = append(all, Problem{FeedStopped, f.describe()})
	}
	if s.RemovedTiersInUse != "" {
		all = append(all, Problem{RemovedTierInUse, "the policy no longer has some tiers that customers still have. " +
			"They would get 503 after a restart, so first restore the tiers, or move the customers to others: " + s.RemovedTiersInUse})
	}
	return all
}

func (f *FeedStatus) describe() string {
	lag := f.Lag.Round(time.Second)
	if f.Failure == "" {
		return fmt.Sprintf("the feed of key changes is %v behind, so changes to keys are picked up late: "+
			"check that key_lookup.changes_url responds quickly, and advances its cursor", lag)
	}
	return fmt.Sprintf("the feed of key changes stopped %v ago, so changes to keys take up to key_lookup.ttl: %s", lag, f.Failure)
}

// Notes returns a sentence for each thing that affects single keys. s may be nil.
func (s *Status) Notes() (notes []string) {
	if s == nil {
		return nil
	}
	if s.InvalidEntry != "" {
		notes = append(notes, "the application returns an invalid entry for "+s.InvalidEntry)
	}
	if s.PartlyUsableEntry != "" {
		notes = append(notes, "the application returns an entry that applies only in part for "+s.PartlyUsableEntry)
	}
	if s.RemovedTiers != "" && s.RemovedTiersInUse == "" {
		notes = append(notes, "the policy no longer has some tiers. No cached key has them, but check your database for idle customers, "+
			"who would get 503 after a restart: "+s.RemovedTiers)
	}
	if s.Full {
		notes = append(notes, "the cache of key lookups is full, so the least recently used keys are evicted and have to wait for a new lookup: "+
			"add memory, or raise --max-keys if the cache has a million keys or more")
	}
	return notes
}
