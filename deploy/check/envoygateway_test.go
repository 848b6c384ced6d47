package check_test

import (
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	chartutil "helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/strvals"
	apps "k8s.io/api/apps/v1"
	autoscaling "k8s.io/api/autoscaling/v2"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	kubejson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

const (
	gatewayPage   = "../../docs/envoy-gateway.md"
	gatewayNodes  = "../gateways/envoy-gateway-nodes.yaml"
	gatewayValues = "../gateways/envoy-gateway-values.yaml"
)

// gatewayChart has those values of Envoy Gateway's chart (1.9) that the files and the page use. The gateway ignores a
// misspelled field; here it is an error. Look up a new one in the gateway's api/v1alpha1 before you add it.
type gatewayChart struct {
	Global struct {
		Images struct {
			Ratelimit struct {
				Image string `json:"image"`
			} `json:"ratelimit"`
		} `json:"images"`
	} `json:"global"`
	Config struct {
		EnvoyGateway struct {
			RateLimit struct {
				FailClosed bool   `json:"failClosed"`
				Timeout    string `json:"timeout"`
				Backend    struct {
					Type  string `json:"type"`
					Redis struct {
						URL    string `json:"url"`
						URLRef any    `json:"urlRef"`
						TLS    any    `json:"tls"`
					} `json:"redis"`
				} `json:"backend"`
			} `json:"rateLimit"`
			Provider struct {
				Type       string           `json:"type"`
				Kubernetes gatewayWorkloads `json:"kubernetes"`
			} `json:"provider"`
		} `json:"envoyGateway"`
	} `json:"config"`
}

type gatewayWorkloads struct {
	Budget struct {
		MaxUnavailable *intstr.IntOrString `json:"maxUnavailable"`
		MinAvailable   *intstr.IntOrString `json:"minAvailable"`
	} `json:"rateLimitPDB"`
	Autoscaler struct {
		MinReplicas int32                                       `json:"minReplicas"`
		MaxReplicas int32                                       `json:"maxReplicas"`
		Behavior    autoscaling.HorizontalPodAutoscalerBehavior `json:"behavior"`
	} `json:"rateLimitHpa"`
	Deployment struct {
		Replicas *int32                  `json:"replicas"`
		Strategy apps.DeploymentStrategy `json:"strategy"`
		Pod      struct {
			Spread  []core.TopologySpreadConstraint `json:"topologySpreadConstraints"`
			Volumes []core.Volume                   `json:"volumes"`
		} `json:"pod"`
		Container struct {
			Resources    core.ResourceRequirements `json:"resources"`
			Env          []core.EnvVar             `json:"env"`
			VolumeMounts []core.VolumeMount        `json:"volumeMounts"`
		} `json:"container"`
		Patch struct {
			Type  string          `json:"type"`
			Value json.RawMessage `json:"value"`
		} `json:"patch"`
	} `json:"rateLimitDeployment"`
}

// must returns a function that returns v, or ends the test if there is an error.
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// strictly decodes YAML or JSON, and ends the test at a field that T lacks. Case matters, as it does to the gateway.
func strictly[T any](t *testing.T, text []byte) *T {
	t.Helper()
	v := new(T)
	if unknown := must(kubejson.UnmarshalStrict(must(yaml.YAMLToJSONStrict(text))(t), v))(t); len(unknown) > 0 {
		t.Fatal(unknown)
	}
	return v
}

func asGatewayChart(t *testing.T, v common.Values) *gatewayChart {
	t.Helper()
	return strictly[gatewayChart](t, must(json.Marshal(v))(t))
}

// plainDeployment returns what the gateway makes without values.
func plainDeployment(t *testing.T) *apps.Deployment {
	t.Helper()
	return strictly[apps.Deployment](t, must(os.ReadFile("testdata/envoy-ratelimit.yaml"))(t))
}

// gatewayDeployment returns what the gateway makes of the file of values, and its one container. Variables, volumes and
// mounts replace those of the same name or are added, other fields replace, and the patch comes last.
func gatewayDeployment(t *testing.T) (*apps.Deployment, *core.Container) {
	t.Helper()
	v := asGatewayChart(t, values(t, gatewayValues))
	given := v.Config.EnvoyGateway.Provider.Kubernetes.Deployment
	d := plainDeployment(t)
	d.Spec.Replicas, d.Spec.Strategy = given.Replicas, given.Strategy
	pod := &d.Spec.Template.Spec
	pod.TopologySpreadConstraints = given.Pod.Spread
	pod.Volumes = overlay(pod.Volumes, given.Pod.Volumes, func(v core.Volume) string { return v.Name })
	c := &pod.Containers[0]
	c.Image, c.Resources = v.Global.Images.Ratelimit.Image, given.Container.Resources
	c.Env = overlay(c.Env, given.Container.Env, func(e core.EnvVar) string { return e.Name })
	c.VolumeMounts = overlay(c.VolumeMounts, given.Container.VolumeMounts, func(m core.VolumeMount) string { return m.Name })

	if given.Patch.Type != "StrategicMerge" {
		t.Fatalf("a patch of the type %q would replace the container", given.Patch.Type)
	}
	d = strictly[apps.Deployment](t, must(strategicpatch.StrategicMergePatch(must(json.Marshal(d))(t), given.Patch.Value, d))(t))
	if n := len(d.Spec.Template.Spec.Containers); n != 1 {
		t.Fatalf("%d containers: the patch must name that of the gateway", n)
	}
	return d, &d.Spec.Template.Spec.Containers[0]
}

// overlay returns the entries of base whose name is not in over, and then those of over.
func overlay[T any](base, over []T, name func(T) string) []T {
	replaced := func(b T) bool { return slices.ContainsFunc(over, func(o T) bool { return name(o) == name(b) }) }
	return append(slices.DeleteFunc(base, replaced), over...)
}

func gatewayObjects(t *testing.T) []object {
	t.Helper()
	return must(decode(string(must(os.ReadFile(gatewayNodes))(t))))(t)
}

// variable returns the value of a variable of the container, "" if it has none.
func variable(c *core.Container, name string) string {
	for _, e := range c.Env {
		if e.Name == name {
			return e.Value
		}
	}
	return ""
}

func TestEnvoyGatewayPodIsRestricted(t *testing.T) {
	d, _ := gatewayDeployment(t)
	if why := restricted(t, &d.Spec.Template); why != "" {
		t.Error(why)
	}
}

func TestEnvoyGatewayKeepsWhatItSets(t *testing.T) {
	d, c := gatewayDeployment(t)
	plain := plainDeployment(t).Spec.Template.Spec
	own := func(c *core.Container, volumes []core.Volume) []any {
		was := plain.Containers[0]
		return []any{
			c.Command, c.Args, c.Ports, c.StartupProbe, c.ReadinessProbe, c.LivenessProbe, c.SecurityContext,
			c.Env[:len(was.Env)], c.VolumeMounts[:len(was.VolumeMounts)], volumes[:len(plain.Volumes)],
		}
	}
	if got, want := own(c, d.Spec.Template.Spec.Volumes), own(&plain.Containers[0], plain.Volumes); !equality.Semantic.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if ca := variable(c, "GRPC_CLIENT_TLS_CACERT"); ca != variable(c, "CONFIG_GRPC_XDS_SERVER_TLS_CACERT") {
		t.Errorf("callers need a certificate of %q, which is not the gateway's authority", ca)
	}
}

func TestEnvoyGatewayVariablesAreFlags(t *testing.T) {
	d, c := gatewayDeployment(t)
	help := string(must(exec.Command(binary, "serve", "--help").Output())(t))
	for _, e := range c.Env {
		name, ours := strings.CutPrefix(e.Name, "SLUICE_")
		if ours && !strings.Contains(help, " --"+strings.ToLower(strings.ReplaceAll(name, "_", "-"))+" ") {
			t.Errorf("%s is no flag of sluice serve", e.Name)
		}
	}
	if links := d.Spec.Template.Spec.EnableServiceLinks; links == nil || *links {
		t.Error("Services set variables that the binary takes for flags")
	}
	// The formula of docs/sizing.md, without the hits.
	if need := 100<<20 + 150*must(strconv.ParseInt(variable(c, "SLUICE_MAX_KEYS"), 10, 64))(t); need > c.Resources.Requests.Memory().Value() {
		t.Errorf("the keys need %d bytes, and the pod requests %v", need, c.Resources.Requests.Memory())
	}
}

// The gateway refuses url beside urlRef, and needs the Secrets that it is given, also when Redis is gone.
func TestEnvoyGatewayValuesReplaceThoseOfARelease(t *testing.T) {
	release := read(t, `config: {envoyGateway: {
  rateLimit: {backend: {type: Redis, redis: {urlRef: {secretKeyRef: {name: redis, key: url}}, tls: {certificateRef: {name: redis}}}}},
  provider: {kubernetes: {rateLimitPDB: {minAvailable: 1}}}}}`)
	gateway := asGatewayChart(t, chartutil.CoalesceTables(values(t, gatewayValues), release)).Config.EnvoyGateway
	if b := gateway.RateLimit.Backend; b.Type != "Redis" || b.Redis.URL == "" || b.Redis.URLRef != nil || b.Redis.TLS != nil {
		t.Errorf("the backend is %+v", b)
	}
	if b := gateway.Provider.Kubernetes.Budget; b.MinAvailable != nil || b.MaxUnavailable.String() != "1" {
		t.Errorf("the disruption budget is %+v", b)
	}
}

func TestEnvoyGatewayFailsClosed(t *testing.T) {
	if !asGatewayChart(t, values(t, gatewayValues)).Config.EnvoyGateway.RateLimit.FailClosed {
		t.Error("the values don't set failClosed")
	}
}

func TestEnvoyGatewayEndsOnePodAtATime(t *testing.T) {
	d, c := gatewayDeployment(t)
	if r := d.Spec.Strategy.RollingUpdate; r.MaxSurge.String() != "1" || r.MaxUnavailable.String() != "0" {
		t.Errorf("a rollout goes by %+v", r)
	}
	if sleep := c.Lifecycle.PreStop.Sleep.Seconds; sleep < 1 || int64(d.Spec.MinReadySeconds) < sleep+10 {
		t.Errorf("a pod gets SIGTERM after %d s, and the next one may end after %d s", sleep, d.Spec.MinReadySeconds)
	}
	spread := d.Spec.Template.Spec.TopologySpreadConstraints[0]
	if !matches(t, spread.LabelSelector, d.Spec.Template.Labels) || spread.TopologyKey != core.LabelHostname ||
		spread.WhenUnsatisfiable != core.DoNotSchedule || !slices.Contains(spread.MatchLabelKeys, apps.DefaultDeploymentUniqueLabelKey) {
		t.Errorf("pods of one version do not keep to a machine each: %+v", spread)
	}
	commented := regexp.MustCompile(`(?m)^( +)# (rateLimitHpa:|  )`)
	autoscaled := commented.ReplaceAllString(string(must(os.ReadFile(gatewayValues))(t)), "$1$2")
	scaler := asGatewayChart(t, read(t, autoscaled)).Config.EnvoyGateway.Provider.Kubernetes.Autoscaler
	want := []autoscaling.HPAScalingPolicy{{Type: autoscaling.PodsScalingPolicy, Value: 1, PeriodSeconds: 300}}
	if scaler.MinReplicas != *d.Spec.Replicas || scaler.MaxReplicas < scaler.MinReplicas || !slices.Equal(scaler.Behavior.ScaleDown.Policies, want) {
		t.Errorf("the autoscaler in the comments is %+v", scaler)
	}
}

func TestEnvoyGatewayPodsFindEachOther(t *testing.T) {
	d, c := gatewayDeployment(t)
	s := only[*core.Service](t, gatewayObjects(t))[0]
	if s.Namespace != d.Namespace || s.Spec.ClusterIP != core.ClusterIPNone || !s.Spec.PublishNotReadyAddresses ||
		!labels.Equals(s.Spec.Selector, d.Spec.Template.Labels) {
		t.Errorf("the Service does not list all pods: %+v", s)
	}
	if s.Name == d.Name || matches(t, d.Spec.Selector, s.Labels) {
		t.Error("the gateway would replace or delete the Service")
	}
	if join := variable(c, "SLUICE_JOIN"); join != net.JoinHostPort(s.Name, strconv.Itoa(gossipPort)) {
		t.Errorf("SLUICE_JOIN is %q", join)
	}
}

func TestEnvoyGatewayKeepsOthersFromThePortsOfNodes(t *testing.T) {
	d, c := gatewayDeployment(t)
	policy := only[*networking.NetworkPolicy](t, gatewayObjects(t))[0]
	if policy.Namespace != d.Namespace || !matches(t, &policy.Spec.PodSelector, d.Spec.Template.Labels) {
		t.Fatal("the policy is about other pods")
	}
	c.Ports = append(c.Ports, core.ContainerPort{Name: "peer", ContainerPort: peerPort}, core.ContainerPort{Name: "gossip", ContainerPort: gossipPort})
	all := callers(d.Namespace)
	all["node"] = caller{namespace: d.Namespace, pod: d.Spec.Template.Labels}
	for name, from := range all {
		want := []int32{8081, 19001}
		if name == "node" {
			want = []int32{peerPort, gossipPort, 8081, 19001}
		}
		if got := reachable(t, policy, c, from); !slices.Equal(got, want) {
			t.Errorf("%s reaches %v, want %v", name, got, want)
		}
	}
	if !opens(policy.Spec.Ingress[0].Ports, core.ContainerPort{Name: "gossip-udp", ContainerPort: gossipPort, Protocol: core.ProtocolUDP}) {
		t.Error("gossip over UDP is closed")
	}
}

// The page's commands make the files that the pods read, name files and values that exist, and keep the gateway's version.
func TestCommandsOfTheEnvoyGatewayPage(t *testing.T) {
	d, c := gatewayDeployment(t)
	var files []string
	for _, command := range calls(t, strings.Join(codeBlocks(t, gatewayPage, "sh"), "\n")) {
		typed := strings.Join(command, " ")
		if !strings.Contains(typed, " --namespace "+d.Namespace) && !strings.HasPrefix(typed, "kubectl apply -f ") {
			t.Errorf("no namespace: %s", typed)
		}
		if strings.Contains(typed, " upgrade ") && (!slices.Contains(command, "--version") || !slices.Contains(command, "--reuse-values")) {
			t.Errorf("changes more than the rate limit service: %s", typed)
		}
		for i, arg := range command {
			switch arg {
			case "-f":
				must(os.Stat(filepath.Join("../..", command[i+1])))(t)
			case "--set":
				asGatewayChart(t, must(strvals.Parse(command[i+1]))(t))
			case "generic":
				files = append(files, mountedKeys(d, command[i+1], command[i+2:])...)
			}
		}
	}
	if want := []string{variable(c, "SLUICE_KEY_FILE"), variable(c, "SLUICE_GOSSIP_KEY_FILE")}; !slices.Equal(files, want) {
		t.Errorf("pods have %v, and read %v", files, want)
	}
}

// mountedKeys returns the files that the pods have of a Secret that kubectl creates with these arguments.
func mountedKeys(d *apps.Deployment, secret string, args []string) (files []string) {
	pod := d.Spec.Template.Spec
	for _, m := range pod.Containers[0].VolumeMounts {
		if !slices.ContainsFunc(pod.Volumes, func(v core.Volume) bool { return v.Name == m.Name && v.Secret != nil && v.Secret.SecretName == secret }) {
			continue
		}
		for _, arg := range args {
			key, _, _ := strings.Cut(strings.TrimPrefix(arg, "--from-literal="), "=")
			files = append(files, path.Join(m.MountPath, key))
		}
	}
	return files
}

// With the page's values the chart's nodes ask Envoy AI Gateway for rules, and their network policy lets them.
func TestChartServesQuotaPolicies(t *testing.T) {
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, []byte(codeBlocks(t, gatewayPage, "yaml")[0]), 0o600); err != nil {
		t.Fatal(err)
	}
	all := objects(t, file)
	_, c := nodes(t, all)
	if got := reachable(t, only[*networking.NetworkPolicy](t, all)[0], c, caller{namespace: "envoy-gateway-system"}); !slices.Contains(got, grpcPort) {
		t.Errorf("the proxies reach only the ports %v", got)
	}
	got := slices.DeleteFunc(c.Args, func(arg string) bool { return !strings.HasPrefix(arg, "--xds-") })
	if want := []string{"--xds-server=ai-gateway-controller.envoy-ai-gateway-system:18002", "--xds-node-id=envoy-ai-gateway-ratelimit"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if !slices.ContainsFunc(only[*networking.NetworkPolicy](t, all)[0].Spec.Egress, func(rule networking.NetworkPolicyEgressRule) bool {
		return len(rule.To) == 0 && opens(rule.Ports, core.ContainerPort{Name: "xds", ContainerPort: 18002})
	}) {
		t.Error("nodes cannot reach the xDS server")
	}
}
