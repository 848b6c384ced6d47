package policy

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/limiter"
)

// MaxMeters is how many different names the meters of a policy may have. Each is a label of metrics, and a record that operators' calls
// look for.
const MaxMeters = limiter.MaxTierMeters

// Meters returns the names of all meters that tiers, keys and call_limits have, sorted. The caller owns the slice.
func (p *Policy) Meters() []string { return slices.Sorted(maps.Keys(p.meters)) }

// Meter returns name in the policy's own memory, and false if neither [Policy.Meters] nor a removed tier has it.
func (p *Policy) Meter(name string) (string, bool) {
	if own, ok := p.meters[name]; ok {
		return own, true
	}
	return p.meterOfRemoved(name)
}

// MeterBounds returns call_limits.meters: the largest window of each meter that calls may bring. It returns nil if the policy has no such
// field. The caller owns the map.
func (p *Policy) MeterBounds() map[string]limiter.Window { return maps.Clone(p.meterBounds) }

// ShowMeter returns what an error calls the meter of that name: "meter tokens", but "a meter" if the name may be a key in the wrong place.
func ShowMeter(name string) string {
	if Showable(name) {
		return "meter " + name
	}
	return "a meter"
}

var meterName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,31}$`)

// checkMeterName returns nil if a meter may have this name, else an error that states the rule and does not repeat the name.
// contract.CheckMeterName must keep the same rule.
func checkMeterName(name string) error {
	switch {
	case !meterName.MatchString(name):
		return errors.New("a meter's name must be a small letter, followed by up to 31 small letters, digits and hyphens")
	case name == "requests":
		return errors.New("no meter can have the name requests: the tier's windows count those, and a call's cost says how many")
	}
	return nil
}

// eachMeter calls read for each entry of f, a mapping from the names of meters, and adds the name to the policy's meters. It
// reports and skips a name that is invalid, repeated, or beyond MaxMeters. It does nothing if f is absent.
func (b *builder) eachMeter(f field, read func(name string, value field)) {
	if !b.Is(f, yaml.MappingNode, "a mapping with meter names as keys") {
		return
	}
	if b.policy.meters == nil {
		b.policy.meters = make(map[string]string)
	}
	lines := make(map[string]int)
	for i := range len(f.Value.Content) / 2 {
		node, entry := namedField(f, i)
		name := node.Value
		_, known := b.policy.meters[name]
		switch err := checkMeterName(name); {
		case err != nil:
			b.Report(entry, "%v", err)
		case lines[name] > 0:
			b.Report(entry, "is given twice, first on line %d", lines[name])
		case !known && len(b.policy.meters) == MaxMeters:
			b.Report(entry, "too many meters: a policy can have at most %d different meter names", MaxMeters)
		default:
			lines[name], b.policy.meters[name] = node.Line, name
			read(name, entry)
		}
	}
}

// meterBounds reads call_limits.meters: the largest window of each meter that calls may bring. It returns nil if f is absent. It
// adds their names to the policy's meters; the caller stores the result. If it reports a problem, the result must not be used.
func (b *builder) meterBounds(f field) map[string]limiter.Window {
	if !f.Given() {
		return nil
	}
	bounds := make(map[string]limiter.Window)
	b.eachMeter(f, func(name string, most field) {
		if !b.Require(most) {
			return
		}
		if m, ok := b.Mapping(most, "limit", "per"); ok {
			bounds[name] = b.bound(m)
		}
	})
	return bounds
}

// checkMetersOfCall returns a *CallLimitsError if a meter of t, the limits of a call, exceeds its bound in call_limits.meters or
// is not listed there. If the policy has no such field, any name is allowed, and general is the largest limit and period of each.
// It does not look at the windows of t itself.
func (p *Policy) checkMetersOfCall(t *limiter.Tier, general limiter.Window) error {
	for _, m := range t.Meters() {
		most, field := general, "call_limits, which have no field meters,"
		if p.meterBounds != nil {
			var listed bool
			if most, listed = p.meterBounds[m.MeterName()]; !listed {
				return badLimits("%s is not among the policy's call_limits.meters: [%s]", ShowMeter(m.MeterName()), strings.Join(slices.Sorted(maps.Keys(p.meterBounds)), ", "))
			}
			field = "call_limits.meters"
		}
		if err := checkBound(m, most, field); err != nil {
			return limitsOutOfRange("%s: %v", ShowMeter(m.MeterName()), err)
		}
	}
	return nil
}
