package policy

import (
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
)

// Defaults and ranges of the field key_lookup.
const (
	defaultLookupTTL = 30 * time.Second
	minLookupTTL     = time.Second
	maxLookupTTL     = day
	defaultMaxStale  = day
	maxMaxStale      = 30 * day
	maxPrefixes      = 32
)

// A KeyLookup says how to ask the application about keys.
type KeyLookup struct {
	URL string
	// ChangesURL is where the application serves its feed of changed keys. It may be empty.
	ChangesURL string
	// TokenFile and CAFile may be empty. [Load] makes relative paths start at the policy's folder.
	TokenFile, CAFile string
	Prefixes          []string      // only keys that begin with one are looked up; nil: all keys
	TTL               time.Duration // how often the answer about a key in use is refreshed
	MaxStale          time.Duration // how long an answer stays valid if it can't be refreshed
	// UseDefaultTier gives a key the default tier while there is no answer about it. Otherwise the
	// key is denied.
	UseDefaultTier bool
}

// Covers reports whether key is one to look up. l may be nil.
func (l *KeyLookup) Covers(key string) bool {
	if l == nil {
		return false
	}
	for _, prefix := range l.Prefixes {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return l.Prefixes == nil
}

// KeyLookup returns the policy's field key_lookup, or nil. The caller must not change it.
func (p *Policy) KeyLookup() *KeyLookup { return p.keyLookup }

// locateFiles makes the relative paths of l, which may be nil, start at folder.
func (l *KeyLookup) locateFiles(folder string) {
	if l == nil {
		return
	}
	for _, path := range []*string{&l.TokenFile, &l.CAFile} {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(folder, *path)
		}
	}
}

// keyLookup reads the field key_lookup, and returns nil if it is absent. hasDefault says that the
// file has a default tier.
func (b *builder) keyLookup(f field, hasDefault bool) *KeyLookup {
	m, ok := b.Mapping(f, "url", "changes_url", "token_file", "ca_file", "prefixes", "ttl", "max_stale", "on_failure")
	if !ok {
		return nil
	}
	b.Require(m.Get("url"))
	l := &KeyLookup{
		URL:            b.lookupURL(m.Get("url"), "keys"),
		ChangesURL:     b.lookupURL(m.Get("changes_url"), "changes"),
		TokenFile:      b.path(m.Get("token_file")),
		CAFile:         b.path(m.Get("ca_file")),
		Prefixes:       b.prefixes(m.Get("prefixes")),
		TTL:            b.duration(m.Get("ttl"), defaultLookupTTL, minLookupTTL, maxLookupTTL),
		UseDefaultTier: b.onFailure(m.Get("on_failure"), hasDefault),
	}
	// With less than two TTLs, the answer about a key in use could expire during its refresh.
	l.MaxStale = b.duration(m.Get("max_stale"), max(defaultMaxStale, 2*l.TTL), 2*l.TTL, maxMaxStale)
	if l.CAFile != "" && strings.HasPrefix(l.URL, "http:") && !strings.HasPrefix(l.ChangesURL, "https:") {
		b.Report(m.Get("ca_file"), "has no effect, because url starts with http:// instead of https://")
	}
	return l
}

// lookupURL reads a URL of the application, and returns "" if f is absent. route is for the example
// in the error message, which doesn't repeat the URL because that may contain a secret.
func (b *builder) lookupURL(f field, route string) string {
	text, ok := b.Text(f)
	if !ok {
		return ""
	}
	u, err := url.Parse(strings.TrimSpace(text))
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.ContainsAny(u.Path, " \t"):
		b.Report(f, "must be a URL such as https://app.internal/sluice/%s", route)
	case u.User != nil:
		b.Report(f, "must not contain a user or a password: put a token in a file, and set token_file to that file")
	default:
		return u.String()
	}
	return ""
}

// path reads the path of a file; "" if f is absent.
func (b *builder) path(f field) string {
	path, ok := b.Text(f)
	switch path = strings.TrimSpace(path); {
	case ok && path == "":
		b.Report(f, "must be the path of a file")
	case len(path) >= minSecret && !strings.ContainsAny(path, `./\`) && !Showable(path): // later errors would print it
		b.Report(f, "looks like a secret, not a path: put the secret in a file. If this is a file name, start it with ./")
	}
	return path
}

// prefixes reads key_lookup.prefixes, and returns them sorted; nil if f is absent.
func (b *builder) prefixes(f field) (all []string) {
	items, ok := b.Items(f)
	if ok && (len(items) < 1 || len(items) > maxPrefixes) {
		b.Report(f, "must have 1 to %d prefixes, has %d: omit the field to look up all keys", maxPrefixes, len(items))
		return nil
	}
	for _, item := range items {
		prefix, ok := b.Text(item)
		switch {
		case !ok:
		case prefix == "" || len(prefix) > limiter.MaxKeyLen || prefix != strings.TrimSpace(prefix):
			b.Report(item, "must be a key prefix such as sk_live_, without leading or trailing spaces")
		case strings.HasSuffix(prefix, "*"):
			b.Report(item, "must be a prefix, not a pattern: remove the *")
		default:
			all = append(all, prefix)
		}
	}
	slices.Sort(all)
	return all
}

// onFailure reads key_lookup.on_failure, and reports whether it asks for the default tier.
func (b *builder) onFailure(f field, hasDefault bool) bool {
	value, ok := b.Text(f)
	switch {
	case !ok || value == "deny":
	case value != "default_tier":
		b.Report(f, "must be deny or default_tier")
	case !hasDefault:
		b.Report(f, "is default_tier, but the policy has no default tier: add default_tier to the policy")
	default:
		return true
	}
	return false
}

// keyLookup adds l to the hash, with its paths as the file has them.
func (w fingerprintHash) keyLookup(l *KeyLookup) {
	for _, text := range []string{"key lookup", l.URL, l.TokenFile, l.CAFile} {
		w.text(text)
	}
	w.number(int64(len(l.Prefixes)))
	for _, prefix := range l.Prefixes {
		w.text(prefix)
	}
	w.number(int64(l.TTL))
	w.number(int64(l.MaxStale))
	w.boolean(l.UseDefaultTier)
	if l.ChangesURL != "" { // so that a policy without a feed has the fingerprint that older nodes compute
		w.text("changes")
		w.text(l.ChangesURL)
	}
}
