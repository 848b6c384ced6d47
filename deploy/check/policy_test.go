package check_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	chartutil "helm.sh/helm/v4/pkg/chart/common/util"
	helmchart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const (
	policyTemplate = "sluice/templates/policy.yaml"
	twoTiers       = "tiers: {free: {windows: [{limit: 10}], concurrent: 2}, pro: {windows: [{limit: 60}], concurrent: 5}}"
)

// withTiers adds twoTiers to the policy.document of values that have no tiers.
func withTiers(values string) string {
	if strings.Contains(values, "tiers:") {
		return values
	}
	return strings.Replace(values, "document: {", "document: {"+twoTiers+", ", 1)
}

// policyIn returns the policy file among the files that the chart has rendered.
func policyIn(t *testing.T, files map[string]string) string {
	t.Helper()
	return only[*core.ConfigMap](t, must(decode(files[policyTemplate]))(t))[0].Data["policy.yaml"]
}

func TestTheChartAddsNothingToAPolicy(t *testing.T) {
	const want = "tiers:\n  standard:\n    windows:\n    - limit: 1000\n"
	for _, document := range []string{
		"{tiers: {standard: {windows: [{limit: 1000}]}}}",
		"{x-plan: &plan {windows: [{limit: 1000}]}, tiers: {standard: {<<: *plan}}}",
		"{default_tier: null, tiers: {free: null, standard: {windows: [{limit: 1000}], max_body: null}}}",
	} {
		if got := policyIn(t, must(render(read(t, "policy: {document: "+document+"}")))(t)); got != want {
			t.Errorf("%s becomes\n%s", document, got)
		}
	}
}

func TestAnEmptyPolicyGivesTheBuiltInTiers(t *testing.T) {
	want := policyIn(t, must(renderChart(previousChart(t), nil))(t))
	for _, values := range []string{"{}", "policy: {document: {}}", "policy: {document: null}"} {
		if got := policyIn(t, must(render(read(t, values)))(t)); got != want {
			t.Errorf("%s gives\n%s", values, got)
		}
	}
}

// previousChart returns the chart of the last release.
func previousChart(t *testing.T) *helmchart.Chart {
	dir := t.TempDir()
	shell(t, "../..", `git archive "$(sed -n 's/^BASE ?= //p' Makefile)" deploy/chart | tar -xC "$TO"`, "TO="+dir)
	return must(loader.Load(filepath.Join(dir, "deploy/chart")))(t)
}

// The last release's chart merged its tiers into the user's. An upgrade either keeps the policy, or
// prints the values with which it does.
func TestAnUpgradeKeepsTheMergedPolicy(t *testing.T) {
	const own = "own: {windows: [{limit: 5}]}"
	previous, current := previousChart(t), must(loader.Load(chart))(t)
	for document, stops := range map[string]bool{
		"{}":                                      false,
		"{require_known_keys: true}":              true,
		"{tiers: {" + own + "}}":                  true,
		"{default_tier: null}":                    true,
		"{default_tier: pro}":                     true,
		"{tiers: {enterprise: null}}":             true,
		"{tiers: {pro: {concurrent: 0}}}":         true,
		"{tiers: {pro: {windows: [{limit: 7}]}}}": true,
		"{tiers: {pro: {max_body: null, meters: {search: [{limit: 7}]}}}}":                    true,
		"{default_tier: own, tiers: {free: null, pro: null, enterprise: null, " + own + "}}":  false,
		"{default_tier: null, tiers: {free: null, pro: null, enterprise: null, " + own + "}}": false,
	} {
		values := "networkPolicy: {gateways: any}\npolicy: {document: " + document + "}"
		running := must(renderChart(previous, read(t, values)))(t)
		upgrade := func(v common.Values) (map[string]string, error) {
			return engine.RenderWithClientProvider(current, must(renderValues(current, v))(t), clusterWith(t, running))
		}
		files, err := upgrade(read(t, values+"\nconfirmUpgrade: 0.7.0"))
		if (err != nil) != stops {
			t.Errorf("%s: got the error %v", document, err)
			continue
		}
		if stops {
			files = must(upgrade(chartutil.MergeTables(valuesToCopy(t, err.Error()), read(t, values))))(t)
		}
		if got, want := policyIn(t, files), policyIn(t, running); got != want {
			t.Errorf("%s: the policy was\n%sand becomes\n%s", document, want, got)
		}
	}
}

// valuesToCopy returns the values that a message of the chart has between its empty lines.
func valuesToCopy(t *testing.T, message string) common.Values {
	t.Helper()
	paragraphs := strings.Split(message, "\n\n")
	if len(paragraphs) < 3 {
		t.Fatalf("there are no values in: %s", message)
	}
	return read(t, paragraphs[1])
}

// runChecks runs the containers of the pod that checks an upgrade, and returns what they reject.
// config is the only ConfigMap that it can mount.
func runChecks(pod *core.Pod, config *core.ConfigMap, dir string) (err error) {
	localize := strings.NewReplacer("/etc/sluice", dir+"/etc/sluice").Replace
	for _, container := range pod.Spec.Containers {
		err = errors.Join(err, os.RemoveAll(localize("/etc/sluice")))
		for _, mount := range container.VolumeMounts {
			i := slices.IndexFunc(pod.Spec.Volumes, func(v core.Volume) bool { return v.Name == mount.Name })
			err = errors.Join(err, os.MkdirAll(localize(mount.MountPath), 0o700))
			for name, text := range filesOf(pod.Spec.Volumes[i], config) {
				path := filepath.Join(localize(mount.MountPath), name)
				err = errors.Join(err, os.WriteFile(path, []byte(localize(text)), 0o600))
			}
		}
		cmd := exec.Command(binary)
		for _, arg := range container.Args {
			cmd.Args = append(cmd.Args, localize(arg))
		}
		if out, failure := cmd.CombinedOutput(); failure != nil {
			err = errors.Join(err, fmt.Errorf("container %s: %s", container.Name, out))
		}
	}
	return err
}

// filesOf returns the files of a volume that has config or a Secret with tokens.
func filesOf(volume core.Volume, config *core.ConfigMap) map[string]string {
	if volume.ConfigMap != nil && volume.ConfigMap.Name == config.Name {
		return config.Data
	}
	files := map[string]string{}
	if volume.Secret != nil {
		for _, item := range volume.Secret.Items {
			files[item.Path] = "0123456789abcdef0123456789abcdef"
		}
	}
	return files
}

// Both files pass the chart's own validation, which doesn't know all of Sluice's rules.
const (
	rejectedPolicy = "policy: {document: {tiers: {only: {windows: [{limit: 1, per: fortnightly}]}}}}\n"
	rejectedRoutes = "config: {routes: [{pattern: /, misspelled: 1}]}"
)

func TestTheNewImageChecksAnUpgrade(t *testing.T) {
	c := must(loader.Load(chart))(t)
	upgrade := common.ReleaseOptions{Name: "sluice", Namespace: namespace, Revision: 2, IsUpgrade: true}
	for values, rejects := range map[string]string{
		"{}": "",
		string(must(os.ReadFile(chart + "/ci/gateway-values.yaml"))(t)):                             "",
		gatewayWith("config: {x-route: &route {public: true}, routes: [{<<: *route, pattern: /}]}"): "",
		rejectedPolicy:              "container policy",
		gatewayWith(rejectedRoutes): "container gateway",
	} {
		files := must(engine.Render(c, must(releaseValues(c, read(t, values), upgrade))(t)))(t)
		hooks := must(decode(files["sluice/templates/check.yaml"]))(t)
		pod := only[*core.Pod](t, hooks)[0]
		err := runChecks(pod, only[*core.ConfigMap](t, hooks)[0], t.TempDir())
		if (err != nil) != (rejects != "") || !strings.Contains(fmt.Sprint(err), rejects) {
			t.Errorf("%s: got the error %v, want %q", values, err, rejects)
		}
		if why := restricted(t, &core.PodTemplateSpec{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}); why != "" {
			t.Error(why)
		}
		for _, service := range only[*core.Service](t, objectsOf(t, values)) {
			if labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(pod.Labels)) {
				t.Errorf("the Service %s selects the pod", service.Name)
			}
		}
	}
}
