package policycmd

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// keyLookupJSON is a policy's key_lookup, as `policy check -o json` prints it.
type keyLookupJSON struct {
	URL        string   `json:"url"`                   // without its query
	ChangesURL string   `json:"changes_url,omitempty"` // without its query
	TokenFile  string   `json:"token_file,omitempty"`
	CAFile     string   `json:"ca_file,omitempty"`
	Prefixes   []string `json:"prefixes,omitempty"`
	TTLMS      int64    `json:"ttl_ms"`
	MaxStaleMS int64    `json:"max_stale_ms"`
	OnFailure  string   `json:"on_failure"`
}

// keyLookupToJSON returns nil for nil.
func keyLookupToJSON(l *policy.KeyLookup) *keyLookupJSON {
	if l == nil {
		return nil
	}
	out := &keyLookupJSON{
		URL: withoutQuery(l.URL), ChangesURL: withoutQuery(l.ChangesURL), TokenFile: l.TokenFile, CAFile: l.CAFile, Prefixes: l.Prefixes,
		TTLMS: l.TTL.Milliseconds(), MaxStaleMS: l.MaxStale.Milliseconds(), OnFailure: "deny",
	}
	if l.UseDefaultTier {
		out.OnFailure = "default_tier"
	}
	return out
}

// withoutQuery returns a URL without its query and fragment, which may be secrets.
func withoutQuery(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String()
}

// printKeyLookup writes a summary of l, or nothing if l is nil.
func printKeyLookup(w io.Writer, l *policy.KeyLookup) {
	if l == nil {
		return
	}
	fmt.Fprintf(w, "lookups go to %s, %s\n", withoutQuery(l.URL),
		cli.TextUnless(l.TokenFile != "", "without a token")+cli.TextUnless(l.TokenFile == "", "with the token in "+l.TokenFile))
	if l.ChangesURL != "" {
		fmt.Fprintf(w, "changes to keys are polled from %s\n", withoutQuery(l.ChangesURL))
	}
	fmt.Fprintf(w, "responses are refreshed every %s, and stay valid for %s if the refresh fails; a key without a response %s\n",
		limiter.FormatPeriod(l.TTL), limiter.FormatPeriod(l.MaxStale),
		cli.TextUnless(l.UseDefaultTier, "is denied")+cli.TextUnless(!l.UseDefaultTier, "gets the default tier"))
}

// keyLookupWarnings returns the probable mistakes in l, which may be nil.
func keyLookupWarnings(l *policy.KeyLookup) []string {
	if l == nil || l.ChangesURL == "" || strings.HasPrefix(l.URL, "https:") == strings.HasPrefix(l.ChangesURL, "https:") {
		return nil
	}
	plain, encrypted := "changes_url", "url"
	if strings.HasPrefix(l.URL, "http:") {
		plain, encrypted = encrypted, plain
	}
	return []string{fmt.Sprintf("key_lookup.%s starts with http://, although %s uses TLS. Both carry the same token and entries, "+
		"so use https:// for both", plain, encrypted)}
}

// The outcomes of a keyLookupResult.
const (
	lookupListed     = "listed"      // not asked: the policy revokes the key, or it is an address
	lookupNotCovered = "not_covered" // not asked: the key has none of the prefixes
	lookupFound      = "found"
	lookupUnknown    = "unknown"
	lookupInvalid    = "invalid"
	lookupFailed     = "failed"
)

// A keyLookupResult says how the lookup of `policy check --key` went.
type keyLookupResult struct {
	Outcome  string   `json:"outcome"`
	SHA256   string   `json:"sha256,omitempty"` // that the application was asked about
	Error    string   `json:"error,omitempty"`
	Ignored  []string `json:"ignored_fields,omitempty"`
	Warnings []string `json:"warnings,omitempty"` // about fields that don't apply as they are written

	Feed *feedResult `json:"feed,omitempty"` // nil: the feed of changes was not polled
}

// A feedResult says how polling the feed of changes went.
type feedResult struct {
	OK    bool   `json:"ok"`
	Error string `json:"error,omitempty"`
}

// tryFeed returns nil if p has no feed.
func tryFeed(ctx context.Context, p *policy.Policy) *feedResult {
	if p.KeyLookup().ChangesURL == "" {
		return nil
	}
	if err := lookup.CheckFeed(ctx, p); err != nil {
		return &feedResult{Error: err.Error()}
	}
	return &feedResult{OK: true}
}

// ask completes k with the application's answer.
func (k *checkedKey) ask(ctx context.Context, p *policy.Policy) {
	k.lookup = &keyLookupResult{Outcome: lookupFound, SHA256: hex.EncodeToString(k.SHA256[:]), Feed: tryFeed(ctx, p)}
	reports, err := lookup.Ask(ctx, p, k.SHA256)
	if err != nil {
		k.lookup.Outcome, k.lookup.Error = lookupFailed, err.Error()
		return
	}
	r := reports[0]
	k.lookup.Ignored, k.lookup.Warnings = r.Ignored, r.Warnings
	if r.Invalid != nil {
		k.lookup.Outcome, k.lookup.Error = lookupInvalid, r.Invalid.Error()
	} else if r.Status == policy.Unknown {
		k.lookup.Outcome = lookupUnknown
	}
	if k.application = r.Plan(); k.Known {
		k.addLookup(k.application)
		return
	}
	k.Tier, k.Status, k.name, k.RenewsOn = r.Tier, r.Status, r.Name, k.application.RenewsOn
	if r.Organization.Name != "" {
		k.Organization, k.OrganizationOnly = &r.Organization, r.OrganizationOnly
	}
}

// addLookup completes the entry of a listed key with what the application says about it.
func (k *checkedKey) addLookup(application account.Plan) {
	plan := account.OfKey(&k.Resolution).Over(application)
	k.Status, k.blockedByApplication = plan.Status, plan.Status != k.Status
	k.Tier, k.RenewsOn, k.OrganizationOnly = plan.Tier, plan.RenewsOn, plan.Counts == account.SharedCount
	if plan.Organization.Name != "" {
		k.Organization = &plan.Organization
	}
}

// failed reports whether the application gave no usable answer. r may be nil.
func (r *keyLookupResult) failed() bool { return r != nil && r.Error != "" }

// feedFailed reports whether the feed of changes was polled, and doesn't work. r may be nil.
func (r *keyLookupResult) feedFailed() bool { return r != nil && r.Feed != nil && !r.Feed.OK }

// print writes the lines about the lookup, or nothing if r is nil.
func (r *keyLookupResult) print(w io.Writer) {
	if r == nil {
		return
	}
	fmt.Fprintf(w, "lookup  %s\n", map[string]string{
		lookupListed:     "skipped: the application can't change the status that the policy gives this key",
		lookupNotCovered: "skipped: the key doesn't start with any of key_lookup.prefixes",
		lookupFound:      "the response has an entry for " + r.SHA256,
		lookupUnknown:    "the response has no entry for " + r.SHA256,
		lookupInvalid:    "the application's entry is invalid: " + r.Error,
		lookupFailed:     "the request failed: " + r.Error,
	}[r.Outcome])
	if len(r.Ignored) > 0 {
		fmt.Fprintf(w, "ignored %s: unknown field, check the spelling\n", strings.Join(r.Ignored, ", "))
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(w, "warning %s\n", warning)
	}
	if r.feedFailed() {
		fmt.Fprintf(w, "feed    the poll failed: %s\n", r.Feed.Error)
	} else if r.Feed != nil {
		fmt.Fprintln(w, "feed    the application returns a cursor")
	}
}
