package policy

import (
	"encoding/hex"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter"
)

// A builder makes a policy out of the fields of a file, and reports all problems that it finds. The policy is
// usable only if it reported none.
type builder struct {
	*yamlfile.Decoder
	policy *Policy

	// declared has the position of each tier in the file, also of those with
	// problems, which are not in policy: a key of such a tier is no second problem.
	// It is nil when the tiers cannot be read at all.
	declared map[string]int

	names []placedName // of keys and organizations
}

// build reads the whole file, whose top value is root, into a new policy, and reports all problems to d. After one the result
// must not be used, and may be nil. The caller looks at d.Count, and sets the fingerprint.
func build(d *yamlfile.Decoder, root field) *Policy {
	b := builder{Decoder: d, policy: newPolicy()}
	m, ok := b.Mapping(root, "tiers", "default_tier", "keys", "require_known_keys", "call_limits", "organizations", "envoy",
		"key_lookup", "count_organizations")
	if !ok {
		return nil
	}
	b.tiers(m.Get("tiers"))
	defaultTier := m.Get("default_tier")
	if defaultTier.Given() {
		b.policy.defaultTier = b.policy.byName[b.tierName(defaultTier)]
	} else if len(b.policy.tiers) == 1 {
		b.policy.defaultTier = b.policy.tiers[0]
	}
	organizations := b.organizations(m.Get("organizations"))
	hasDefault := defaultTier.Given() || len(b.declared) == 1 || b.declared == nil
	b.keys(m.Get("keys"), hasDefault, organizations)
	b.policy.keyLookup = b.keyLookup(m.Get("key_lookup"), hasDefault)
	b.policy.countOrganizations = b.Bool(m.Get("count_organizations"))
	b.refuseKeysAsNames()
	b.policy.requireKnown = b.Bool(m.Get("require_known_keys"))
	b.policy.callLimits = b.callLimits(m.Get("call_limits"))
	b.policy.envoy = b.envoy(m.Get("envoy"))
	return b.policy
}

// tiers reads all tiers from f, the field tiers, into the policy, and reports f if it is absent. A tier with a problem is
// reported and left out. It fills b.declared, so call it before anything reads the name of a tier.
func (b *builder) tiers(f field) {
	if !b.Require(f) || !b.Is(f, yaml.MappingNode, "a mapping") {
		return
	}
	n := len(f.Value.Content) / 2
	if n < 1 || n > MaxTiers {
		b.Report(f, "must have 1 to %d tiers, has %d", MaxTiers, n)
		return
	}
	b.declared = make(map[string]int, n)
	lines := make(map[string]int, n)
	for i := range n {
		name, tier := namedField(f, i)
		unnamed := field{Line: name.Line, Path: yamlfile.Index(f.Path, i)}
		switch first, twice := lines[name.Value]; {
		case name.Kind != yaml.ScalarNode || !validName(name.Value):
			b.Report(unnamed, "a tier's name must be text of 1 to %d letters, digits, _ and -", limiter.MaxTierName)
		case name.Tag != "!!str":
			b.Report(unnamed, "YAML reads this tier name as a number, a date, true, false or null: put it in quotes")
		case twice:
			b.Report(tier, "is given twice, first on line %d", first)
		default:
			lines[name.Value], b.declared[name.Value] = name.Line, i
			if t := b.tier(tier, name.Value); t != nil {
				b.policy.add(t)
			}
		}
	}
}

// validName reports whether a tier may have this name. The engine takes any text, but a name from the policy
// file is also used in flags, headers, metrics and logs.
func validName(name string) bool {
	const chars = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
	return name != "" && len(name) <= limiter.MaxTierName && strings.Trim(name, chars) == ""
}

// tier reads f, which must be given, as the tier of this name, which the caller has checked, or returns nil after it has reported
// what is wrong. The caller adds it to the policy.
func (b *builder) tier(f field, name string) *limiter.Tier {
	m, ok := b.Mapping(f, "windows", "concurrent", "max_body", "shadow", "meters", "any_key", "time_zone")
	if !ok {
		return nil
	}
	before := b.Count()
	if windows := m.Get("windows"); !windows.Given() {
		b.Report(windows, "is required: for a tier without a rate limit, write [{limit: %d, per: 1s}]", limiter.MaxLimit)
	}
	own := b.windows(m.Get("windows"))
	spec := limiter.TierSpec{
		Name:       name,
		Windows:    own.windows,
		Kind:       own.kind,
		Concurrent: b.concurrent(m.Get("concurrent")),
		Shadow:     b.Bool(m.Get("shadow")),
		MaxBody:    b.size(m.Get("max_body")),
		Zone:       b.timeZone(b.newerField(m, "time_zone")),
	}
	b.addMeters(&spec, m.Get("meters"))
	if b.Bool(b.newerField(m, "any_key")) {
		b.policy.anyKey[name] = true
	}
	if b.Count() > before {
		return nil
	}
	t, err := limiter.NewTier(spec)
	if err != nil { // a bound of the engine that is not checked above
		b.Report(f, "%v", err)
	}
	b.noteTimeZone(m.Get("time_zone"), t)
	return t
}

// concurrent reads a limit of concurrent runs; 0 if f is absent.
func (b *builder) concurrent(f field) uint32 {
	return uint32(b.integer(f, 0, limiter.MaxConcurrent))
}

// tierName reads the name of a tier that the file declares; builder.tiers must have run. It returns "" if f is absent, if the
// tiers could not be read, and after it has reported a problem, such as an unknown name. A declared tier that has a problem of
// its own is not in the policy.
func (b *builder) tierName(f field) string {
	name, ok := b.Text(f)
	if !ok || b.declared == nil {
		return ""
	}
	if _, ok := b.declared[name]; ok {
		return name
	}
	hint := ""
	for tier := range b.declared {
		if strings.EqualFold(tier, strings.TrimSpace(name)) && Showable(tier) {
			hint = ": write " + tier
		}
	}
	b.Report(f, "must be the name of a tier that is defined under tiers%s", hint)
	return ""
}

// keys reads the directory into the policy, whose tiers and default tier must have been read. It does nothing if f is absent.
// hasDefault says that the file has a default tier, even a faulty one, so that an entry need not name one. organizations is the
// result of builder.organizations, and may be nil. An entry whose hash is invalid or repeated is reported and left out.
func (b *builder) keys(f field, hasDefault bool, organizations map[string]uint16) {
	items, ok := b.Items(f)
	if !ok {
		return
	}
	b.policy.keys = make(map[keyHash]entry, len(items))
	b.policy.byRef = make(map[string]*limiter.Tier)
	lines := make(map[keyHash]int, len(items))
	for _, item := range items {
		m, ok := b.Mapping(item, "sha256", "tier", "status", "windows", "concurrent", "organization", "name", "meters", "renews_on", "time_zone")
		if !ok {
			continue
		}
		e := entry{
			status:       b.keyStatus(m.Get("status")),
			organization: b.keyOrganization(m.Get("organization"), organizations),
		}
		if tier := m.Get("tier"); tier.Given() && tier.Value.Value == OrganizationTier {
			b.useOrganizationTier(&e, m)
		} else {
			e.tier, e.renewsOn = b.keyTier(m, hasDefault), b.renewalDay(m.Get("renews_on"))
		}
		name := b.name(m.Get("name"))
		sum := m.Get("sha256")
		h, ok := b.keyHash(sum)
		if !ok {
			continue
		}
		if first, twice := lines[h]; twice {
			b.Report(sum, "is given twice, first on line %d", first)
			continue
		}
		if !e.organizationOnly {
			b.addOverride(&e, h, m)
		}
		if m.Get("renews_on").Given() && int(e.tier) < len(b.policy.tiers)+len(b.policy.overrides) {
			b.noteRenewalDay(m.Get("renews_on"), b.policy.tierAt(e.tier))
		}
		e.index = uint32(len(b.policy.keys))
		if name != "" {
			if b.policy.names == nil {
				b.policy.names = make([]string, len(items))
			}
			b.policy.names[e.index] = name
		}
		lines[h], b.policy.keys[h] = sum.Line, e
	}
}

// keyHash reads the hash of a key; ok is false after it has reported a problem, such as an absent f. It takes the digits as they
// are written, as a hash may look like a number to YAML. A problem never repeats them: they may be a raw key.
func (b *builder) keyHash(f field) (h keyHash, ok bool) {
	if !b.Require(f) {
		return h, false
	}
	if f.Value.Kind == yaml.ScalarNode && len(f.Value.Value) == hex.EncodedLen(len(h)) {
		if _, err := hex.Decode(h[:], []byte(f.Value.Value)); err == nil {
			return h, true
		}
	}
	b.Report(f, "must be 64 hex digits: the SHA-256 of the key, never the key itself")
	return h, false
}

// keyTier returns the index in policy.tiers of the tier that a key's entry m names, or of the default tier. Both must have been
// read. hasDefault says that the file has a default tier, even a faulty one: without it an absent tier is reported. After a problem
// the result must not be used.
func (b *builder) keyTier(m mapping, hasDefault bool) uint32 {
	const hint = `: for a key that has only its organization's limits, write "` + OrganizationTier + `"`
	switch f := m.Get("tier"); {
	case f.Given() && b.isMistypedOrganizationTier(f.Value.Value):
		b.Report(f, "must be the name of a tier that is defined under tiers%s", hint)
	case !f.Given() && !hasDefault && m.Get("organization").Given():
		b.Report(f, "is required, because the policy has no default tier%s", hint)
	case f.Given():
		return uint32(b.declared[b.tierName(f)])
	case !hasDefault:
		b.Report(f, "is required, because the policy has no default tier")
	case b.policy.defaultTier != nil: // else it has a problem of its own
		return uint32(b.declared[b.policy.defaultTier.Name()])
	}
	return 0
}

// keyStatus reads the status of a key: Active if f is absent, Unknown after it has reported a problem.
func (b *builder) keyStatus(f field) Status {
	if !f.Given() {
		return Active
	}
	name, ok := b.Text(f)
	if !ok {
		return Unknown
	}
	for _, s := range []Status{Active, Suspended, Revoked} {
		if name == s.String() {
			return s
		}
	}
	b.Report(f, "must be %v, %v or %v", Active, Suspended, Revoked)
	return Unknown
}
