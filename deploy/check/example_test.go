package check_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// These tests follow the two production examples of install.md. They take the commands from the page, and run real
// nodes and gateways on loopback with the files that those commands write.

// exampleStatuses are what both examples promise for their twelve requests.
var exampleStatuses = strings.Repeat("200\n", 10) + "429\n429\n"

// steps returns the shell blocks under a heading of install.md.
func steps(t *testing.T, heading string) []string {
	t.Helper()
	return commandsUnder(t, installPage, heading)
}

// serveAPI starts an API that responds with 200, and returns its URL.
func serveAPI(t *testing.T) string {
	api := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(api.Close)
	return api.URL
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// await runs a script that repeats sluice status until it succeeds, and returns the last status.
func await(t *testing.T, script string, env ...string) string {
	t.Helper()
	out := "\n" + shell(t, ".", `timeout 120 bash -c "$SCRIPT"`, append(env, "SCRIPT="+script)...)
	return out[max(strings.LastIndex(out, "\nhealthy"), 0):]
}

// wantZones checks that the output of sluice status shows a healthy cluster in three zones.
func wantZones(t *testing.T, status string) {
	t.Helper()
	for _, want := range []string{"healthy: customers are not affected. 3 nodes", "zone-a", "zone-b", "zone-c"} {
		if !strings.Contains(status, want) {
			t.Errorf("the status lacks %q:\n%s", want, status)
		}
	}
}

func zone(i int) string { return fmt.Sprintf("zone-%c", 'a'+i) }

func TestManualShowsTheCertificateFunctions(t *testing.T) {
	functions := regexp.MustCompile(`\A(#.*\n)+`).ReplaceAllString(string(must(os.ReadFile("../certificates.sh"))(t)), "")
	if !slices.Contains(codeBlocks(t, "../../docs/security.md", "sh"), functions) {
		t.Errorf("security.md has no block with the functions of deploy/certificates.sh:\n%s", functions)
	}
}

// A helmExample is what the commands of the Helm example hand to Kubernetes.
type helmExample struct {
	values  common.Values
	secrets map[string]string // the paths of the reader's files, by name/key
}

func installHelmExample(t *testing.T) helmExample {
	t.Helper()
	example := helmExample{secrets: map[string]string{}}
	for _, command := range calls(t, strings.Join(append(steps(t, "## Create the credentials"), steps(t, "### Install with Helm")...), "")) {
		if command[0] == "helm" {
			example.values = checkValues(t, command)
		}
		if i := slices.Index(command, "generic"); i >= 0 {
			for _, arg := range command[i+2:] {
				key, path, _ := strings.Cut(strings.TrimPrefix(arg, "--from-file="), "=")
				example.secrets[command[i+1]+"/"+key] = path
			}
		}
	}
	return example
}

// command mounts a pod's volumes in a new folder, and returns the command of its container. local turns the
// addresses of Kubernetes into those of the test.
func (e helmExample) command(t *testing.T, all []object, pod *core.PodSpec, local ...string) *exec.Cmd {
	t.Helper()
	root, container := t.TempDir(), &pod.Containers[0]
	localize := strings.NewReplacer(append(local, "/etc/sluice", root+"/etc/sluice", "/var/lib", root+"/var/lib")...).Replace
	for _, volume := range pod.Volumes {
		mount := container.VolumeMounts[slices.IndexFunc(container.VolumeMounts, func(m core.VolumeMount) bool { return m.Name == volume.Name })]
		for name, content := range e.files(t, all, volume) {
			writeFile(t, filepath.Join(root, mount.MountPath, name), localize(content))
		}
	}
	cmd := exec.Command(binary)
	for _, arg := range container.Args {
		cmd.Args = append(cmd.Args, localize(arg))
	}
	cmd.Env = []string{}
	for _, variable := range container.Env {
		if variable.ValueFrom == nil {
			cmd.Env = append(cmd.Env, variable.Name+"="+localize(variable.Value))
		}
	}
	return cmd
}

// files returns the contents of a volume by file name.
func (e helmExample) files(t *testing.T, all []object, volume core.Volume) map[string]string {
	t.Helper()
	if volume.ConfigMap != nil {
		configs := only[*core.ConfigMap](t, all)
		return configs[slices.IndexFunc(configs, func(c *core.ConfigMap) bool { return c.Name == volume.ConfigMap.Name })].Data
	}
	files := map[string]string{}
	for _, item := range volume.Secret.Items {
		path, ok := e.secrets[volume.Secret.SecretName+"/"+item.Key]
		if !ok {
			t.Fatalf("the example creates no Secret %s with the key %s", volume.Secret.SecretName, item.Key)
		}
		files[item.Path] = string(must(os.ReadFile(path))(t))
	}
	return files
}

func TestHelmExample(t *testing.T) {
	t.Parallel()
	example := installHelmExample(t)
	all := objectsWith(t, example.values)
	set, node := nodes(t, all)
	w := &world{t: t, net: 50, container: node}
	addresses := func(port string) string { return w.ip(0) + port + "," + w.ip(1) + port + "," + w.ip(2) + port }
	for i := range 3 {
		cmd := example.command(t, all, &set.Spec.Template.Spec, "$(POD_NAME)", fmt.Sprint("sluice-", i), "$(POD_IP)", w.ip(i),
			"=:", "="+w.ip(i)+":", "sluice-gossip.limits.svc:7946", addresses(":7946"), "--bootstrap-after=30s", "--bootstrap-after=5s")
		cmd.Env = append(cmd.Env, "SLUICE_ZONE="+zone(i))
		w.run(fmt.Sprint("node ", i), cmd)
	}
	// Inside a pod the admin port is at 127.0.0.1, which must be a name in the certificate.
	wantZones(t, await(t, "until "+binary+" status --members 3 --admin-tls-name 127.0.0.1 --admin "+w.ip(0)+":7090; do sleep 1; done", w.running[0].Env...))

	pod, gateway := gatewayPod(t, all)
	w.container = gateway
	w.run("gateway", example.command(t, all, &pod.Spec, "=:", "="+w.ip(3)+":", "http://api.shop.svc:8080", serveAPI(t),
		"dns:///sluice-nodes.limits.svc:7070", "["+addresses(":7070")+"]"))
	for _, probe := range []*core.Probe{gateway.StartupProbe, gateway.ReadinessProbe, gateway.LivenessProbe} {
		w.probe(3, probe)
	}
	blocks := steps(t, "### Install with Helm")
	requests := strings.Replace(blocks[len(blocks)-1], "127.0.0.1:8443", net.JoinHostPort(w.ip(3), "8080"), 1)
	if got := shell(t, ".", requests, "no_proxy=*", "setup="+filepath.Dir(example.secrets["sluice-key/key"])); got != exampleStatuses {
		t.Errorf("the requests got:\n%s", got)
	}
}

// machineCommands stand in for the commands of the systemd example that need root or other machines. Each machine
// is a folder in $MACHINES, and the test itself plays systemd.
const machineCommands = `
make() {
  mkdir -p bin/dist cmd/sluice && echo 2 >cmd/sluice/VERSION
  touch bin/dist/sluice_{1,2}_"$(dpkg --print-architecture)".deb
}
ssh() { mkdir -p "$MACHINES/$1" && (cd "$MACHINES/$1" && "${@:2}"); }
scp() { local to=${*: -1}; cp "${@:1:$#-1}" "$MACHINES/${to/://}"; }
sudo() { "$@"; }
apt() { test $# = 3 && test -f "$3" && mkdir -p ~/etc/sluice ~/etc/sluice-gateway; }
install() { command install "${@:3}"; }
systemctl() { echo "${*: -1}" >~/enabled; }
sluice() { "$BINARY" "$@"; }
`

// A systemdExample is the machines of the systemd example, on loopback.
type systemdExample struct {
	*world
	machines string // the folder with each machine's folder
}

// localize replaces the example's addresses and paths with those of a machine of the test.
func (e systemdExample) localize(script, machine string) string {
	root := filepath.Join(e.machines, machine)
	return machineCommands + strings.NewReplacer("10.0.0.", fmt.Sprintf("127.0.%d.", e.net), ":443", ":8443", `)):"`, `)):8443"`,
		"/etc/sluice", root+"/etc/sluice", "/var/lib", root+"/var/lib").Replace(script)
}

// setUp runs a step on machine i with other values in its first line, and starts the unit that the step has enabled.
func (e systemdExample) setUp(i int, step, firstLine string) {
	e.t.Helper()
	_, commands, _ := strings.Cut(step, "\n")
	root := filepath.Join(e.machines, e.ip(i))
	shell(e.t, root, firstLine+"\n"+e.localize(commands, e.ip(i)), "HOME="+root)
	unit := `unit=../debian/$(cat "$ROOT/enabled").service; sed -n "s|^$KEY=||p" "$unit"`
	setting := func(key string) string { return strings.TrimSpace(shell(e.t, ".", unit, "ROOT="+root, "KEY="+key)) }
	cmd := exec.Command(binary, strings.Fields(setting("ExecStart"))[1:]...)
	// On their own machines, the nodes would all have the default admin address. A later value takes precedence.
	cmd.Env = append([]string{"SLUICE_ADMIN=" + e.ip(i) + ":7090"}, strings.Fields(shell(e.t, root, "grep -v '^#' ."+setting("EnvironmentFile")))...)
	e.run(e.ip(i), cmd)
}

func TestSystemdExample(t *testing.T) {
	t.Parallel()
	e := systemdExample{&world{t: t, net: 51, container: &core.Container{}}, t.TempDir()}
	blocks := steps(t, "## With systemd")
	if len(blocks) != 6 {
		t.Fatalf("the example has %d blocks, want one for each of its 6 steps", len(blocks))
	}
	home := t.TempDir()
	prepare := strings.Join(append(steps(t, "## Create the credentials"), blocks[:2]...), "")
	shell(t, home, `ln -s "$DEPLOY" deploy`+e.localize(prepare, ""), "HOME="+home, "MACHINES="+e.machines, "DEPLOY="+must(filepath.Abs(".."))(t))

	for i := range 3 {
		e.setUp(i, blocks[2], fmt.Sprintf("name=node-%d zone=%s address=%s", i+1, zone(i), e.ip(i)))
	}
	wantZones(t, await(t, e.localize(blocks[3], e.ip(0)), "BINARY="+binary, "SLUICE_ADMIN="+e.ip(0)+":7090"))
	api := serveAPI(t)
	ready := &core.HTTPGetAction{Scheme: core.URISchemeHTTP, Port: intstr.FromInt32(gatewayAdminPort), Path: "/readyz"}
	for _, i := range []int{10, 11} {
		e.setUp(i, blocks[4], "address="+e.ip(i)+" upstream="+api)
		e.probe(i, &core.Probe{HTTPGet: ready})
	}
	if got := shell(t, home, e.localize(blocks[5], ""), "no_proxy=*", "setup="+home+"/sluice-setup"); got != exampleStatuses {
		t.Errorf("the requests got:\n%s", got)
	}

	check := exec.Command(binary, "check", "--key", "a", "--addr", e.ip(0)+":7070", "--tls-ca", home+"/sluice-setup/nodes-ca.pem")
	if out, err := check.CombinedOutput(); err == nil || !strings.Contains(string(out), "token") {
		t.Errorf("a call without the token must be rejected, and got: %s", out)
	}
	if stored, _ := filepath.Glob(e.machines + "/*/var/lib/sluice"); len(stored) != 3 {
		t.Errorf("the data directories are %v, want one for each node", stored)
	}
}
