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

	"github.com/overten/sluice/limiter"
)

// fingerprintVersion is part of each fingerprint. It goes up when the same policy must get another one.
const fingerprintVersion = 2

// computeFingerprint returns the fingerprint of a policy that is complete: a hash of its tiers, sorted by name, its directory,
// sorted by hash, what calls may bring, its organizations, what it says about Envoy, and the names of keys and organizations. The
// result has 16 hex digits; the caller stores it in p.fingerprint.
func (p *Policy) computeFingerprint() string {
	w := fingerprintHash{sha256.New()}
	w.number(fingerprintVersion)
	tiers := slices.SortedFunc(slices.Values(p.tiers), func(a, b *limiter.Tier) int {
		return cmp.Compare(a.Name(), b.Name())
	})
	w.number(int64(len(tiers)))
	for _, t := range tiers {
		w.tier(t)
	}
	if p.defaultTier != nil {
		w.text(p.defaultTier.Name())
	} else {
		w.text("")
	}
	w.boolean(p.requireKnown)
	w.number(int64(len(p.keys)))
	for _, h := range slices.SortedFunc(maps.Keys(p.keys), func(a, b keyHash) int {
		return bytes.Compare(a[:], b[:])
	}) {
		e := p.keys[h]
		w.hash.Write(h[:])
		w.text(p.tierAt(e.tier).Name())
		w.renewalDay(p.tierOf(e))
		w.number(int64(e.status))
		own := e.tier >= uint32(len(p.tiers))
		if w.boolean(own); own {
			w.tier(p.tierAt(e.tier))
		}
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
		w.organizations(p)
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
	return hex.EncodeToString(w.hash.Sum(nil)[:8])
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
func (w fingerprintHash) organizations(p *Policy) {
	w.text("organizations")
	for _, o := range slices.SortedFunc(slices.Values(p.organizations), func(a, b *Organization) int {
		return cmp.Compare(a.Name, b.Name)
	}) {
		w.text(o.Name)
		w.text(o.Tier.Name())
		w.renewalDay(o.Tier)
		if o.Status != Active {
			w.text("status " + o.Status.String())
		}
	}
	for _, h := range slices.SortedFunc(maps.Keys(p.keys), func(a, b keyHash) int { return bytes.Compare(a[:], b[:]) }) {
		if o := p.organizationOf(p.keys[h]); o != nil {
			w.hash.Write(h[:])
			w.text(o.Name)
		}
		if p.keys[h].organizationOnly {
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

// renewalDay writes the day on which the months of t begin, and nothing if that is the 1st.
func (w fingerprintHash) renewalDay(t *limiter.Tier) {
	if t.RenewsOn() != 1 {
		w.text("renews on")
		w.number(int64(t.RenewsOn()))
	}
}

// tier adds to the hash all that a tier means: name, windows in their order, their kind and time zone, concurrent runs, upload
// size, retry hint, shadow and meters.
func (w fingerprintHash) tier(t *limiter.Tier) {
	w.text(t.Name())
	w.number(int64(len(t.Windows())))
	for _, win := range t.Windows() {
		w.number(int64(win.Limit))
		w.number(int64(win.Per))
	}
	if kind := t.Kind(); !kind.IsSliding() { // older nodes compute the same fingerprint for what they can read
		w.text(fmt.Sprint("kind ", kind.Refill.Units, kind.Refill.Per.Milliseconds(), kind.Fixed))
	}
	if t.Zone() != nil {
		w.text("time zone " + t.Zone().String())
	}
	w.number(int64(t.Concurrent()))
	w.number(t.MaxBody())
	w.number(int64(t.RetryHint()))
	w.boolean(t.Shadow())
	for _, m := range t.Meters() { // without them a tier has the fingerprint that older nodes compute
		w.text("meter " + m.MeterName())
		w.tier(m)
	}
}
