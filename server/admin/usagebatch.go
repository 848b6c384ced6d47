package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// This file works out which count each entry of a SetUsage call means. Any field of an entry may be
// an API key in the wrong column, so no error repeats one.

// A usageBatch is one SetUsage call.
type usageBatch struct {
	*service
	names *names
	items []*usageItem
}

// A usageItem is one count of a usageBatch. Steps skip an item once it has an error.
type usageItem struct {
	*adminv1.UsageCount
	err error

	meter     string        // or contract.Requests
	givenTier *limiter.Tier // nil: the request names none
	of        subject
	mayBeKey  bool          // the ID of an unknown organization may be an API key in the wrong place
	tier      *limiter.Tier // with the billing day
	source    adminv1.TierSource
	per       time.Duration
	change    limiter.UsageChange
}

func newUsageBatch(s *service, counts []*adminv1.UsageCount) *usageBatch {
	b := &usageBatch{service: s, names: s.names.Load(), items: make([]*usageItem, len(counts))}
	for i, count := range counts {
		item := &usageItem{UsageCount: count, meter: cmp.Or(count.GetMeter(), contract.Requests), per: health.Period(0, count.GetCalendar())}
		item.givenTier, _ = b.names.policy.Tier(count.GetTier())
		item.err = item.validate(b.names.policy)
		b.items[i] = item
	}
	return b
}

func (item *usageItem) validate(p *policy.Policy) error {
	subjects := slices.DeleteFunc([]string{item.GetOrganization(), item.GetKey(), item.GetName(), item.GetHash()}, func(s string) bool { return s == "" })
	_, isMeter := p.Meter(item.meter)
	switch {
	case len(subjects) != 1:
		return field("organization").Invalid("exactly one of organization, key, name and hash is required")
	case len(item.GetOrganization()) > lookup.MaxOrganizationID:
		return field("organization").OutOfRange("has %d bytes, must have 1 to %d", len(item.GetOrganization()), lookup.MaxOrganizationID)
	case item.Used == nil:
		return field("used").Invalid("is required")
	case item.GetUsed() > limiter.MaxLimit:
		return field("used").OutOfRange("must be from 0 to %d", limiter.MaxLimit)
	case item.GetRenewsOn() > limiter.MaxRenewalDay:
		return field("renews_on").OutOfRange("must be a day of the month, from 1 to %d", limiter.MaxRenewalDay)
	case item.per == 0 && item.GetCalendar() != "":
		return field("calendar").Invalid("must be calendar_month or calendar_day")
	case !isMeter && item.meter != contract.Requests:
		return field("meter").Invalid("the policy has no such meter: use one of " + strings.Join(append([]string{contract.Requests}, p.Meters()...), ", "))
	case item.givenTier == nil && item.GetTier() != "":
		return field("tier").Invalid("the policy has no such tier (names are case-sensitive): use one of " + tierNames(p))
	}
	return nil
}

func tierNames(p *policy.Policy) string {
	var list []string
	for i, tier := range p.Tiers() {
		if i == maxCandidates {
			return strings.Join(list, ", ") + ", or another tier in the policy"
		}
		list = append(list, tier.Name())
	}
	return strings.Join(list, ", ")
}

// valid returns the items without an error for which pred, which may be nil, is true.
func (b *usageBatch) valid(pred func(*usageItem) bool) (items []*usageItem) {
	for _, item := range b.items {
		if item.err == nil && (pred == nil || pred(item)) {
			items = append(items, item)
		}
	}
	return items
}

// findPlans gives each item its subject, its tier and its period, or an error.
func (b *usageBatch) findPlans(ctx context.Context) {
	oneByOne(ctx, b.valid(nil), b.identify)
	b.planOrganizations(ctx, b.valid((*usageItem).isOrganization))
	b.planLookedUpKeys(ctx, b.valid(func(item *usageItem) bool { return !item.isOrganization() && item.of.lookedUp }))
	b.planOtherKeys(ctx)
	for _, item := range b.valid(nil) {
		item.err = item.choosePeriod()
	}
}

// oneByOne runs a step that may call other nodes for each item. It stops after less than half of the time that
// is left, and gives the remaining items an error that can be retried.
func oneByOne(ctx context.Context, items []*usageItem, step func(context.Context, *usageItem) error) {
	stop := time.Now().Add(timeoutUpTo(ctx, longestStep) / 2)
	for i, item := range items {
		if i > 0 && time.Now().After(stop) {
			item.err = rpcerror.Unavailable("the node ran out of time before it got to this count")
		} else {
			item.err = step(ctx, item)
		}
	}
}

func (item *usageItem) isOrganization() bool { return item.of.organization != "" }

// shownOrganization returns the organization's ID, unless that may be an API key.
func (item *usageItem) shownOrganization() string {
	if item.mayBeKey {
		return ""
	}
	return item.of.organization
}

func (b *usageBatch) planOrganizations(ctx context.Context, items []*usageItem) {
	var unlisted []*usageItem
	var ids []string
	for _, item := range items {
		if o, listed := b.names.policy.Organization(item.of.organization); listed {
			item.of.name, item.tier, item.source = o.DisplayName, o.Tier, adminv1.TierSource_TIER_SOURCE_POLICY
		} else {
			unlisted, ids = append(unlisted, item), append(ids, item.of.organization)
		}
	}
	answers, incomplete := b.cachedOrganizations(ctx, ids, func(i int, cached *policy.Organization) bool {
		given := unlisted[i].givenTier
		return given != nil && cached.Tier != nil && given.RenewingOn(int(unlisted[i].GetRenewsOn())).Ref() == cached.Tier.Ref()
	})
	for i, item := range unlisted {
		switch o := answers[i].Organization; {
		case o.Tier != nil:
			item.of.name, item.tier, item.source = o.DisplayName, o.Tier, adminv1.TierSource_TIER_SOURCE_LOOKUP
		case incomplete != nil:
			item.err = incomplete
		case !answers[i].Answered && policy.HasKey(ids[i], b.isKey):
			item.err = field("organization").Invalid("looks like an API key, not like an organization's ID. For a key, use --key or the column key")
		default:
			item.mayBeKey = !b.hasKeyPrefixes() && policy.HasKey(ids[i], func(string) bool { return true })
			item.err = item.useGivenPlan("neither the policy nor a node's lookup cache has this organization's plan")
		}
	}
}

// cachedOrganizations is Cache.Organizations with a gRPC error.
func (b *usageBatch) cachedOrganizations(ctx context.Context, ids []string, agrees func(int, *policy.Organization) bool) ([]lookup.Answer, error) {
	if len(ids) == 0 {
		return make([]lookup.Answer, len(ids)), nil
	}
	ctx, cancel := stepContext(ctx)
	defer cancel()
	answers, err := b.Lookups.Organizations(ctx, b.names.policy, ids, agrees)
	if err != nil {
		return answers, rpcerror.Unavailable(err.Error() + ": try again in a few seconds")
	}
	return answers, nil
}

// isKey reports whether the policy or this node's cache shows that text is an API key.
func (b *usageBatch) isKey(text string) bool {
	r, _ := b.names.policy.Resolve(text, "")
	if !r.LookUp {
		return r.Known
	}
	return b.hasKeyPrefixes() || b.Lookups.Peek(r.SHA256).Answered
}

// hasKeyPrefixes reports whether the policy says how the customers' keys begin.
func (b *usageBatch) hasKeyPrefixes() bool {
	return b.names.looksUp() && len(b.names.policy.KeyLookup().Prefixes) > 0
}

// useGivenPlan takes the plan from the request, for a subject that may have any billing day. why says
// that the plan isn't known.
func (item *usageItem) useGivenPlan(why string) error {
	if item.givenTier == nil {
		const fix = "Check for typos, or give the tier and the billing day with --tier and --renews-on, or in the columns tier and renews_on"
		return field("tier").Invalid("is required, because " + why + ". " + fix)
	}
	item.tier, item.source = item.givenTier.RenewingOn(int(item.GetRenewsOn())), adminv1.TierSource_TIER_SOURCE_REQUEST
	if err := item.choosePeriod(); err != nil {
		return err
	}
	if item.per == limiter.CalendarMonth && item.GetRenewsOn() == 0 {
		return field("renews_on").Invalid("is required, because " + why + ". Give the billing day, which is 1 if the quota resets on the 1st")
	}
	return nil
}

// choosePeriod sets item.per if the request leaves it open, and checks that the tier has that window.
func (item *usageItem) choosePeriod() error {
	has := func(per time.Duration) bool { return item.tier.HasWindow(item.meter, per) }
	switch month, day := has(limiter.CalendarMonth), has(limiter.CalendarDay); {
	case !month && !day:
		return item.errNoWindow()
	case item.per == 0 && month:
		item.per = limiter.CalendarMonth
	case item.per == 0:
		item.per = limiter.CalendarDay
	case !has(item.per):
		return field("calendar").Invalid(fmt.Sprintf("the tier %s has no %s window for %s: leave out the period, or choose the other one",
			item.tier.Name(), limiter.FormatPeriod(item.per), item.meter))
	}
	return nil
}

func (item *usageItem) errNoWindow() error {
	blamed, fix := subjectField(item), "Only these windows can be set. To clear any other window, use sluice reset"
	hasQuota := func(meter *limiter.Tier) bool { return meter.HasCalendarWindows() }
	switch i := slices.IndexFunc(item.tier.Meters(), hasQuota); {
	case item.source == adminv1.TierSource_TIER_SOURCE_ASSUMED:
		blamed, fix = field("tier"), "That tier is only assumed, because the policy doesn't list the key: name the key's tier"
	case item.meter != contract.Requests:
		blamed = field("meter")
	case item.source == adminv1.TierSource_TIER_SOURCE_REQUEST && i < 0:
		blamed = field("tier")
	case i >= 0:
		blamed, fix = field("meter"), "Name a meter that has one, such as "+item.tier.Meters()[i].MeterName()
	}
	return blamed.Invalid(fmt.Sprintf("the tier %s has no calendar_month or calendar_day window for %s. %s", item.tier.Name(), item.meter, fix))
}
