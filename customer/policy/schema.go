package policy

import (
	"strings"

	"go.yaml.in/yaml/v4"
	"golang.org/x/text/unicode/norm"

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
	declared   map[string]int
	tiersSoFar []declaredTier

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
	b.policy.keyLookup = b.keyLookup(m.Get("key_lookup"), hasDefault)
	keys := directoryReader{builder: &b, hasDefault: hasDefault, organizations: organizations}
	keys.read(m.Get("keys"))
	b.checkMeters(b.tiersSoFar, keys.firstWithMeter)
	b.checkRuns(b.tiersSoFar, keys.firstWithRuns)
	b.policy.countOrganizations = b.alwaysOn(m.Get("count_organizations"), "every request counts for its key's organization")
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
			b.tier(tier, name.Value)
		}
	}
}

// validName reports whether a tier may have this name. The engine takes any text, but a name from the policy
// file is also used in flags, headers, metrics and logs.
func validName(name string) bool {
	const chars = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
	return name != "" && len(name) <= limiter.MaxTierName && strings.Trim(name, chars) == ""
}

// tier reads f, which must be given, as the tier of this name, which the caller has checked. It adds the
// tier to the policy unless it has reported a problem.
func (b *builder) tier(f field, name string) {
	m, ok := b.Mapping(f, "windows", "concurrent", "max_body", "shadow", "meters", "any_key", "time_zone")
	if !ok {
		return
	}
	before := b.Count()
	declared := declaredTier{name: name, fields: m, limits: b.limits(m), anyKey: b.Bool(b.newerField(m, "any_key"))}
	declared.spec = limiter.TierSpec{Name: name, Shadow: b.Bool(m.Get("shadow")), MaxBody: b.size(m.Get("max_body"))}
	b.tiersSoFar = append(b.tiersSoFar, declared)
	if declared.limits.windows == nil {
		b.useNewLimit(tiersWithoutWindows)
	}
	if declared.anyKey {
		b.policy.anyKey[name] = true
	}
	if b.Count() > before {
		return
	}
	spec := declared.spec
	spec.UnlimitedRuns = true // checkRuns rejects the omission where it could mean anything else
	declared.limits.applyTo(&spec, replaceAll)
	t, err := limiter.NewTier(spec)
	if err != nil { // a bound of the engine that is not checked above
		b.Report(f, "%v", err)
		return
	}
	b.noteTimeZone(m.Get("time_zone"), t)
	b.policy.add(t)
	b.policy.written[name] = declared.written()
}

// alwaysOn reads a field that can only be true, and says what that means if it is false.
func (b *builder) alwaysOn(f field, meaning string) bool {
	before := b.Count()
	on := b.Bool(f)
	if f.Given() && !on && b.Count() == before {
		b.Report(f, "can't be false, because %s: remove this field", meaning)
	}
	return on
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
	hint, bare := "", strings.Trim(norm.NFKC.String(name), " \t\n.,;")
	for tier := range b.declared {
		if strings.EqualFold(tier, bare) && Showable(tier) {
			hint = ": write " + tier
		}
	}
	b.Report(f, "must be the name of a tier that is defined under tiers%s", hint)
	return ""
}
