package policy

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/limiter"
)

// A directoryReader reads the field keys. The tiers, the default tier, the organizations and key_lookup
// must have been read.
type directoryReader struct {
	*builder
	hasDefault    bool              // the file has a default tier, even a faulty one
	organizations map[string]uint16 // the result of builder.organizations; may be nil

	lines  map[keyHash]int  // of the hashes so far
	layers map[Layer]uint32 // their indexes in the policy, because most keys have the same few

	// The paths of the first entry that has concurrent, and of the first with each meter.
	firstWithRuns  string
	firstWithMeter map[string]string
}

// read adds the entries of f, which may be absent, to the policy. An entry with a problem is left out.
func (d *directoryReader) read(f field) {
	items, ok := d.Items(f)
	if !ok {
		return
	}
	d.policy.keys, d.policy.overrides = make(map[keyHash]entry, len(items)), make(map[string]*Override)
	d.lines, d.layers, d.firstWithMeter = make(map[keyHash]int, len(items)), make(map[Layer]uint32), make(map[string]string)
	for _, item := range items {
		if m, ok := d.Mapping(item, "sha256", "tier", "status", "windows", "concurrent", "organization", "name", "meters", "renews_on", "time_zone"); ok {
			d.entry(m, len(items))
		}
	}
}

// entry reads m, which is one of count entries.
func (d *directoryReader) entry(m mapping, count int) {
	p := d.policy
	e := entry{
		index: uint32(len(p.keys)), status: d.keyStatus(m.Get("status")),
		organization: d.keyOrganization(m.Get("organization"), d.organizations),
	}
	layer, own := d.layer(m)
	name := d.name(m.Get("name"))
	h, ok := d.hash(m.Get("sha256"))
	if !ok {
		return
	}
	if layer.override = newOverride(h, own); layer.override != nil {
		p.overrides[layer.override.variant] = layer.override
	}
	e.layer = d.indexOf(layer)
	p.keys[h] = e
	if name != "" {
		if p.names == nil {
			p.names = make([]string, count)
		}
		p.names[e.index] = name
	}
	if d.Count() == 0 { // else a tier may be missing, and nothing becomes of the policy
		d.checkResult(m, h)
	}
}

// layer reads what an entry says about the key's plan. The caller makes the override from the limits.
func (d *directoryReader) layer(m mapping) (Layer, limits) {
	const hint = ": leave it out for a key that shares its organization's plan"
	var layer Layer
	switch tier := m.Get("tier"); {
	case tier.Given() && tier.Value.Value == OrganizationTier:
		d.checkSharing(m)
		return Layer{shares: true}, limits{}
	case tier.Given() && d.isMistypedOrganizationTier(tier.Value.Value):
		d.Report(tier, "must be the name of a tier that is defined under tiers%s", hint)
	case tier.Given():
		layer.Tier = d.policy.byName[d.tierName(tier)]
	case d.hasDefault:
	case m.Get("organization").Given():
		d.useNewLimit(keysWithoutTier)
	default:
		d.Report(tier, "is required, because the key has no organization and the policy has no default tier")
	}
	layer.RenewsOn = d.renewalDay(m.Get("renews_on"))
	own := d.limits(m)
	if own.runs != nil && d.firstWithRuns == "" {
		d.firstWithRuns = m.Path
	}
	for name := range own.meters {
		d.firstWithMeter[name] = cmp.Or(d.firstWithMeter[name], m.Path)
	}
	return layer, own
}

// checkSharing reports what doesn't suit an entry whose tier is OrganizationTier.
func (d *directoryReader) checkSharing(m mapping) {
	if f := m.Get("organization"); !f.Given() {
		d.Report(f, "is required, because the key's tier is %s", OrganizationTier)
	}
	for _, name := range []string{"windows", "concurrent", "meters", "renews_on", "time_zone"} {
		if f := m.Get(name); f.Given() {
			d.Report(f, "cannot be set, because a key with the tier %s has only its organization's limits: remove this field or the tier", OrganizationTier)
		}
	}
}

// hash reads the hash of a key, and returns false if that is absent, invalid or repeated. It takes the digits
// as they are written, as a hash may look like a number to YAML. A problem never repeats them: they may be a raw key.
func (d *directoryReader) hash(f field) (h keyHash, ok bool) {
	if !d.Require(f) {
		return h, false
	}
	if ok = f.Value.Kind == yaml.ScalarNode && len(f.Value.Value) == hex.EncodedLen(len(h)); ok {
		_, err := hex.Decode(h[:], []byte(f.Value.Value))
		ok = err == nil
	}
	switch first, twice := d.lines[h]; {
	case !ok:
		d.Report(f, "must be 64 hex digits: the SHA-256 of the key, never the key itself")
	case twice:
		d.Report(f, "is given twice, first on line %d", first)
	default:
		d.lines[h] = f.Line
		return h, true
	}
	return h, false
}

func (d *directoryReader) indexOf(layer Layer) uint32 {
	i, known := d.layers[layer]
	if !known {
		i = uint32(len(d.policy.layers))
		d.layers[layer], d.policy.layers = i, append(d.policy.layers, layer)
	}
	return i
}

// checkResult reports if the key with the entry m gets no tier, and notes the fields of m that have no effect.
func (d *directoryReader) checkResult(m mapping, h keyHash) {
	r := d.policy.Listed(h)
	if r.Tier == nil {
		d.Report(m.Field, "its windows can't be combined with those that it keeps from its tier, because %s: %s",
			combinationRule, combinationFix(cmp.Or(r.Entry.Tier, d.policy.defaultTier), r.Entry.override))
		return
	}
	if r.Entry.Tier == nil && d.policy.keyLookup != nil { // the application may give it another tier
		return
	}
	if f := m.Get("renews_on"); f.Given() && (r.OrganizationOnly || !r.Tier.HasMonthlyWindows() && !d.policy.hasMonthlyItems()) {
		d.policy.unusedRenewalDays = append(d.policy.unusedRenewalDays, f.Path)
	}
	if f := m.Get("time_zone"); f.Given() && r.OrganizationOnly {
		d.policy.unusedTimeZones = append(d.policy.unusedTimeZones, f.Path)
	} else {
		d.noteTimeZone(f, r.Tier)
	}
}

// combinationFix says how to change an entry whose windows, or those of a meter, don't fit its tier's.
func combinationFix(tier *limiter.Tier, o *Override) string {
	const otherwise = "give the key a tier of its own"
	for _, t := range append([]*limiter.Tier{tier}, tier.Meters()...) {
		own := o.allowanceFor(t.MeterName())
		if own == nil {
			continue
		}
		all := replaceBySpan(allowance{windows: t.Windows(), kind: t.Kind()}, *own)
		list := "windows"
		if t.MeterName() != "" {
			list = "windows for " + ShowMeter(t.MeterName())
		}
		for _, w := range all.windows {
			calendar := map[time.Duration]string{day: "calendar_day", 30 * day: "calendar_month"}[w.Per]
			if calendar != "" && !all.kind.IsSliding() {
				return fmt.Sprintf("write {limit: %d, per: %s} in the key's %s to replace the window of %s, or %s",
					w.Limit, calendar, list, limiter.FormatPeriod(w.Per), otherwise)
			}
		}
	}
	return "give the key fewer rate limits or only sliding ones, or " + otherwise
}

// keyStatus reads the status of a key or an organization: Active if f is absent, Unknown after it has reported a problem.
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
