package policy

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"maps"
	"slices"
	"strings"

	"github.com/overten/sluice/limiter"
)

// fingerprintVersion is part of each fingerprint. It goes up when the same policy must get another one.
const fingerprintVersion = 2

// Fingerprint returns 16 hex digits, which nodes and gateways compare. Two policies have the same digits if
// their files say the same, however they are written: the order of tiers and of keys does not matter, but the
// order of a tier's windows does.
//
// A file that 0.6.0 accepts has the fingerprint that it has there, or a rolling upgrade would stall. So in such a
// file, it doesn't show whether a key leaves out its tier or names the default tier, for example. [Policy.Same] does.
func (p *Policy) Fingerprint() string { return p.fingerprint }

// Same reports whether both files say the same.
func (p *Policy) Same(other *Policy) bool { return p.digest == other.digest }

// computeFingerprint sets the fingerprint and the digest of a policy that is complete.
func (p *Policy) computeFingerprint() {
	w := fingerprintHash{sha256.New()}
	keys := slices.SortedFunc(maps.Keys(p.keys), func(a, b keyHash) int { return bytes.Compare(a[:], b[:]) })
	w.policy(p, keys)
	sum := w.hash.Sum(nil)
	w.omissions(p, keys)
	if w.hash.Sum(p.digest[:0]); p.hasNewLimits {
		sum = p.digest[:]
	}
	p.fingerprint = hex.EncodeToString(sum[:8])
}

// written returns the tier with only the limits that the file gives it.
func (t *declaredTier) written() limiter.TierSpec {
	spec := t.spec
	t.limits.applyTo(&spec, replaceAll)
	return spec
}

// key adds a key's entry as 0.6.0 reads it. There, a key without a tier has the default tier, and a key's
// windows replace all of the tier's.
func (w fingerprintHash) key(p *Policy, e entry) {
	layer := &p.layers[e.layer]
	tier, renewsOn := cmp.Or(layer.Tier, p.defaultTier), layer.RenewsOn
	if o := p.organizationOf(e); layer.shares || tier == nil {
		tier, renewsOn = o.Tier, o.RenewsOn
	}
	spec := p.written[tier.Name()]
	if layer.override != nil {
		spec.Meters, spec.MeterKinds = slices.Clone(spec.Meters), maps.Clone(spec.MeterKinds)
		layer.override.applyTo(&spec, replaceAll)
	}
	w.text(spec.Name)
	if renewsOn > 1 && hasMonth(&spec) {
		w.renewalDay(int(renewsOn))
	}
	w.number(int64(e.status))
	if w.boolean(layer.override != nil); layer.override != nil {
		w.tier(spec)
	}
}

func hasMonth(spec *limiter.TierSpec) bool {
	isMonth := func(w limiter.Window) bool { return w.Per == limiter.CalendarMonth }
	return slices.ContainsFunc(spec.Windows, isMonth) ||
		slices.ContainsFunc(spec.Meters, func(m limiter.MeterSpec) bool { return slices.ContainsFunc(m.Windows, isMonth) })
}

// omissions adds what fingerprintHash.policy leaves out: which fields the file has, and the limits that are no numbers.
func (w fingerprintHash) omissions(p *Policy, keys []keyHash) {
	w.text(strings.Join(p.Meters(), ","))
	for _, name := range slices.Sorted(maps.Keys(p.byName)) {
		w.boolean(p.byName[name].UnlimitedRuns())
		w.text(strings.Join(p.byName[name].Excluded(), ","))
	}
	for _, name := range slices.Sorted(maps.Keys(p.organizationsByName)) {
		w.number(int64(p.organizationsByName[name].RenewsOn))
	}
	for _, h := range keys {
		layer := &p.layers[p.keys[h].layer]
		w.boolean(layer.Tier != nil)
		if w.number(int64(layer.RenewsOn)); layer.override != nil {
			w.limits(&layer.override.limits)
		}
	}
}

// limits adds which limits l names. Their numbers are in the hash already.
func (w fingerprintHash) limits(l *limits) {
	w.boolean(l.windows != nil)
	w.boolean(l.runs != nil)
	w.boolean(l.runs != nil && l.runs.unlimited)
	w.boolean(l.hasZone)
	w.number(int64(len(l.meters)))
	for _, name := range slices.Sorted(maps.Keys(l.meters)) {
		w.text(name)
		w.boolean(l.meters[name].none)
	}
}

// policy adds the tiers of p, sorted by name, its keys, what calls may bring, its organizations, what it says about
// Envoy, and the names of keys and organizations. It must write the same bytes as 0.6.0 does.
func (w fingerprintHash) policy(p *Policy, keys []keyHash) {
	w.number(fingerprintVersion)
	w.number(int64(len(p.written)))
	for _, name := range slices.Sorted(maps.Keys(p.written)) {
		w.tier(p.written[name])
	}
	if p.defaultTier != nil {
		w.text(p.defaultTier.Name())
	} else {
		w.text("")
	}
	w.boolean(p.requireKnown)
	w.number(int64(len(keys)))
	for _, h := range keys {
		w.hash.Write(h[:])
		w.key(p, p.keys[h])
	}
	if c := p.callLimits; c != nil { // without them a policy has the fingerprint that older nodes compute
		w.number(int64(c.Limit))
		w.number(int64(c.Per))
		w.number(int64(c.Concurrent))
	}
	if p.meterBounds != nil {
		w.text("meters of calls")
		for _, name := range slices.Sorted(maps.Keys(p.meterBounds)) {
			w.text(name)
			w.number(int64(p.meterBounds[name].Limit))
			w.number(int64(p.meterBounds[name].Per))
		}
	}
	if len(p.organizations) > 0 { // the same holds for these
		w.organizations(p, keys)
	}
	if !p.envoy.isZero() {
		w.envoy(&p.envoy)
	}
	if p.keyLookup != nil {
		w.keyLookup(p.keyLookup)
	}
	if p.countOrganizations {
		w.text("count organizations")
	}
	for _, name := range slices.Sorted(maps.Keys(p.anyKey)) {
		w.text("any key in " + name)
	}
	w.names(p)
}

// names adds to the hash the names for people that p gives keys and organizations, sorted, and nothing if there are none.
func (w fingerprintHash) names(p *Policy) {
	var all []string
	for hash, name := range p.AllKeys() {
		if name != "" {
			all = append(all, "key "+string(hash[:])+name)
		}
	}
	for _, o := range p.organizations {
		if o.DisplayName != "" {
			all = append(all, "organization "+o.Name+" "+o.DisplayName)
		}
	}
	slices.Sort(all)
	for _, name := range all {
		w.text(name)
	}
}

// organizations adds to the hash the name and tier of each organization of p, sorted by name, and which key belongs to which. It
// writes a label even if p has none: the caller skips it then, so that older nodes compute the same fingerprint.
func (w fingerprintHash) organizations(p *Policy, keys []keyHash) {
	w.text("organizations")
	for _, o := range slices.SortedFunc(slices.Values(p.organizations), func(a, b *Organization) int {
		return cmp.Compare(a.Name, b.Name)
	}) {
		w.text(o.Name)
		w.text(o.Tier.Name())
		w.renewalDay(o.Tier.RenewsOn())
		if o.Status != Active {
			w.text("status " + o.Status.String())
		}
	}
	for _, h := range keys {
		if o := p.organizationOf(p.keys[h]); o != nil {
			w.hash.Write(h[:])
			w.text(o.Name)
		}
		if p.layers[p.keys[h].layer].shares {
			w.text(OrganizationTier)
		}
	}
}

// A fingerprintHash writes values into a hash, each text with its length before it: so different values never
// give the same bytes.
type fingerprintHash struct{ hash hash.Hash }

// number writes 8 bytes.
func (w fingerprintHash) number(n int64) {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(n))
	w.hash.Write(b[:])
}

// boolean writes 0 or 1 as a number.
func (w fingerprintHash) boolean(b bool) {
	n := int64(0)
	if b {
		n = 1
	}
	w.number(n)
}

// text writes the length of s, and s.
func (w fingerprintHash) text(s string) {
	w.number(int64(len(s)))
	w.hash.Write([]byte(s))
}

// renewalDay writes the day on which months begin, and nothing if that is the 1st.
func (w fingerprintHash) renewalDay(day int) {
	if day != 1 {
		w.text("renews on")
		w.number(int64(day))
	}
}

// tier adds a tier's name, its windows in their order, their kind and time zone, and its concurrent runs, upload
// size, retry hint, shadow and meters.
func (w fingerprintHash) tier(spec limiter.TierSpec) {
	w.text(spec.Name)
	w.number(int64(len(spec.Windows)))
	for _, win := range spec.Windows {
		w.number(int64(win.Limit))
		w.number(int64(win.Per))
	}
	if kind := spec.Kind; !kind.IsSliding() { // older nodes compute the same fingerprint for what they can read
		w.text(fmt.Sprint("kind ", kind.Refill.Units, kind.Refill.Per.Milliseconds(), kind.Fixed))
	}
	if spec.Zone != nil {
		w.text("time zone " + spec.Zone.String())
	}
	w.number(int64(spec.Concurrent))
	w.number(spec.MaxBody)
	w.number(int64(limiter.DefaultRunRetryHint))
	w.boolean(spec.Shadow)
	for _, m := range slices.SortedFunc(slices.Values(spec.Meters), func(a, b limiter.MeterSpec) int { return cmp.Compare(a.Name, b.Name) }) {
		w.text("meter " + m.Name)
		w.tier(limiter.TierSpec{Name: spec.Name, Windows: m.Windows, Kind: spec.MeterKinds[m.Name], Zone: spec.Zone, Shadow: spec.Shadow})
	}
}
