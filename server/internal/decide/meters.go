package decide

import (
	"slices"
	"strings"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
)

// resolveMeters validates the meters of an item, and sets it.meters to the same slice, which it sorts in place. it.place and
// it.tier, which is nil for a key without a tier, must be set. The error names an unknown meter, a cost out of range, or too many
// meters.
func (r *resolver) resolveMeters(it *resolved, item *Item) error {
	it.meters = item.Meters
	return r.checkMeters(it.meters, r.field(it.place), func(name string) (string, bool) {
		switch own, ok := meterOf(it.tier, name); {
		case ok:
			return own, true
		case it.plan.IsLookedUp() && r.rules.limitsNameMeters: // other customers' limits may define it, which no node can know
			if known, ok := r.rules.policy.Meter(name); ok {
				return known, true
			}
			return strings.Clone(name), contract.CheckMeterName(name) == nil
		case !policy.IsCallLimits(item.Tier):
			return "", false
		}
		brought, _ := r.rules.policy.OfCall(item.Tier) // in whose place the directory has a tier
		return meterOf(brought, name)
	})
}

// meterOf returns name in the memory of the tier, and false if the tier is nil or has no such meter.
func meterOf(tier *limiter.Tier, name string) (string, bool) {
	if tier != nil {
		if m := tier.Meter(name); m != nil {
			return m.MeterName(), true
		}
	}
	return "", false
}

// resolveUsed validates the meters of a lease's release. Any name is accepted if the acquisition may have had limits that the release
// doesn't show: those that it brought itself, or those that the application gave the key's organization.
func (r *resolver) resolveUsed(used limiter.Meters, of limiter.LeaseRef) error {
	_, hasNamedTier := r.rules.tierNames[of.Tier]
	anyName := !hasNamedTier || r.rules.limitsNameMeters && r.rules.policy.KeyLookup() != nil
	return r.checkMeters(used, rpcerror.Field{}, func(name string) (string, bool) {
		return name, anyName && contract.CheckMeterName(name) == nil
	})
}

// CheckMeterCount returns an error if the item at may not have so many meters. A port calls it for the reason of CheckLength.
func CheckMeterCount(at rpcerror.Field, meters int) error {
	if meters > contract.MaxMeters {
		return at.Named("meters").OutOfRange("must have at most %d meters", contract.MaxMeters)
	}
	return nil
}

// checkMeters returns an error for too many meters, an unknown name or a cost out of range, else nil. at is the item's place in
// the request. A name is known if ofCall or the policy has it: ofCall returns the name as a string that may be kept, and true.
// checkMeters sorts meters by name in place, and replaces each name, which may be in the memory of a message, by the one that was
// found. It counts and logs an unknown name itself.
func (r *resolver) checkMeters(meters limiter.Meters, at rpcerror.Field, ofCall func(name string) (string, bool)) error {
	if err := CheckMeterCount(at, len(meters)); err != nil {
		return err
	}
	at = at.Named("meters")
	for i := range meters {
		m := &meters[i]
		name, ok := ofCall(m.Name)
		if !ok {
			if name, ok = r.rules.policy.Meter(m.Name); !ok {
				return r.unknownMeter(m.Name, at)
			}
		}
		if m.Name = name; m.Cost > limiter.MaxCost {
			return at.OutOfRange("the cost of %s is %d, must be from 0 to %d", policy.ShowMeter(name), m.Cost, limiter.MaxCost)
		}
		for j := i; j > 0 && meters[j-1].Name > meters[j].Name; j-- {
			meters[j-1], meters[j] = meters[j], meters[j-1]
		}
	}
	return nil
}

// unknownMeter counts and logs that a call names a meter which nothing defines, and returns the error for the field at. A
// malformed name only gets its error, and is not counted.
func (r *resolver) unknownMeter(name string, at rpcerror.Field) error {
	if err := contract.CheckMeterName(name); err != nil {
		return at.Invalid(err.Error())
	}
	r.recordUnknownMeter(name)
	known := r.rules.policy.Meters()
	if known = slices.DeleteFunc(known, func(name string) bool { return !policy.Showable(name) }); len(known) == 0 {
		return at.Invalid(policy.ShowMeter(name) + " is not known: add it to the meters of a tier in the policy")
	}
	return at.Invalid(policy.ShowMeter(name) + " is not known: the policy has " + strings.Join(known, ", "))
}
