//go:build apiserver

package check_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	chartutil "helm.sh/helm/v4/pkg/chart/common/util"
	core "k8s.io/api/core/v1"
)

// These tests run the manual's Helm commands with Helm 3 and Helm 4, against a real API server. It has no
// controllers, so there are no pods but the one that checks an upgrade, which the test runs
// itself. make test-helm installs the programs.

const (
	kubernetesPrograms = "../../bin/kubernetes"
	apiServer          = "127.0.53.1"
)

// kubectlWithoutPods answers the commands that need a pod. sluice status fails while the file unhealthy
// exists, and a rollout fails if the image is called broken.
const kubectlWithoutPods = `#!/bin/sh
case "$*" in
*" exec "*) [ ! -e unhealthy ] ;;
*" rollout status "*) ! "$KUBECTL" --namespace limits get statefulset sluice --output yaml | grep -q 'image: .*:broken' ;;
*" delete pod "* | *" wait "*) ;;
*" --cascade=orphan") "$KUBECTL" --namespace limits delete statefulset sluice ;; # orphaning needs a controller
*) exec "$KUBECTL" "$@" ;;
esac
`

// startAPIServer starts Kubernetes on loopback, and returns the path of its kubeconfig.
func startAPIServer(t *testing.T) string {
	dir, programs := t.TempDir(), must(filepath.Abs(kubernetesPrograms+"/helm4/bin"))(t)
	shell(t, dir, `openssl genrsa -out accounts.key 2048
		token=$(openssl rand -hex 16); echo "$token,admin,1,system:masters" >tokens.csv
		umask 077; cat >kubeconfig <<END
{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
 users: [{name: u, user: {token: "$token"}}],
 clusters: [{name: c, cluster: {server: "https://$SERVER:6443", certificate-authority: certs/apiserver.crt}}]}
END`, "SERVER="+apiServer)
	w := &world{t: t}
	for name, args := range map[string]string{
		"etcd": "--data-dir etcd --unsafe-no-fsync --log-level error --logger zap --listen-peer-urls http://IP:2380 " +
			"--listen-client-urls http://IP:2379 --advertise-client-urls http://IP:2379",
		"kube-apiserver": "--etcd-servers http://IP:2379 --bind-address IP --advertise-address IP --cert-dir certs " +
			"--endpoint-reconciler-type none --token-auth-file tokens.csv --service-cluster-ip-range 10.96.0.0/24 " +
			"--service-account-issuer https://test --service-account-key-file accounts.key " +
			"--service-account-signing-key-file accounts.key",
	} {
		cmd := exec.Command(filepath.Join(programs, name), strings.Fields(strings.ReplaceAll(args, "IP", apiServer))...)
		cmd.Dir, cmd.Env = dir, []string{}
		w.run(name, cmd)
	}
	kubeconfig := filepath.Join(dir, "kubeconfig")
	await(t, "until "+programs+"/kubectl get --raw /readyz; do sleep 0.5; done; "+programs+"/kubectl create namespace limits; "+
		programs+"/kubectl --namespace limits create serviceaccount default",
		"KUBECONFIG="+kubeconfig, "KUBECACHEDIR="+dir, "no_proxy=*", "NO_PROXY=*")
	playKubelet(t, func(args string) *exec.Cmd {
		cmd := exec.Command(programs+"/kubectl", strings.Fields("--namespace limits "+args)...)
		cmd.Env = []string{"KUBECONFIG=" + kubeconfig, "HOME=" + dir}
		return cmd
	})
	return kubeconfig
}

// playKubelet runs each pod that checks an upgrade, and reports how it ended.
func playKubelet(t *testing.T, kubectl func(args string) *exec.Cmd) {
	dir, watch, done := t.TempDir(), kubectl("get pods --watch --output json"), make(chan struct{})
	pods := json.NewDecoder(must(watch.StdoutPipe())(t))
	if err := watch.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = watch.Process.Kill(); <-done; _ = watch.Wait() })
	go func() {
		defer close(done)
		for pod := new(core.Pod); pods.Decode(pod) == nil; pod = new(core.Pod) {
			if pod.Status.Phase != core.PodPending {
				continue
			}
			var config core.ConfigMap
			text, _ := kubectl("get configmap --output json " + pod.Name).Output()
			phase := core.PodSucceeded
			if err := errors.Join(json.Unmarshal(text, &config), runChecks(pod, &config, dir)); err != nil {
				t.Log(err)
				phase = core.PodFailed
			}
			patch := fmt.Sprintf(`patch pod %s --subresource status --patch {"status":{"phase":%q}}`, pod.Name, phase)
			if out, err := kubectl(patch).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		}
	}()
}

// An operator has a checkout, one version of Helm, and no release yet.
type operator struct {
	t   *testing.T
	dir string
	env []string
}

func newOperator(t *testing.T, kubeconfig, helm string) operator {
	programs := must(filepath.Abs(kubernetesPrograms))(t)
	o := operator{t: t, dir: t.TempDir()}
	o.env = []string{
		"KUBECONFIG=" + kubeconfig, "HOME=" + o.dir, "KUBECTL=" + programs + "/helm4/bin/kubectl",
		"PATH=" + o.dir + ":" + filepath.Join(programs, helm, "bin") + ":" + os.Getenv("PATH"),
	}
	writeProgram(t, filepath.Join(o.dir, "kubectl"), kubectlWithoutPods)
	// The chart of the last release is in old/.
	shell(t, "../..", `ln -s "$PWD/deploy" "$TO"; mkdir "$TO/old"
		git archive "$(sed -n 's/^BASE ?= //p' Makefile)" deploy/chart | tar -xC "$TO/old"`, "TO="+o.dir)
	t.Cleanup(func() { o.run("helm uninstall sluice --namespace limits --cascade background") })
	return o
}

func (o operator) try(commands string) (string, error) {
	cmd := exec.Command("bash", "-c", commands)
	cmd.Dir, cmd.Env = o.dir, o.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (o operator) run(commands string) string {
	o.t.Helper()
	out, err := o.try(commands)
	if err != nil {
		o.t.Fatalf("%v\n%s\n%s", err, commands, out)
	}
	return out
}

// apply writes my-values.yaml, and applies it as the chart's README says.
func (o operator) apply(values string) {
	o.t.Helper()
	writeFile(o.t, filepath.Join(o.dir, "my-values.yaml"), values)
	o.run(commandsUnder(o.t, chartReadme, "## Configure the chart")[0])
}

func (o operator) get(object, path string) string {
	o.t.Helper()
	return o.run("kubectl --namespace limits get " + object + " --output 'jsonpath={" + path + "}'")
}

func (o operator) want(object, path, want string) {
	o.t.Helper()
	if got := o.get(object, path); got != want {
		o.t.Errorf("%s has %s %q, want %q", object, path, got, want)
	}
}

const (
	nodesObject = "statefulset/sluice"
	imagePath   = ".spec.template.spec.containers[0].image"
	argsPath    = ".spec.template.spec.containers[0].args"
	policyPath  = `.data.policy\.yaml`
)

func TestHelmCommandsOfTheManual(t *testing.T) {
	kubeconfig := startAPIServer(t)
	for _, helm := range []string{"helm3", "helm4"} {
		for name, test := range map[string]func(operator){
			"upgrade and rollback":   upgradeFromSetValues,
			"the file alone decides": removeValues,
			"rejected files":         rejectFilesWithHelm,
			"autoscaler":             keepScaledPods,
			"TLS and volumes":        addTLSAndVolumes,
		} {
			t.Run(helm+"/"+name, func(t *testing.T) { test(newOperator(t, kubeconfig, helm)) })
		}
	}
}

// The last release was installed as its manual said, with --set.
func upgradeFromSetValues(o operator) {
	t := o.t
	o.run(`helm install sluice old/deploy/chart --namespace limits --set-string image.tag=old --set persistence.enabled=true \
			--set policy.document.tiers.enterprise=null,policy.document.tiers.pro.concurrent=77 &&
		helm upgrade sluice old/deploy/chart --namespace limits --reset-then-reuse-values --set tls.peer.secret=nodes-tls`)
	args, policy := o.get(nodesObject, argsPath), o.get("configmap/sluice-policy", policyPath)
	if !strings.Contains(args, "--peer-tls-cert") || !strings.Contains(args, "--data-dir") || !strings.Contains(policy, "77") {
		t.Fatalf("the old release has %s\n%s", args, policy)
	}
	setTag := func(tag string) string { return "sed -i 's/^  tag: .*/  tag: " + tag + "/' my-values.yaml\n" }
	wantTag := func(tag string) {
		t.Helper()
		o.want(nodesObject, imagePath, "sluice:"+tag)
		o.want(nodesObject, argsPath, args)
		o.want(nodesObject, ".spec.volumeClaimTemplates[0].metadata.name", "data")
		o.want("configmap/sluice-policy", policyPath, policy)
	}
	upgrade := commandsUnder(t, operationsPage, "### Upgrade with Helm")[0]
	rollback := commandsUnder(t, operationsPage, "### Roll back with Helm")[0]
	o.run(commandsUnder(t, operationsPage, "### Save the values")[0])

	// The old chart merged its tiers into the policy.
	out, err := o.try("helm upgrade sluice deploy/chart --namespace limits --reuse-values")
	if err == nil || !strings.Contains(out, "--reset-values") {
		t.Errorf("an upgrade that reuses the old chart's tiers must stop: %v\n%s", err, out)
	}
	out, err = o.try(setTag("new") + upgrade)
	if err == nil || !strings.Contains(out, "would lose these settings") {
		t.Fatalf("an upgrade that loses tiers must stop: %v\n%s", err, out)
	}
	file := filepath.Join(o.dir, "my-values.yaml")
	merged := chartutil.MergeTables(valuesToCopy(t, out), values(t, file))
	writeFile(t, file, must(common.Values(merged).YAML())(t))

	// The old release admitted every pod.
	if out, err := o.try(setTag("new") + upgrade); err == nil || !strings.Contains(out, "networkPolicy.gateways") {
		t.Errorf("an upgrade that closes the network policy must stop first: %v\n%s", err, out)
	}
	wantTag("old")
	o.run(`echo 'confirmUpgrade: "0.7.0"' >>my-values.yaml`)

	if out, err := o.try(setTag("broken") + upgrade); err == nil {
		t.Errorf("an upgrade to a release that doesn't start succeeds:\n%s", out)
	}
	if out, err := o.try("touch unhealthy\n" + setTag("new") + upgrade); err == nil {
		t.Errorf("an upgrade of an unhealthy cluster succeeds:\n%s", out)
	}
	wantTag("broken")
	o.run(setTag("old") + rollback)
	wantTag("old")
	o.run("rm unhealthy\n" + setTag("new") + upgrade)
	wantTag("new")
}

// Files that the new image rejects never reach the pods, and don't block the next upgrade.
func rejectFilesWithHelm(o operator) {
	const newImage = "image: {tag: new}\n"
	o.run("helm package deploy/chart --version 0.0.1 && helm install sluice sluice-0.0.1.tgz --namespace limits")
	policy := o.get("configmap/sluice-policy", policyPath)
	for _, values := range []string{rejectedPolicy, gatewayWith(rejectedRoutes)} {
		writeFile(o.t, filepath.Join(o.dir, "my-values.yaml"), newImage+values)
		out, err := o.try(commandsUnder(o.t, operationsPage, "### Upgrade with Helm")[0])
		if err == nil || !strings.Contains(out, "sluice-check") {
			o.t.Errorf("%s: want a failed check, got %v\n%s", values, err, out)
		}
		o.want(nodesObject, imagePath, "sluice:devel")
		o.want("configmap/sluice-policy", policyPath, policy)
		o.want("pod/sluice-check", ".status.phase", "Failed")
	}
	o.apply(newImage)
	o.want(nodesObject, imagePath, "sluice:new")
	o.want("pods", ".items", "[]")

	// With the same chart, only another image needs the check.
	for tag, isChecked := range map[string]bool{"new": false, "newer": true} {
		out, err := o.try("helm upgrade sluice deploy/chart --namespace limits --dry-run=server --set image.tag=" + tag)
		if err != nil || strings.Contains(out, "sluice-check") != isChecked {
			o.t.Errorf("image %s: %v\n%s", tag, err, out)
		}
	}
}

func removeValues(o operator) {
	const values = `policy: {document: {tiers: {own: {windows: [{limit: %d, per: 1m}]}}}}
gateway: {enabled: true, upstream: "http://api", config: {%s}}`
	o.run("helm install sluice deploy/chart --namespace limits")
	o.apply(fmt.Sprintf(values, 1000, "limiting: off"))
	o.apply(fmt.Sprintf(values, 2000, "errors: pass"))
	policy := o.get("configmap/sluice-policy", policyPath)
	if strings.Contains(policy, "free") || !strings.Contains(policy, "2000") {
		o.t.Errorf("the policy is\n%s", policy)
	}
	if config := o.get("configmap/sluice-gateway", `.data.gateway\.yaml`); strings.Contains(config, "limiting") {
		o.t.Errorf("the gateway has\n%s", config)
	}
	o.apply("{}") // without --reset-values, Helm would reuse all values
	if policy := o.get("configmap/sluice-policy", policyPath); strings.Contains(policy, "own") {
		o.t.Errorf("with an empty file, the policy is\n%s", policy)
	}
}

func keepScaledPods(o operator) {
	const gateway = "deployment/sluice-gateway"
	const values = `{image: {tag: %s}, replicas: %s, gateway: {enabled: true, upstream: "http://api", replicas: %[2]s}}`
	wantPods := func(want string) {
		o.t.Helper()
		o.want(nodesObject, ".spec.replicas", want)
		o.want(gateway, ".spec.replicas", want)
	}
	o.run("helm install sluice deploy/chart --namespace limits")
	o.apply(fmt.Sprintf(values, "a", "4"))
	wantPods("4")
	o.apply(fmt.Sprintf(values, "b", "null")) // before the autoscaler has done anything
	wantPods("4")
	o.apply(fmt.Sprintf(values, "c", "3"))
	wantPods("3")
	for _, object := range []string{nodesObject, gateway} {
		o.run("kubectl --namespace limits patch " + object +
			` --subresource scale --type merge --field-manager kube-controller-manager --patch '{"spec": {"replicas": 6}}'`)
	}
	for _, replicas := range []string{"3", "3", "null"} {
		o.apply(fmt.Sprintf(values, "d", replicas))
		wantPods("6")
	}
	o.want(nodesObject, imagePath, "sluice:d")

	// The autoscaler is gone, and the operator takes over.
	o.run(`force=$(helm upgrade --help | grep -om 1 -- --force-conflicts)
		helm upgrade sluice deploy/chart --namespace limits --reset-values --set replicas=5 $force`)
	o.want(nodesObject, ".spec.replicas", "5")
	o.run("echo 'replicas: 3' >my-values.yaml\n" + commandsUnder(o.t, operationsPage, "### Remove nodes")[0])
	o.want(nodesObject, ".spec.replicas", "3")
	o.apply("replicas: 4") // the loop has left the number to Helm
	o.want(nodesObject, ".spec.replicas", "4")
	o.apply("replicas: 3")

	// The loop also removes nodes that were added with kubectl.
	for _, nodes := range []string{"4", "5"} {
		o.run("kubectl --namespace limits scale statefulset sluice --replicas " + nodes)
		o.run(commandsUnder(o.t, operationsPage, "### Remove nodes")[0])
		o.apply("replicas: 3")
		o.want(nodesObject, ".spec.replicas", "3")
	}
}

func addTLSAndVolumes(o operator) {
	const values = "tls: {peer: {secret: nodes-tls}}\n"
	o.run("helm install sluice deploy/chart --namespace limits")
	writeFile(o.t, filepath.Join(o.dir, "my-values.yaml"), values)
	o.run(commandsUnder(o.t, "../../docs/security.md", "## Turn on TLS in a running cluster")[0])
	for revision, mode := range map[int]string{2: "--peer-tls-mode=accept", 3: "--peer-tls-mode=dial", 4: "--peer-tls-cert"} {
		manifest := o.run(fmt.Sprint("helm get manifest sluice --namespace limits --revision ", revision))
		if !strings.Contains(manifest, mode) {
			o.t.Errorf("revision %d lacks %s", revision, mode)
		}
	}
	writeFile(o.t, filepath.Join(o.dir, "my-values.yaml"), values+"persistence: {enabled: true}")
	o.run(strings.Join(commandsUnder(o.t, persistencePage, "## Add volumes to a running cluster"), ""))
	args := o.get(nodesObject, argsPath)
	requiresTLS := strings.Contains(args, "--peer-tls-cert") && !strings.Contains(args, "--peer-tls-mode")
	if !requiresTLS || !strings.Contains(args, "--data-dir") {
		o.t.Errorf("the nodes have %s", args)
	}
	o.apply(values + "persistence: {enabled: true}")
	o.want(nodesObject, argsPath, args)
}
