package check_test

import (
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/fake"
	"sigs.k8s.io/yaml"
)

// cluster is a cluster in which StatefulSets and NetworkPolicies exist, for a chart that looks them up.
type cluster struct{ dynamic.Interface }

func (c cluster) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	switch kind {
	case "ConfigMap":
		return c.Resource(core.SchemeGroupVersion.WithResource("configmaps")), true, nil
	case "NetworkPolicy":
		return c.Resource(networking.SchemeGroupVersion.WithResource("networkpolicies")), true, nil
	}
	return c.Resource(apps.SchemeGroupVersion.WithResource("statefulsets")), true, nil
}

// Kubernetes refuses a StatefulSet whose volumes change, without a remedy. The chart's error names the page with the steps.
func TestVolumesOfARunningClusterStay(t *testing.T) {
	const without, with = "persistence: {enabled: false}", "persistence: {enabled: true, size: 1Gi, storageClass: fast}"
	for _, test := range []struct {
		running, upgrade string
		refused          string // the value that the error names first; "": none
	}{
		{without, with, "persistence.enabled"}, {with, without, "persistence.enabled"}, {without, without, ""}, {with, with, ""},
		{with, "persistence: {enabled: true, size: 1024Mi, storageClass: fast}", ""},
		{with, "persistence: {enabled: true, size: 2Gi, storageClass: fast}", "persistence.size"},
		{with, "persistence: {enabled: true, size: 1Gi}", "persistence.size"},
	} {
		files, err := render(read(t, test.running))
		if err != nil {
			t.Fatal(err)
		}
		set := new(apps.StatefulSet)
		if err := yaml.Unmarshal([]byte(files["sluice/templates/statefulset.yaml"]), set); err != nil {
			t.Fatal(err)
		}
		set.Namespace = namespace
		scheme := runtime.NewScheme()
		if err := apps.AddToScheme(scheme); err != nil {
			t.Fatal(err)
		}
		c, err := loader.Load(chart)
		if err != nil {
			t.Fatal(err)
		}
		all, err := renderValues(c, read(t, test.upgrade))
		if err != nil {
			t.Fatal(err)
		}
		_, err = engine.RenderWithClientProvider(c, all, cluster{fake.NewSimpleDynamicClient(scheme, set)})
		if (err != nil) != (test.refused != "") || err != nil && !strings.Contains(err.Error(), test.refused) {
			t.Errorf("from %q to %q: %v", test.running, test.upgrade, err)
		}
	}
}

func read(t *testing.T, values string) common.Values {
	t.Helper()
	v, err := common.ReadValues([]byte(values))
	if err != nil {
		t.Fatal(err)
	}
	return v
}
