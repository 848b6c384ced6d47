package config

import (
	"net/http"
	"slices"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter/contract"
)

// charge returns the rule in the mapping f, or nil if f is absent.
func (d *decoder) charge(f field) *admit.ChargeRule {
	m, ok := d.Mapping(f, "meters", "statuses", "except")
	if !ok {
		return nil
	}
	if !m.Get("meters").Given() {
		d.Report(f, "meters is required: list the meters to give back, such as [calls]")
	}
	if !m.Get("statuses").Given() && !m.Get("except").Given() {
		d.Report(f, "statuses or except is required: list the statuses that are charged, such as [2xx], or in except those that are free")
	}
	return &admit.ChargeRule{
		Meters:   d.texts(m.Get("meters"), "must list at least one meter"),
		Statuses: d.statuses(m.Get("statuses")),
		Except:   d.statuses(m.Get("except")),
	}
}

func (d *decoder) statuses(f field) (ranges []admit.StatusRange) {
	items, ok := d.Items(f)
	if ok && len(items) == 0 {
		d.Report(f, "must list at least one status, such as 404 or 2xx")
	}
	for _, item := range items {
		r, err := admit.ParseStatusRange(item.Value.Value)
		if err != nil {
			d.Report(item, "%v", err)
		}
		ranges = append(ranges, r)
	}
	return ranges
}

func (c validator) chargeProblems() (found []problem) {
	if c.Charge == nil {
		return nil
	}
	for i, name := range c.Charge.Meters {
		switch at := yamlfile.Index("charge.meters", i); name {
		case contract.Requests:
			found = append(found, problem{Field: at, Text: "a tier's own windows count every request: " +
				"move the quota to a meter, such as calls, and add that meter to the routes"})
		case c.OnDenial.Meter:
			found = append(found, problem{Field: at, Text: "is the meter of on_denial, which no response gives back: remove it from this list"})
		default:
			found = append(found, c.unknownMeter(at, name)...)
		}
	}
	return found
}

func (c advisor) chargeMistakes() (all []Mistake) {
	if c.Charge == nil {
		return nil
	}
	used := c.routeMeters()
	for _, name := range c.Charge.Meters {
		if !slices.Contains(used, name) {
			all = append(all, Mistake{"charge lists a meter that no route uses, so nothing is counted in it: " +
				"add it to the meters of your routes, as in {pattern: /, meters: {calls: 1}}", []any{"meter", name}})
		}
	}
	for _, r := range c.Routes {
		if r.Run && len(c.chargedMeters(&r)) > 0 && !c.Charge.Charges(http.StatusAccepted) {
			all = append(all, Mistake{"a response with 202 is free, and giving its meters back also ends the run, so no worker can keep the slot: " +
				"if this route starts background jobs, add 202 to charge.statuses", []any{"pattern", r.Pattern}})
		}
	}
	return all
}

// chargedMeters returns the meters of r that charge gives back for some responses.
func (c advisor) chargedMeters(r *route.Rule) []string {
	return slices.DeleteFunc(r.MeterNames(), func(name string) bool { return c.Charge == nil || !slices.Contains(c.Charge.Meters, name) })
}
