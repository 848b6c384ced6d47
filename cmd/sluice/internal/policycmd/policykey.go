package policycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/timezone"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
	"github.com/overten/sluice/server/admin/health"
)

// policyKeyJSON is what a policy says of one key, as `policy check --key -o json` prints it.
type policyKeyJSON struct {
	Listed       bool      `json:"listed"`
	Status       string    `json:"status"`         // "": the lookup has failed
	Tier         *tierJSON `json:"tier,omitempty"` // nil: the key has none
	OwnLimits    bool      `json:"own_limits"`     // the limits are of this key alone
	Organization string    `json:"organization,omitempty"`

	OrganizationOnly bool `json:"organization_only,omitempty"` // the key has no limits of its own, and Tier is the organization's

	Name             string `json:"name,omitempty"`
	OrganizationName string `json:"organization_name,omitempty"`

	OrganizationStatus string           `json:"organization_status,omitempty"`
	OrganizationTier   *tierJSON        `json:"organization_tier,omitempty"`
	Lookup             *keyLookupResult `json:"lookup,omitempty"` // nil: the policy has no key_lookup

	RenewsOn             uint32 `json:"renews_on,omitempty"` // 0: it has no calendar_month window
	OrganizationRenewsOn uint32 `json:"organization_renews_on,omitempty"`

	// The monthly limits that the application has set. Tier and OrganizationTier already have them.
	Quota             map[string]uint32 `json:"quota,omitempty"`
	OrganizationQuota map[string]uint32 `json:"organization_quota,omitempty"`

	Sources  *sourcesJSON `json:"sources,omitempty"` // nil: the key has no tier
	Warnings []string     `json:"warnings,omitempty"`
}

// A checkedKey is what the policy or the application says of a key.
type checkedKey struct {
	policy.Resolution
	policy *policy.Policy
	name   string
	lookup *keyLookupResult // nil: the policy has no key_lookup

	application          account.Plan // what the lookup has returned; zero if there was none
	listsOrganization    bool         // the key's entry names its organization
	blockedByApplication bool         // the key is listed, and the application has a more severe status
}

// isUnverified reports whether the key has no status. A listed key keeps its own if its lookup fails.
func (k *checkedKey) isUnverified() bool {
	return k.Status == policy.Unrecognized || k.lookup.failed() && !k.Known
}

// checkKey returns what p says of a raw key, and asks the application if checks do.
// A failed lookup is part of the result, and no error.
func checkKey(ctx context.Context, p *policy.Policy, key string) (checkedKey, error) {
	r, err := resolveKey(p, key)
	k := checkedKey{Resolution: r, policy: p, name: p.KeyName(r.SHA256), listsOrganization: r.Organization != nil}
	switch l := p.KeyLookup(); {
	case err != nil || l == nil:
	case r.LookUp:
		k.ask(ctx, p)
	case r.Known && (r.Status == policy.Revoked || !keyname.IsAPIKey(key)):
		k.lookup = &keyLookupResult{Outcome: lookupListed}
	case r.Known && l.Covers(key):
		k.ask(ctx, p)
	default:
		k.lookup = &keyLookupResult{Outcome: lookupNotCovered}
	}
	return k, err
}

// errHashedLineEnd is the error for a key that the file lists with a line end, as `echo` writes it.
var errHashedLineEnd = errors.New("--key: the hash in the policy was computed with a newline after this key, so it matches no request: " +
	"replace it with the output of sluice policy hash")

// resolveKey returns what p says of key in a call that names no tier. The Tier of the result is nil if the key has none. key is
// the raw API key. The error is errHashedLineEnd if p lists only the hash of key with a line end. A key that p refuses is no
// error.
func resolveKey(p *policy.Policy, key string) (policy.Resolution, error) {
	r, err := p.Resolve(key, "")
	if errors.Is(err, policy.ErrNoTier) {
		r, err = policy.Resolution{Status: policy.Active}, nil
	}
	if err != nil || r.Known {
		return r, err
	}
	for _, end := range []string{"\n", "\r\n"} {
		if other, err := p.Resolve(key+end, ""); err == nil && other.Known {
			return r, errHashedLineEnd
		}
	}
	return r, nil
}

// policyKeyToJSON returns r as `policy check -o json` prints it.
func policyKeyToJSON(r checkedKey) *policyKeyJSON {
	out := &policyKeyJSON{Listed: r.Known, Status: cli.TextUnless(r.isUnverified(), r.Status.String()), OwnLimits: r.OwnLimits(), Name: r.name, Lookup: r.lookup}
	out.OrganizationOnly, out.Sources, out.Warnings = r.OrganizationOnly, r.sources(), aboveOrganization(r.policy, &r.Resolution)
	if r.Tier != nil {
		out.Tier, out.RenewsOn = new(tierToJSON(r.policy, r.Tier)), health.RenewalDay(r.Tier)
		out.Quota, out.Tier.MaxBody = account.AppliedQuota(r.Tier), r.maxBody()
	}
	if o := r.Organization; o != nil {
		out.Organization, out.OrganizationName, out.OrganizationStatus = o.Name, o.DisplayName, o.Status.String()
		if o.Tier != nil {
			out.OrganizationTier, out.OrganizationRenewsOn = new(tierToJSON(r.policy, o.Tier)), health.RenewalDay(o.Tier)
			out.OrganizationQuota = account.AppliedQuota(o.Tier)
		}
	}
	return out
}

// printPolicyKey writes r to w as text: the key's name, status and limits, those of its organization,
// and how its lookup went.
func printPolicyKey(w io.Writer, r checkedKey) {
	if r.name != "" {
		fmt.Fprintf(w, "name    %s\n", r.name)
	}
	fmt.Fprintf(w, "key     %s\n", r.statusText())
	s := r.sources()
	switch {
	case s == nil:
	case r.OrganizationOnly:
		fmt.Fprintf(w, "tier    %s%s, from its organization: the key has no limits of its own\n", r.Tier.Name(), cli.TextUnless(!r.Tier.Shadow(), cli.AsShadow))
	default:
		fmt.Fprintf(w, "tier    %s%s, %s\n", r.Tier.Name(), cli.TextUnless(!r.Tier.Shadow(), cli.AsShadow), s.Tier.text())
		fmt.Fprint(w, cli.Table("", r.limitRows(s)))
		printQuota(w, r.Tier)
	}
	if o := r.Organization; s != nil && o != nil && o.Tier != nil {
		fmt.Fprintf(w, "member  of the organization %s, %s\n", o.Name+cli.TextUnless(o.DisplayName == "", " ("+o.DisplayName+")"), s.Organization.text())
		printShared(w, r.policy, o.Tier)
	}
	for _, warning := range aboveOrganization(r.policy, &r.Resolution) {
		fmt.Fprintf(w, "warning %s\n", warning)
	}
	r.lookup.print(w)
}

// printShared writes the limits of an organization with this tier.
func printShared(w io.Writer, p *policy.Policy, t *limiter.Tier) {
	fmt.Fprintf(w, "shared  %s, for all keys of the organization\n", windowsText(t))
	for _, name := range meterNames(p, t) {
		fmt.Fprintf(w, "        %s\n", meterText(t, name))
	}
	fmt.Fprintf(w, "        runs: %s\n", runsText(t))
	printRenewal(w, t)
	printQuota(w, t)
}

// statusText says who knows the key, and whether it may be used.
func (k *checkedKey) statusText() string {
	denied := ": all its requests are denied"
	if k.LookUp || k.blockedByApplication {
		denied = ": nodes and gateways deny it once their caches have this result"
	}
	switch o := k.Organization; {
	case k.Status == policy.Unrecognized:
		return "has a status that Sluice doesn't know" + denied
	case k.isUnverified():
		return "not verified"
	case k.LookUp && k.Status == policy.Unknown:
		return "unknown to the application" + denied
	case k.LookUp && k.Status == policy.Active:
		return "active, according to the application"
	case o != nil && o.Status != policy.Active && o.Status == k.Status:
		return fmt.Sprintf("%v with its organization %s%s", k.Status, o.Name, denied)
	case k.Known && k.Status == policy.Active:
		return "listed"
	case k.blockedByApplication:
		return "listed, but " + k.Status.String() + " in the application" + denied
	case k.Known || k.LookUp:
		return k.Status.String() + denied
	case k.Status == policy.Unknown:
		return "not listed" + denied
	case k.Tier == nil:
		return "not listed: requests must name its tier"
	}
	return "not listed: it gets the default tier, unless a request names another tier"
}

// printRenewal writes an indented line with the renewal day of t, if it has one.
func printRenewal(w io.Writer, t *limiter.Tier) {
	if day := health.RenewalDay(t); day > 0 {
		fmt.Fprintf(w, "        renews on %s\n", cli.RenewalText(day))
	}
}

// printQuota says which of the tier's monthly limits the application has replaced.
func printQuota(w io.Writer, t *limiter.Tier) {
	for _, l := range account.QuotaLimits(t) {
		fmt.Fprintf(w, "quota   %d %s a month, from the application, instead of the tier's %d\n", l.Limit, l.Name, l.OfTier)
	}
}

// timeZoneWarnings returns warnings about zones that have no effect, or probably not the intended one.
func timeZoneWarnings(p *policy.Policy) []string {
	all := fieldWarnings(p.UnusedTimeZones(),
		"time_zone has no effect, because it applies only to calendar_day, calendar_month and fixed windows")
	withDaylightSaving := map[string]string{"EST": "America/New_York", "MST": "America/Denver"}
	for _, t := range p.Tiers() {
		if other, ok := withDaylightSaving[timezone.Name(t.Zone())]; ok {
			all = append(all, fmt.Sprintf("tier %s: %v has no daylight saving time. If the quotas should follow it, write %s", t.Name(), t.Zone(), other))
		}
	}
	return all
}

// fieldWarnings returns one warning about the fields with these paths, or none if there are none.
func fieldWarnings(paths []string, text string) []string {
	const maxShown = 3
	if len(paths) == 0 {
		return nil
	}
	shown := strings.Join(paths[:min(maxShown, len(paths))], ", ")
	return []string{shown + cli.TextUnless(len(paths) <= maxShown, fmt.Sprintf(" and %d more", len(paths)-maxShown)) + ": " + text}
}

// policyWarnings returns a text for each thing that is valid in p and probably a mistake, or nil.
func policyWarnings(p *policy.Policy) (all []string) {
	for _, tier := range p.Tiers() {
		for _, t := range append([]*limiter.Tier{tier}, tier.Meters()...) {
			for i, w := range t.Windows() {
				if tighter, found := tighterWindow(t, i); found && !w.IsPlaceholder() && !tighter.IsPlaceholder() {
					all = append(all, fmt.Sprintf("tier %s: %s never denies a request, because %s is reached first",
						t.Name(), windowText(t, w), windowText(t, tighter)))
				}
			}
		}
	}
	if p.NeedsNamedTiers() && p.KeyLookup() == nil {
		all = append(all, "there are several tiers but no default_tier, so requests that name no tier get 400 unless their key is listed, "+
			"and sluice gateway rejects this policy: "+
			"add the line default_tier: "+p.Tiers()[0].Name())
	}
	all = append(all, fieldWarnings(p.UnusedRenewalDays(),
		"renews_on has no effect, because it applies to no calendar_month window. For a key that shares its organization's plan, set it on the organization")...)
	all = slices.Concat(all, placeholderWarnings(p), exemptionWarnings(p), organizationWarnings(p), timeZoneWarnings(p))
	all = append(all, keyLookupWarnings(p.KeyLookup())...)
	for _, nothing := range []string{"", "\n", "\r\n"} {
		if r, err := p.Resolve(nothing, ""); err == nil && r.Known {
			all = append(all, "keys: "+policy.HashKey(nothing)[:12]+"… is the SHA-256 of an empty string: hash the key again with sluice policy hash")
		}
	}
	if err := lookup.CheckFiles(p); err != nil { // the files may exist only where the nodes run
		all = append(all, err.Error()+"; a node doesn't start unless it can use this file")
	}
	return all
}

// tighterWindow returns a window because of which window i of t never denies a request, and false if there is none. Of two
// equal windows the first is the tighter one. A window with exactly the same rate in a shorter period, as 10 a second beside 600
// a minute, is not tighter.
func tighterWindow(t *limiter.Tier, i int) (tighter limiter.Window, found bool) {
	windows := t.Windows()
	w := windows[i]
	for j, other := range windows {
		if j == i || other == w && j > i {
			continue
		}
		periods := periodsWithin(w, other)
		if t.KindOf(other).IsBucket() {
			periods++ // it starts full
		}
		if t.Zone() != nil && w.IsCalendar() && !other.IsCalendar() {
			periods += 1 + int64(time.Hour/other.Per) // a local day may have another hour
		}
		most := periods * int64(other.Limit)
		// 10 a second and 600 a minute are a usual pair, though the second is never reached first.
		if most < int64(w.Limit) || periods == 1 && most == int64(w.Limit) {
			return other, true
		}
	}
	return limiter.Window{}, false
}

// periodsWithin returns how many times the limit of other can be used within one period of w.
func periodsWithin(w, other limiter.Window) int64 {
	const shortestMonth = 28 * 24 * time.Hour
	long, short := w.Per, other.Per
	if w.IsCalendar() {
		long = long.Truncate(time.Hour)
	}
	if other.IsCalendar() {
		short = min(short.Truncate(time.Hour), shortestMonth)
	}
	periods := int64((long + short - time.Nanosecond) / short)
	switch {
	case w.IsCalendar() && other.Per == limiter.CalendarMonth:
		return 1
	case !w.IsCalendar() && other.IsCalendar():
		return periods + 1 // a sliding window can begin just before a boundary
	}
	return periods
}
