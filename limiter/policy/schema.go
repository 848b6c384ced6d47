package policy

import (
	"encoding/hex"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/limiter"
)

// A builder makes a policy out of the fields of a file, and reports all problems that it finds. The policy is
// usable only if it reported none.
type builder struct {
	*decoder
	policy *Policy

	// declared has the position of each tier in the file, also of those with
	// problems, which are not in policy: a key of such a tier is no second problem.
	// It is nil when the tiers cannot be read at all.
	declared map[string]int

	names []placedName // of keys and organizations
}

// policy reads the whole file, whose top value is root, into a new policy without a fingerprint. It reports
// problems, and returns nil if root is not a mapping. The result must not be used if err returns any problem.
func (d *decoder) policy(root *yaml.Node) *Policy {
	b := builder{decoder: d, policy: &Policy{byName: make(map[string]*limiter.Tier)}}
	f, ok := d.fields(field{root.Line, root}, "", "tiers", "default_tier", "keys", "require_known_keys", "call_limits", "organizations", "envoy")
	if !ok {
		return nil
	}
	if tiers, ok := f["tiers"]; ok {
		b.tiers(tiers)
	} else {
		d.report(root.Line, "tiers", "is required")
	}
	if name, ok := f["default_tier"]; ok {
		b.defaultTier(name)
	} else if len(b.policy.tiers) == 1 {
		b.policy.defaultTier = b.policy.tiers[0]
	}
	var organizations map[string]uint16
	if all, ok := f["organizations"]; ok {
		organizations = b.organizations(all)
	}
	if keys, ok := f["keys"]; ok {
		_, named := f["default_tier"]
		b.keys(keys, named || len(b.declared) == 1 || b.declared == nil, organizations)
	}
	b.refuseKeysAsNames()
	if known, ok := f["require_known_keys"]; ok {
		b.policy.requireKnown = d.boolean(known, "require_known_keys")
	}
	if calls, ok := f["call_limits"]; ok {
		b.policy.callLimits = b.callLimits(calls)
	}
	if envoy, ok := f["envoy"]; ok {
		b.policy.envoy = b.envoy(envoy)
	}
	return b.policy
}

// tiers reads all tiers into the policy. A tier with a problem is reported and left out.
func (b *builder) tiers(f field) {
	if f.value.Kind != yaml.MappingNode {
		b.reportType(f, "tiers", "a mapping")
		return
	}
	content := f.value.Content
	if n := len(content) / 2; n < 1 || n > MaxTiers {
		b.report(f.line, "tiers", "must have 1 to %d tiers, has %d", MaxTiers, n)
		return
	}
	b.declared = make(map[string]int, len(content)/2)
	lines := make(map[string]int, len(content)/2)
	for i := 0; i+1 < len(content); i += 2 {
		name, value := content[i], content[i+1]
		at := index("tiers", i/2)
		if name.Kind == yaml.ScalarNode && name.Tag != "!!str" && validName(name.Value) {
			b.report(name.Line, at, "YAML takes this tier's name for a number, a date, true, false or null: put it in quotes")
			continue
		}
		if name.Kind != yaml.ScalarNode || name.Tag != "!!str" || !validName(name.Value) {
			b.report(name.Line, at, "a tier's name must be text of 1 to %d letters, digits, _ and -", limiter.MaxTierName)
			continue
		}
		if showable(name.Value) {
			at = join("tiers", name.Value)
		}
		if first, twice := lines[name.Value]; twice {
			b.report(name.Line, at, "is given twice, first on line %d", first)
			continue
		}
		lines[name.Value], b.declared[name.Value] = name.Line, i/2
		if t := b.tier(field{name.Line, value}, at, name.Value); t != nil {
			b.policy.add(t)
		}
	}
}

// validName reports whether a tier may have this name. The engine takes any text, but a name from the policy
// file is also used in flags, headers, metrics and logs.
func validName(name string) bool {
	const chars = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
	return name != "" && len(name) <= limiter.MaxTierName && strings.Trim(name, chars) == ""
}

// tier reads the tier of this name, or returns nil after it has reported what is wrong. at is the tier's path
// in the file, for problems.
func (b *builder) tier(tier field, at, name string) *limiter.Tier {
	f, ok := b.fields(tier, at, "windows", "concurrent", "max_body", "shadow")
	if !ok {
		return nil
	}
	before := b.count()
	spec := limiter.TierSpec{Name: name}
	if windows, ok := f["windows"]; ok {
		spec.Windows = b.windows(windows, join(at, "windows"))
	} else {
		b.report(tier.line, join(at, "windows"), "is required")
	}
	if concurrent, ok := f["concurrent"]; ok {
		spec.Concurrent = b.concurrent(concurrent, join(at, "concurrent"))
	}
	if shadow, ok := f["shadow"]; ok {
		spec.Shadow = b.boolean(shadow, join(at, "shadow"))
	}
	if maxBody, ok := f["max_body"]; ok {
		spec.MaxBody = b.size(maxBody, join(at, "max_body"))
	}
	if b.count() > before {
		return nil
	}
	t, err := limiter.NewTier(spec)
	if err != nil { // a bound of the engine that is not checked above
		b.report(tier.line, at, "%v", err)
	}
	return t
}

// concurrent reads a limit of concurrent runs.
func (b *builder) concurrent(f field, at string) uint32 {
	return uint32(b.integer(f, at, 0, limiter.MaxConcurrent))
}

// windows reads a list of windows. at is its path in the file, for problems. If it reports a problem, the
// result must not be used.
func (b *builder) windows(f field, at string) []limiter.Window {
	items, ok := b.items(f, at)
	if !ok {
		return nil
	}
	if len(items) < 1 || len(items) > limiter.MaxWindows {
		b.report(f.line, at, "must have 1 to %d windows, has %d", limiter.MaxWindows, len(items))
		return nil
	}
	windows := make([]limiter.Window, 0, len(items))
	for i, item := range items {
		windows = append(windows, b.window(item, index(at, i)))
	}
	return windows
}

// window reads one window, whose period is a minute if none is given. at is its path in the file, for
// problems. If it reports a problem, the result must not be used.
func (b *builder) window(item *yaml.Node, at string) limiter.Window {
	w := limiter.Window{Per: defaultPer}
	f, ok := b.fields(field{item.Line, item}, at, "limit", "per")
	if !ok {
		return w
	}
	if limit, ok := f["limit"]; ok {
		n := b.integer(limit, join(at, "limit"), 1, limiter.MaxLimit)
		w.Limit = uint32(n)
	} else {
		b.report(item.Line, join(at, "limit"), "is required")
	}
	if per, ok := f["per"]; ok {
		w.Per = b.period(per, join(at, "per"))
	}
	return w
}

// defaultTier reads the name of the default tier. It leaves the policy without one if that tier does not
// exist or has a problem.
func (b *builder) defaultTier(f field) {
	name, ok := b.text(f, "default_tier")
	if !ok || b.declared == nil {
		return
	}
	if _, ok := b.declared[name]; !ok {
		b.reportNoTier(f.line, "default_tier", name)
		return
	}
	b.policy.defaultTier = b.policy.byName[name]
}

// reportNoTier reports a name that no tier has, and the tier that it probably means if only its case differs.
func (b *builder) reportNoTier(line int, at, name string) {
	hint := ""
	for tier := range b.declared {
		if strings.EqualFold(tier, strings.TrimSpace(name)) && showable(tier) {
			hint = ": write " + tier
		}
	}
	b.report(line, at, "must be the name of a tier, and tiers has none of this name%s", hint)
}

// keys reads the directory into the policy. hasDefault says that there is a default tier, so that an entry
// need not name one. organizations is what that method has returned. An entry without a valid hash is reported and left
// out.
func (b *builder) keys(f field, hasDefault bool, organizations map[string]uint16) {
	items, ok := b.items(f, "keys")
	if !ok {
		return
	}
	b.policy.keys = make(map[keyHash]entry, len(items))
	b.policy.byRef = make(map[string]*limiter.Tier)
	lines := make(map[keyHash]int, len(items))
	for i, item := range items {
		at := index("keys", i)
		f, ok := b.fields(field{item.Line, item}, at, "sha256", "tier", "status", "windows", "concurrent", "organization", "name")
		if !ok {
			continue
		}
		e := entry{
			tier: b.keyTier(f, item, at, hasDefault), status: b.keyStatus(f, at), organization: b.keyOrganization(f, at, organizations),
		}
		name := b.name(f, at)
		h, ok := b.keyHash(f, item, at)
		if !ok {
			continue
		}
		if first, twice := lines[h]; twice {
			b.report(f["sha256"].line, join(at, "sha256"), "is given twice, first on line %d", first)
			continue
		}
		b.addOverride(&e, h, f, item, at)
		e.index = uint32(len(b.policy.keys))
		if name != "" {
			if b.policy.names == nil {
				b.policy.names = make([]string, len(items))
			}
			b.policy.names[e.index] = name
		}
		lines[h], b.policy.keys[h] = f["sha256"].line, e
	}
}

// keyHash returns the hash of the directory's entry item, which has the fields f; ok is false after it has
// reported a problem. at is the entry's path in the file, for problems. It takes the digits as they are
// written, as a hash may look like a number to YAML. A problem never repeats them: they may be a raw key.
func (b *builder) keyHash(f map[string]field, item *yaml.Node, at string) (h keyHash, ok bool) {
	sum, ok := f["sha256"]
	if !ok {
		b.report(item.Line, join(at, "sha256"), "is required")
		return h, false
	}
	if sum.value.Kind == yaml.ScalarNode && len(sum.value.Value) == hex.EncodedLen(len(h)) {
		if _, err := hex.Decode(h[:], []byte(sum.value.Value)); err == nil {
			return h, true
		}
	}
	b.report(sum.line, join(at, "sha256"), "must be 64 hex digits: the SHA-256 of the key, never the key itself")
	return h, false
}

// keyTier returns the index of the tier of the directory's entry item, which has the fields f. Without the
// field tier that is the default tier's. hasDefault says that there is a default tier. at is the entry's path
// in the file, for problems. After a problem the result must not be used.
func (b *builder) keyTier(f map[string]field, item *yaml.Node, at string, hasDefault bool) uint32 {
	at = join(at, "tier")
	tier, ok := f["tier"]
	if !ok {
		if !hasDefault {
			b.report(item.Line, at, "is required, as the policy has no default tier")
			return 0
		}
		if b.policy.defaultTier == nil {
			return 0 // it has a problem of its own
		}
		return uint32(b.declared[b.policy.defaultTier.Name()])
	}
	name, ok := b.text(tier, at)
	if !ok || b.declared == nil {
		return 0
	}
	i, ok := b.declared[name]
	if !ok {
		b.reportNoTier(tier.line, at, name)
	}
	return uint32(i)
}

// keyStatus returns the status of the directory's entry with the fields f: Active if it has no such field,
// Unknown after it has reported a problem. at is the entry's path in the file, for problems.
func (b *builder) keyStatus(f map[string]field, at string) Status {
	status, ok := f["status"]
	if !ok {
		return Active
	}
	name, ok := b.text(status, join(at, "status"))
	if !ok {
		return Unknown
	}
	for _, s := range []Status{Active, Suspended, Revoked} {
		if name == s.String() {
			return s
		}
	}
	b.report(status.line, join(at, "status"), "must be %v, %v or %v", Active, Suspended, Revoked)
	return Unknown
}

// size reads a number of bytes, such as 10MiB; it returns 0 after it has reported a problem. at is the path
// of f in the file, for problems.
func (b *builder) size(f field, at string) int64 {
	if f.value.Kind == yaml.ScalarNode {
		if n, ok := parseSize(f.value.Value); ok {
			return n
		}
	}
	b.report(f.line, at, "must be a size of at least one byte, such as 10MiB, 500kB or 1048576")
	return 0
}

// period reads the length of a window, such as 1m, and reports one that the engine does not accept. at is the
// path of f in the file, for problems. After a problem the result must not be used.
func (b *builder) period(f field, at string) time.Duration {
	d, ok := time.Duration(0), false
	if f.value.Kind == yaml.ScalarNode {
		d, ok = ParsePeriod(f.value.Value)
	}
	switch {
	case !ok:
		b.report(f.line, at, "must be a duration with its unit, such as 1m, 500ms or 1d")
	case d < limiter.MinPer || d > limiter.MaxPer:
		b.report(f.line, at, "must be from %s to %s, is %s", limiter.FormatPeriod(limiter.MinPer), limiter.FormatPeriod(limiter.MaxPer), limiter.FormatPeriod(d))
	case d%time.Millisecond != 0:
		b.report(f.line, at, "must be whole milliseconds, is %s", limiter.FormatPeriod(d))
	}
	return d
}
