package check_test

import (
	"slices"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
)

// OpenShift's default constraint admits only the namespace's own IDs, and its DNS pods listen on port 5353.
func TestTheChartLeavesIDsToOpenShift(t *testing.T) {
	for _, isOpenShift := range []bool{false, true} {
		c := must(loader.Load(chart))(t)
		v := must(renderValues(c, read(t, "gateway: {enabled: true, upstream: 'http://api', networkPolicy: {egress: []}}")))(t)
		if isOpenShift {
			capabilities := v["Capabilities"].(*common.Capabilities)
			capabilities.APIVersions = append(slices.Clone(capabilities.APIVersions), "security.openshift.io/v1")
		}
		rendered := must(engine.Render(c, v))(t)
		var all []object
		for _, file := range []string{"statefulset", "networkpolicy", "gateway/deployment", "gateway/networkpolicy"} {
			all = append(all, must(decode(rendered["sluice/templates/"+file+".yaml"]))(t)...)
		}
		set, deployment := only[*apps.StatefulSet](t, all)[0], only[*apps.Deployment](t, all)[0]
		for _, pod := range []core.PodTemplateSpec{set.Spec.Template, deployment.Spec.Template} {
			s := pod.Spec.SecurityContext
			ids := []*int64{s.RunAsUser, s.RunAsGroup, s.FSGroup}
			isWrong := func(id *int64) bool { return (id == nil) != isOpenShift }
			namesConstraint := pod.Annotations["openshift.io/required-scc"] == "restricted-v2"
			if slices.ContainsFunc(ids, isWrong) || !*s.RunAsNonRoot || namesConstraint != isOpenShift {
				t.Errorf("on OpenShift: %t, %v, %v", isOpenShift, s, pod.Annotations)
			}
		}
		for _, policy := range only[*networking.NetworkPolicy](t, all) {
			allowed := slices.ContainsFunc(policy.Spec.Egress, func(rule networking.NetworkPolicyEgressRule) bool {
				isDNS := func(p networking.NetworkPolicyPort) bool { return p.Port.IntValue() == 5353 }
				return slices.ContainsFunc(rule.Ports, isDNS)
			})
			if allowed != isOpenShift {
				t.Errorf("on OpenShift: %t, but %s allows port 5353: %t", isOpenShift, policy.Name, allowed)
			}
		}
	}
}
