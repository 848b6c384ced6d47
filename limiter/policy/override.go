package policy

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/overten/sluice/limiter"
)

// addOverride makes a tier for a single key if the key's entry has limits of its own, and lets e refer to it.
// m is the entry in the file, and h is the key's hash. The new tier is
// the tier of e with these limits; it keeps the name, by which people know it. Without limits of its own, or
// after a problem, e stays as it is.
func (b *builder) addOverride(e *entry, h keyHash, m mapping) {
	windows, concurrent := m.Get("windows"), m.Get("concurrent")
	meters := b.meters(m.Get("meters"))
	if !windows.Given() && !concurrent.Given() && len(meters) == 0 {
		return
	}
	spec := limiter.TierSpec{Windows: b.windows(windows), Concurrent: b.concurrent(concurrent)}
	if b.Count() > 0 {
		return // its tier may not be there; and nothing becomes of the policy
	}
	base := b.policy.tiers[e.tier]
	if !windows.Given() {
		spec.Windows = base.Windows()
	}
	if !concurrent.Given() {
		spec.Concurrent = base.Concurrent()
	}
	spec.Meters = withMetersOf(base, meters)
	spec.Name, spec.MaxBody, spec.RetryHint, spec.Shadow, spec.Variant = base.Name(), base.MaxBody(), base.RetryHint(), base.Shadow(), variant(h)
	t, err := limiter.NewTier(spec)
	if err != nil { // a bound of the engine that is not checked above
		b.Report(m.Field, "%v", err)
		return
	}
	e.tier = uint32(len(b.policy.tiers) + len(b.policy.overrides))
	b.policy.overrides = append(b.policy.overrides, t)
	b.policy.byRef[t.Ref()] = t
}

// variant returns what tells the tier of one key from others of its name, see limiter.TierSpec. It stays the
// same when the limits change: a node that has not read the change yet finds its own tier by it. It reveals
// neither the key nor the hash in the directory.
func variant(h keyHash) string {
	of := sha256.Sum256(append([]byte("sluice override v1 "), h[:]...))
	return hex.EncodeToString(of[:16])
}
