package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// Any text is valid as a key that is neither listed nor looked up. So an organization's ID, a name or
// a hash in the place of a key would be set without an error, and the customer's count would stay as
// it was. This file catches those mistakes.

// searchedKeys is for how many keys of a call all names and hashes are searched, which is slow. In a
// file, such a mistake affects the whole column.
const searchedKeys = 3

func (b *usageBatch) rejectMistakenKeys(ctx context.Context, items []*usageItem) {
	if len(items) == 0 {
		return
	}
	mistakes := b.organizationsAsKeys(ctx, items)
	for i, item := range items {
		if hash, ok := wholeHash(item.GetKey()); ok && b.names.policy.Listed(hash).Known {
			mistakes[i] = errIsHash
		} else if i < searchedKeys && mistakes[i] == nil {
			mistakes[i] = cmp.Or(b.mistaken(ctx, b.names, item.of, item), b.hashAsKey(ctx, item))
		}
	}
	// As for a reset, a key that has counts of its own is meant as a key.
	for i, counted := range b.haveCounts(ctx, items, func(item *usageItem) limiter.Key { return item.of.key }) {
		if !counted {
			items[i].err = cmp.Or(items[i].err, mistakes[i])
		}
	}
}

// organizationsAsKeys returns an error for each item whose key is, or may be, an organization's ID.
func (b *usageBatch) organizationsAsKeys(ctx context.Context, items []*usageItem) []error {
	ids := make([]string, len(items))
	for i, item := range items {
		ids[i] = item.GetKey()
	}
	cached, incomplete := b.cachedOrganizations(ctx, ids, func(int, *policy.Organization) bool { return true })
	counted := b.haveCounts(ctx, items, func(item *usageItem) limiter.Key { return b.names.hasher.Organization(item.GetKey()) })
	mistakes := make([]error, len(items))
	for i, id := range ids {
		mistakes[i] = incomplete
		if _, listed := b.names.policy.Organization(id); listed || cached[i].Answered || counted[i] {
			mistakes[i] = errIsOrganization
		}
	}
	return mistakes
}

// hashAsKey returns errIsHash if the application has a key whose SHA-256 is the item's key.
func (b *usageBatch) hashAsKey(ctx context.Context, item *usageItem) error {
	hash, ok := wholeHash(item.GetKey())
	if !ok || !b.names.looksUp() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeoutFor(ctx))
	defer cancel()
	if reports, err := b.Lookups.Ask(ctx, hash); err == nil && reports[0].Status != policy.Unknown {
		return errIsHash
	}
	return nil
}

// haveCounts reports for each item whether keyOf(item) has used anything in the current day or month.
// If that can't be read, the item gets the error.
func (b *usageBatch) haveCounts(ctx context.Context, items []*usageItem, keyOf func(*usageItem) limiter.Key) []bool {
	counted, tier := make([]bool, len(items)), b.names.policy.CalendarTier()
	if tier == nil {
		return counted
	}
	queries := make([]limiter.UsageQuery, len(items))
	for i, item := range items {
		queries[i] = limiter.UsageQuery{Key: keyOf(item), Tier: tier, StoredRenewalDay: true}
	}
	ctx, cancel := stepContext(ctx)
	defer cancel()
	for i, r := range b.Cluster.Usage(ctx, queries) {
		if r.Err != nil {
			items[i].err = b.usageError(r.Err)
		}
		windows := slices.Concat(append(r.Value.Meters, r.Value.Windows)...)
		counted[i] = slices.ContainsFunc(windows, func(w limiter.WindowState) bool { return w.Used > 0 })
	}
	return counted
}
