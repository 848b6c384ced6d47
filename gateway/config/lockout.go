package config

import (
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/internal/configfile/yamlfile"
)

// lockout reads on_denial. The result is zero if f is absent.
func (d *decoder) lockout(f field) (l admit.Lockout) {
	const form = "one meter and the units that a denial takes of it, such as {lockout: 1}"
	if !d.Is(f, yaml.MappingNode, form) {
		return l
	}
	names := namesIn(f)
	m, _ := d.Mapping(f, names...)
	if len(names) != 1 || names[0] == "" {
		d.Report(f, "must be %s", form)
		return l
	}
	var units uint32
	d.number(m.Get(names[0]), admit.MaxCost, &units)
	return admit.NewLockout(names[0], units)
}

func (c validator) lockoutProblems() []problem {
	name := c.OnDenial.Meter
	at := yamlfile.Join("on_denial", name)
	if slices.Contains(c.routeMeters(), name) {
		return []problem{{Field: at, Text: "a route or a model uses this meter too: give the lockout a meter of its own"}}
	}
	return c.unknownMeter(at, name)
}

func (c advisor) lockoutMistakes() []Mistake {
	name := c.OnDenial.Meter
	if name == "" {
		return nil
	}
	all := c.unverifiedMeters("on_denial", []string{name})
	for _, t := range c.Policy.Tiers() {
		if m := t.Meter(name); m != nil && m.Limit() < c.OnDenial.Units {
			all = append(all, Mistake{"on_denial takes more units than its meter has. The number is not a duration: write 1, " +
				"and set the length of the lock as the meter's per", []any{"meter", name, "tier", t.Name()}})
		}
	}
	return all
}
