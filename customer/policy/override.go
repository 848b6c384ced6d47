package policy

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// addOverride adds a tier for a single key to the policy if m, the key's entry in the file, has windows, concurrent, meters or time_zone,
// and sets e.tier to it. h is the key's hash. e.tier must be the index of the key's named tier, from which the new one takes its
// name and all that m does not give. e stays as it is without such limits, and after any problem in the file so far.
func (b *builder) addOverride(e *entry, h keyHash, m mapping) {
	windows, concurrent, zone := m.Get("windows"), m.Get("concurrent"), b.newerField(m, "time_zone")
	var spec limiter.TierSpec
	b.addMeters(&spec, m.Get("meters"))
	if !windows.Given() && !concurrent.Given() && !zone.Given() && len(spec.Meters) == 0 {
		return
	}
	own := b.windows(windows)
	spec.Windows, spec.Kind, spec.Concurrent, spec.Zone = own.windows, own.kind, b.concurrent(concurrent), b.timeZone(zone)
	if b.Count() > 0 {
		return // its tier may not be there; and nothing becomes of the policy
	}
	base := b.policy.tiers[e.tier]
	if !windows.Given() {
		spec.Windows, spec.Kind = base.Windows(), base.Kind()
	}
	if !zone.Given() {
		spec.Zone = base.Zone()
	}
	if !concurrent.Given() {
		spec.Concurrent = base.Concurrent()
	}
	inheritMeters(&spec, base)
	spec.Name, spec.MaxBody, spec.RetryHint, spec.Shadow, spec.Variant = base.Name(), base.MaxBody(), base.RetryHint(), base.Shadow(), variant(h)
	t, err := limiter.NewTier(spec)
	if err != nil { // a bound of the engine that is not checked above
		b.Report(m.Field, "%v", err)
		return
	}
	b.noteDroppedQuotas(m, base, t)
	b.noteTimeZone(zone, t)
	e.tier = uint32(len(b.policy.tiers) + len(b.policy.overrides))
	b.policy.overrides = append(b.policy.overrides, t)
	b.policy.byRef[t.Ref()] = t
}

// noteDroppedQuotas remembers the fields of a key's entry m that take a calendar window of base away from own.
func (b *builder) noteDroppedQuotas(m mapping, base, own *limiter.Tier) {
	drops := func(name string) bool {
		return slices.ContainsFunc(calendarPeriods[:], func(per time.Duration) bool { return base.HasWindow(name, per) && !own.HasWindow(name, per) })
	}
	if drops(limiter.QuotaRequests) {
		b.policy.droppedQuotas = append(b.policy.droppedQuotas, m.Get("windows").Path)
	}
	if slices.ContainsFunc(base.Meters(), func(meter *limiter.Tier) bool { return drops(meter.MeterName()) }) {
		b.policy.droppedQuotas = append(b.policy.droppedQuotas, m.Get("meters").Path)
	}
}

// DroppedQuotas returns the paths of the fields windows and meters by which a key loses a calendar window
// of its tier. The caller must not change the slice.
func (p *Policy) DroppedQuotas() []string { return p.droppedQuotas }

// variant returns what tells the tier of one key from others of its name, see limiter.TierSpec. It stays the
// same when the limits change: a node that has not read the change yet finds its own tier by it. It reveals
// neither the key nor the hash in the directory.
func variant(h keyHash) string {
	of := sha256.Sum256(append([]byte("sluice override v1 "), h[:]...))
	return hex.EncodeToString(of[:16])
}
