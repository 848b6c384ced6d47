package check_test

import (
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	disruption "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	gatewaySample = chart + "/ci/gateway-values.yaml"

	gatewayAPIPort   = 8080
	gatewayAdminPort = 8090
)

// gatewayWith returns a line of values that turns the gateway on, with more fields under gateway.
func gatewayWith(fields string) string {
	return "gateway: {enabled: true, upstream: 'http://api', " + fields + "}\n"
}

func isGateways(o object) bool { return strings.Contains(o.GetName(), "-gateway") }

func withoutGateway(all []object) []object { return slices.DeleteFunc(slices.Clone(all), isGateways) }

func onlyGateway(all []object) []object {
	return slices.DeleteFunc(slices.Clone(all), func(o object) bool { return !isGateways(o) })
}

// gatewayPod returns the gateway's pod and its container.
func gatewayPod(t *testing.T, all []object) (*core.PodTemplateSpec, *core.Container) {
	t.Helper()
	pod := &only[*apps.Deployment](t, all)[0].Spec.Template
	return pod, &pod.Spec.Containers[0]
}

func TestGatewayIsOffByDefault(t *testing.T) {
	if got := onlyGateway(objectsOf(t, "{}")); len(got) > 0 {
		t.Errorf("the default values render %v", got)
	}
	before, _ := nodes(t, objectsOf(t, "{}"))
	if after, _ := nodes(t, objectsOf(t, gatewayWith(""))); !reflect.DeepEqual(before, after) {
		t.Error("turning the gateway on restarts the nodes")
	}
}

func TestGatewayPodsAreRestricted(t *testing.T) {
	pod, container := gatewayPod(t, objects(t, gatewaySample))
	if why := restricted(t, pod); why != "" {
		t.Error(why)
	}
	if !*container.SecurityContext.ReadOnlyRootFilesystem || *pod.Spec.AutomountServiceAccountToken || *pod.Spec.EnableServiceLinks {
		t.Errorf("the pod can write to its image, has a service account's token, or gets the Services' variables: %+v", pod.Spec)
	}
}

// podSelectors returns the selectors with which an object picks its pods.
func podSelectors(o object) (selectors []*meta.LabelSelector) {
	var spread []core.TopologySpreadConstraint
	switch o := o.(type) {
	case *apps.StatefulSet:
		selectors, spread = append(selectors, o.Spec.Selector), o.Spec.Template.Spec.TopologySpreadConstraints
	case *apps.Deployment:
		selectors, spread = append(selectors, o.Spec.Selector), o.Spec.Template.Spec.TopologySpreadConstraints
	case *disruption.PodDisruptionBudget:
		selectors = append(selectors, o.Spec.Selector)
	case *networking.NetworkPolicy:
		selectors = append(selectors, &o.Spec.PodSelector)
	case *core.Service:
		selectors = append(selectors, &meta.LabelSelector{MatchLabels: o.Spec.Selector})
	}
	for _, constraint := range spread {
		selectors = append(selectors, constraint.LabelSelector)
	}
	return selectors
}

func TestSelectorsTellGatewaysFromNodes(t *testing.T) {
	all := objects(t, gatewaySample)
	set, _ := nodes(t, all)
	pod, _ := gatewayPod(t, all)
	for _, o := range all {
		for _, selector := range podSelectors(o) {
			if gateways, nodes := matches(t, selector, pod.Labels), matches(t, selector, set.Spec.Template.Labels); gateways != isGateways(o) || nodes == gateways {
				t.Errorf("%T %s selects gateways: %t, and nodes: %t", o, o.GetName(), gateways, nodes)
			}
		}
	}
	jobs := map[string]string{}
	for _, monitor := range only[*monitoring.ServiceMonitor](t, all) {
		for _, service := range only[*core.Service](t, all) {
			if matches(t, &monitor.Spec.Selector, service.Labels) {
				jobs[monitor.Name+" scrapes "+service.Name] = service.Labels[monitor.Spec.JobLabel]
			}
		}
	}
	if want := map[string]string{"sluice scrapes sluice-admin": "sluice", "sluice-gateway scrapes sluice-gateway-admin": "sluice-gateway"}; !maps.Equal(jobs, want) {
		t.Errorf("the jobs are %v, want %v", jobs, want)
	}
}

func TestNetworkPoliciesOfTheGateway(t *testing.T) {
	all := objects(t, gatewaySample)
	pod, gateway := gatewayPod(t, all)
	_, node := nodes(t, all)
	nodesPolicy := only[*networking.NetworkPolicy](t, withoutGateway(all))[0]
	if got := reachable(t, nodesPolicy, node, caller{namespace: namespace, pod: pod.Labels}); !slices.Equal(got, []int32{grpcPort}) {
		t.Errorf("the gateway reaches the nodes' ports %v, want only gRPC", got)
	}
	strict := only[*networking.NetworkPolicy](t, onlyGateway(all))[0]
	open := only[*networking.NetworkPolicy](t, onlyGateway(objectsOf(t, gatewayWith(""))))[0]
	want := map[string][]int32{"ingress-nginx": {gatewayAPIPort}, "prometheus": {gatewayAdminPort}}
	for name, from := range callers(namespace) {
		if got := reachable(t, strict, gateway, from); !slices.Equal(got, want[name]) {
			t.Errorf("%s reaches %v, want %v", name, got, want[name])
		}
		if got := reachable(t, open, gateway, from); !slices.Equal(got, []int32{gatewayAPIPort}) {
			t.Errorf("by default, %s reaches %v, want only the API", name, got)
		}
	}
}

func TestGatewayEgress(t *testing.T) {
	const lookup = "policy: {document: {" + twoTiers + ", key_lookup: {url: 'http://app:81', changes_url: 'http://app:82'}}}"
	for values, want := range map[string][]int{
		gatewayWith(""): nil, // one rule without ports, which allows everything
		gatewayWith("networkPolicy: {egress: []}"):                                 {grpcPort, 53, 53},
		gatewayWith("networkPolicy: {egress: [{ports: [{port: 9000}]}]}") + lookup: {grpcPort, 53, 53, 81, 82, 9000},
	} {
		rules := only[*networking.NetworkPolicy](t, onlyGateway(objectsOf(t, values)))[0].Spec.Egress
		var got []int
		for _, rule := range rules {
			for _, port := range rule.Ports {
				got = append(got, port.Port.IntValue())
			}
		}
		if len(rules) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s: %d rules with the ports %v, want %v", values, len(rules), got, want)
		}
	}
}

// secretOf returns the Secret and key, as name/key, of the file that a flag of the pod's container names.
func secretOf(pod *core.PodTemplateSpec, name string) string {
	container := &pod.Spec.Containers[0]
	for i, volume := range pod.Spec.Volumes {
		if volume.Secret == nil {
			continue
		}
		for _, item := range volume.Secret.Items {
			if container.VolumeMounts[i].MountPath+"/"+item.Path == flag(container, name) {
				return volume.Secret.SecretName + "/" + item.Key
			}
		}
	}
	return flag(container, name)
}

func TestGatewayGetsTheNodesCredentials(t *testing.T) {
	const accept = "tls: {gateways: {secret: a, mode: accept}}"
	for _, test := range []struct{ values, ca, name, key, token string }{
		{gatewayWith(""), "", "", "", ""},
		{gatewayWith("") + "tls: {gateways: {secret: a}}\nsecrets: {grpcTokens: {name: b}}", "a/ca.crt", nodeName, "", "b/tokens"},
		{gatewayWith("") + "tls: {certManager: {enabled: true, issuer: {name: a}}}", "sluice-tls/ca.crt", nodeName, "", ""},
		{gatewayWith("") + accept, "", "", "", ""},
		{gatewayWith("nodes: {caSecret: c}") + accept, "c/ca.crt", nodeName, "", ""},
		{gatewayWith("nodes: {serverName: n.internal, clientSecret: c, token: {name: d}}") + "tls: {gateways: {secret: a, clientCA: b}}", "a/ca.crt", "n.internal", "c/tls.key", "d/token"},
	} {
		pod, container := gatewayPod(t, objectsOf(t, test.values))
		got := []string{secretOf(pod, "tls-ca"), flag(container, "tls-name"), secretOf(pod, "tls-key"), secretOf(pod, "token-file")}
		if want := []string{test.ca, test.name, test.key, test.token}; !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", test.values, got, want)
		}
		for _, volume := range pod.Spec.Volumes {
			if volume.Name == "nodes-ca" && len(volume.Secret.Items) != 1 {
				t.Errorf("%s: the gateway gets more than the nodes' CA: %v", test.values, volume.Secret.Items)
			}
		}
	}
}

func TestOnlyStartupSettingsRestartTheGateway(t *testing.T) {
	before, _ := gatewayPod(t, objectsOf(t, gatewayWith("")))
	for config, restarts := range map[string]bool{
		"fail: open": true, "allowance: {total: 5}": true, "timeout: 1s": true, "upstream_proxy: environment": true,
		"target_only: true": true, "routes: [{pattern: /}]": false, "limiting: off": false,
	} {
		if after, _ := gatewayPod(t, objectsOf(t, gatewayWith("config: {"+config+"}"))); reflect.DeepEqual(before, after) == restarts {
			t.Errorf("%s: restarts the pods: %t, want %t", config, !restarts, restarts)
		}
	}
}

// Helm reads off as false, which the gateway would reject.
func TestLimitingCanBeSwitchedOff(t *testing.T) {
	for written, want := range map[string]string{"off": `"off"`, "'off'": `"off"`, "on": `"on"`} {
		all := objectsOf(t, gatewayWith("config: {limiting: "+written+"}"))
		if config := only[*core.ConfigMap](t, onlyGateway(all))[0].Data["gateway.yaml"]; !strings.Contains(config, "limiting: "+want+"\n") {
			t.Errorf("limiting: %s becomes:\n%s", written, config)
		}
	}
}

func TestChartPassesTemplatesAndErrorsOn(t *testing.T) {
	all := objectsOf(t, gatewayWith("config: {errors: replace_5xx, responses: [{headers: {}}, {status: 402, body: 'left: ${remaining}'}]}"))
	config := only[*core.ConfigMap](t, onlyGateway(all))[0].Data["gateway.yaml"]
	for _, want := range []string{"errors: replace_5xx\n", "- headers: {}\n", "body: 'left: ${remaining}'\n", "status: 402\n"} {
		if !strings.Contains(config, want) {
			t.Errorf("no %q in:\n%s", want, config)
		}
	}
}

func TestChartAcceptsEverySettingOfTheGateway(t *testing.T) {
	_, table, _ := strings.Cut(string(must(os.ReadFile("../../docs/sluice-gateway.md"))(t)), "| Setting | Default | Purpose |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	schema := values(t, chart+"/values.schema.json")
	accepted := must(schema.Table("properties.gateway.properties.config.properties"))(t)
	var documented []string
	for _, cell := range regexp.MustCompile(`(?m)^\| [^|]+`).FindAllString(table, -1) {
		for _, name := range regexp.MustCompile("`([a-z_]+)`").FindAllStringSubmatch(cell, -1) {
			documented = append(documented, name[1])
		}
	}
	slices.Sort(documented)
	if got := slices.Sorted(maps.Keys(accepted)); !slices.Equal(got, documented) {
		t.Errorf("values.schema.json accepts %v in gateway.config, and the manual lists %v", got, documented)
	}
}

// Helm removes the default of a value that is null, which a section without lines is too.
func TestEmptyGatewaySectionsChangeNothing(t *testing.T) {
	c := must(loader.Load(chart))(t)
	for empty, absent := range map[string]string{
		gatewayWith("config: null, upstreamKey: null"): gatewayWith(""),
		"gateway: null": "{}",
	} {
		got, want := must(renderChart(c, read(t, empty)))(t), must(renderChart(c, read(t, absent)))(t)
		if !maps.Equal(got, want) {
			t.Errorf("%s changes what the chart renders", empty)
		}
	}
}

func TestGatewayWaitsForALoadBalancer(t *testing.T) {
	const balanced = "service: {type: LoadBalancer}"
	for values, want := range map[string][2]int64{
		gatewayWith(""):                                                      {5, 0},
		gatewayWith("") + "drainDelaySeconds: 9":                             {9, 0},
		gatewayWith(balanced):                                                {65, 30},
		gatewayWith(balanced) + "drainDelaySeconds: 90":                      {90, 30},
		gatewayWith(balanced + ", drainDelaySeconds: 7, minReadySeconds: 0"): {7, 0},
	} {
		all := objectsOf(t, values)
		pod, container := gatewayPod(t, all)
		got := [2]int64{container.Lifecycle.PreStop.Sleep.Seconds, int64(only[*apps.Deployment](t, all)[0].Spec.MinReadySeconds)}
		if got != want || *pod.Spec.TerminationGracePeriodSeconds <= got[0]+30 {
			t.Errorf("%s: the delays are %v, want %v. The grace period is %d", values, got, want, *pod.Spec.TerminationGracePeriodSeconds)
		}
	}
	all := objectsOf(t, gatewayWith("service: {type: LoadBalancer, externalTrafficPolicy: Cluster, loadBalancerClass: example.com/lb}"))
	if !slices.ContainsFunc(only[*core.Service](t, all), func(s *core.Service) bool {
		return s.Spec.ExternalTrafficPolicy == core.ServiceExternalTrafficPolicyCluster && *s.Spec.LoadBalancerClass == "example.com/lb"
	}) {
		t.Error("no Service has the traffic policy and the class")
	}
}

func TestAnAutoscalerCanControlTheGateway(t *testing.T) {
	all := objectsOf(t, gatewayWith("replicas: null, resources: {limits: null}"))
	_, container := gatewayPod(t, all)
	if replicas := only[*apps.Deployment](t, all)[0].Spec.Replicas; replicas != nil {
		t.Errorf("the chart sets %d replicas", *replicas)
	}
	if r := container.Resources; r.Limits != nil || r.Requests.Cpu().IsZero() {
		t.Errorf("the resources are %v, want only requests", r)
	}
}
