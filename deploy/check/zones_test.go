package check_test

import (
	"slices"
	"testing"

	core "k8s.io/api/core/v1"
)

// zoneSources returns where each SLUICE_ZONE variable of a container comes from: a field of the pod, or a quoted value.
func zoneSources(container *core.Container) (sources []string) {
	for _, e := range container.Env {
		switch {
		case e.Name != "SLUICE_ZONE":
		case e.ValueFrom != nil:
			sources = append(sources, e.ValueFrom.FieldRef.FieldPath)
		default:
			sources = append(sources, `"`+e.Value+`"`)
		}
	}
	return sources
}

// The zone is a variable, which extraEnv can replace. Machines without a zone must still get pods.
func TestNodesTakeTheZoneFromTheirPod(t *testing.T) {
	each(t, func(t *testing.T, all []object) {
		set, container := nodes(t, all)
		if got := zoneSources(container); !slices.Equal(got, []string{"metadata.labels['" + core.LabelTopologyZone + "']"}) || flag(container, "zone") != "" {
			t.Errorf("the zone comes from %v and from --zone=%s", got, flag(container, "zone"))
		}
		if !slices.ContainsFunc(set.Spec.Template.Spec.TopologySpreadConstraints, func(c core.TopologySpreadConstraint) bool {
			return c.TopologyKey == core.LabelTopologyZone && c.WhenUnsatisfiable == core.ScheduleAnyway
		}) {
			t.Error("the pods don't prefer an even spread across zones")
		}
	})
}

// Server-side apply rejects a container that has a variable twice.
func TestExtraEnvReplacesTheZone(t *testing.T) {
	_, container := nodes(t, objectsOf(t, `extraEnv: [{name: SLUICE_ZONE, value: ""}]`))
	if got := zoneSources(container); !slices.Equal(got, []string{`""`}) {
		t.Errorf("the zone comes from %v", got)
	}
}
