package check_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic/fake"
	"sigs.k8s.io/yaml"
)

// changesIn returns the first word of each item that an upgrade check lists.
func changesIn(message string) (settings []string) {
	for _, item := range regexp.MustCompile(`(?m)^- ([^ :]+)`).FindAllStringSubmatch(message, -1) {
		settings = append(settings, item[1])
	}
	return settings
}

// installed returns a cluster in which a version of the chart was installed with values.
func installed(t *testing.T, version, values string) cluster {
	c := must(loader.Load(chart))(t)
	c.Metadata.Version = version
	return clusterWith(t, must(renderChart(c, read(t, values)))(t))
}

// clusterWith returns a cluster with those of the rendered objects that the chart looks up.
func clusterWith(t *testing.T, files map[string]string) cluster {
	var live []runtime.Object
	for _, name := range []string{"statefulset", "networkpolicy", "policy"} {
		if text := files["sluice/templates/"+name+".yaml"]; strings.TrimSpace(text) != "" {
			o := new(unstructured.Unstructured)
			if err := yaml.Unmarshal([]byte(text), o); err != nil {
				t.Fatal(err)
			}
			live = append(live, o)
		}
	}
	return cluster{fake.NewSimpleDynamicClient(runtime.NewScheme(), live...)}
}

func TestHelmStopsAnUpgradeThatCouldCutCallersOff(t *testing.T) {
	const (
		open       = "networkPolicy: {gateways: any}\n" // the default of 0.6.0
		own        = "networkPolicy: {gateways: [{podSelector: {}}]}\n"
		httpTokens = "secrets: {httpTokens: {name: tokens}}\n"
		operators  = "networkPolicy: {gateways: any, operators: [{podSelector: {}}]}\n"
		wildcard   = `tls: {gateways: {secret: s, clientCA: ca, allow: [edge.corp.test]}, admin: {secret: s, clientCA: ca, allow: ["*.corp.test"]}}` + "\n"
		ownTiers   = "policy: {document: {" + twoTiers + "}}"
		lookup     = twoTiers + ", key_lookup: {url: 'https://app/keys', prefixes: [sk_live_a]}"
	)
	upstreamKey := gatewayWith("upstreamKey: {name: a}")
	for _, test := range []struct {
		version, running, upgrade string
		want                      []string
	}{
		{"0.6.0", open, "{}", []string{"networkPolicy.gateways"}},
		{"0.6.0", open, open, nil},
		{"0.6.0", open, "networkPolicy: {gateways: [{namespaceSelector: {}}]}", nil},
		{"0.6.0", own, own, nil},
		{"0.6.0", open, httpTokens, []string{"networkPolicy.gateways", "secrets.httpTokens"}},
		{"0.6.0", open, httpTokens + `confirmUpgrade: "0.7.0"`, nil},
		{"0.6.0", open, httpTokens + `confirmUpgrade: "0.6.0"`, []string{"networkPolicy.gateways", "secrets.httpTokens"}},
		{"0.6.0", open, open + httpTokens + "config: {http: false}", nil},
		{"0.6.0", open, open + "extraEnv: [{name: SLUICE_HTTP_TOKEN_FILE, value: /tokens}]", []string{"secrets.httpTokens"}},
		{"0.6.0", operators, operators, []string{"secrets.adminTokens"}},
		{"0.6.0", operators, operators + "secrets: {adminTokens: {name: tokens}}", nil},
		{"0.6.0", "networkPolicy: {enabled: false}", "networkPolicy: {enabled: false}", []string{"secrets.adminTokens"}},
		{"0.6.0", open, open + wildcard, []string{"tls.admin.allow"}},
		{"0.6.0", open, open + strings.Replace(wildcard, "*.corp", "*.ops", 1), nil},
		{"0.6.0", open, open + upstreamKey + "policy: {existingConfigMap: policy}", []string{"gateway.upstreamKey"}},
		{"0.6.0", open + ownTiers, open + upstreamKey + "policy: {document: {" + lookup + "}}", []string{"gateway.upstreamKey"}},
		{"0.6.0", open + ownTiers, open + upstreamKey + "policy: {document: {require_known_keys: true, " + lookup + "}}", nil},
		{"0.7.0", open, httpTokens + wildcard, nil},
	} {
		c := must(loader.Load(chart))(t)
		_, err := engine.RenderWithClientProvider(c, must(renderValues(c, read(t, test.upgrade)))(t), installed(t, test.version, test.running))
		switch {
		case err == nil && test.want != nil:
			t.Errorf("%+v: the upgrade goes on", test)
		case err != nil && (!slices.Equal(changesIn(err.Error()), test.want) || !strings.Contains(err.Error(), `confirmUpgrade: "0.7.0"`)):
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestUpgradeCheckListsSettingsThatCouldCutCallersOff(t *testing.T) {
	for settings, want := range map[string][]string{
		"serve":                                                                nil,
		"#SLUICE_HTTP_TOKEN_FILE=/t":                                           nil,
		"SLUICE_HTTP_TOKEN_FILE=/t":                                            {"--http-token-file"},
		`SLUICE_HTTP_TOKEN_FILE=""`:                                            nil,
		"SLUICE_HTTP_TOKEN_FILE=/t SLUICE_HTTP=":                               nil,
		"serve --http :7080 --http-token-file /t SLUICE_HTTP=":                 {"--http-token-file"},
		"serve --http  --http-token-file /t":                                   nil,
		`SLUICE_ADMIN="127.0.0.2:7090"`:                                        nil,
		"SLUICE_ADMIN=":                                                        nil,
		"serve --set-aside --admin=:7090":                                      {"--admin"},
		"SLUICE_ADMIN=10.0.0.1:7090 SLUICE_ADMIN_TOKEN_FILE=/t":                nil,
		"--admin 0.0.0.0:7090 --admin-tls-ca /ca":                              nil,
		"--grpc-allow a.test":                                                  {"--grpc-allow"},
		"--grpc-allow a.test --http=":                                          nil,
		"--http-allow a.test":                                                  {"--http-allow"},
		"--grpc-allow a.test --http-allow b.test":                              nil,
		"--http= --grpc-allow a.corp --admin-allow x.ops,*.corp":               {"*.corp"},
		"--http= --grpc-allow a.corp --admin-allow a.corp,*.ops":               nil,
		"--http= --grpc-allow *.corp --grpc-allow b.test --admin-allow *.corp": {"*.corp"},
	} {
		cmd := exec.Command("../upgrade-check")
		cmd.Stdin = strings.NewReader(strings.ReplaceAll(settings, " ", "\n"))
		out, err := cmd.CombinedOutput()
		if !slices.Equal(changesIn(string(out)), want) || (err != nil) != (want != nil) {
			t.Errorf("%s: want %v, got %v\n%s", settings, want, err, out)
		}
	}
}

// A wrong process ID gives no input, which must not look like a node that needs no change.
func TestTheUpgradeCheckNeedsInput(t *testing.T) {
	if out, err := exec.Command("../upgrade-check").CombinedOutput(); err == nil || !strings.Contains(string(out), "no settings") {
		t.Errorf("got %v: %s", err, out)
	}
}

func TestThePackageStopsAnUpgradeThatCouldCutCallersOff(t *testing.T) {
	dist := t.TempDir()
	shell(t, "../..", `export DPKG_DEB_COMPRESSOR_LEVEL=0
		echo new >"$DIST/sluice" && deploy/debian/build "$DIST/sluice" all "$DIST" && cd "$DIST" && mv sluice_*.deb new.deb
		dpkg-deb --raw-extract new.deb old && rm old/DEBIAN/preinst && echo old >old/usr/bin/sluice
		sed -i 's/^Version: .*/Version: 1:0.6.0/' old/DEBIAN/control && dpkg-deb --root-owner-group --build old old.deb`, "DIST="+dist)
	s := newSystem(t, filepath.Join(dist, "new.deb"), "", "")
	const tokens = "echo SLUICE_HTTP_TOKEN_FILE=/etc/sluice/tokens >etc/sluice/env"
	const upstreamKey = `echo '{policy: "keys.yaml", upstream_key_file: key} # ours' >etc/sluice-gateway/gateway.yaml
		echo '# require_known_keys: true' >etc/sluice-gateway/keys.yaml`
	old := "-i " + filepath.Join(dist, "old.deb")
	for _, step := range []struct{ name, before, dpkg, prints, installed string }{
		{"a first installation", "mkdir etc/sluice && " + tokens, `-i "$DEB"`, "", "new"},
		{"the same release", "", `-i "$DEB"`, "", "new"},
		{"a rollback", "", old, "", "old"},
		{"an upgrade", "", `-i "$DEB" 2>&1 || true`, "sudo touch /run/sluice-0.7.0-confirmed", "old"},
		{"an upgrade without tokens", ": >etc/sluice/env", `-i "$DEB"`, "", "new"},
		{"a rollback of a gateway", upstreamKey, old, "", "old"},
		{"an upgrade with an upstream key", "", `-i "$DEB" 2>&1 || true`, "- upstream_key_file: ", "old"},
		{"an upgrade with known keys", "echo 'require_known_keys: true' >etc/sluice-gateway/keys.yaml", `-i "$DEB"`, "", "new"},
		{"another rollback", tokens, old, "", "old"},
		{"a confirmed upgrade", "touch run/sluice-0.7.0-confirmed", `-i "$DEB"`, "", "new"},
	} {
		shell(t, s.root, step.before)
		out := s.dpkg(t, "3>&1 "+step.dpkg)
		if got := shell(t, s.root, "cat usr/bin/sluice"); got != step.installed+"\n" || !strings.Contains(out, step.prints) {
			t.Errorf("%s leaves the program %q, and prints:\n%s", step.name, got, out)
		}
	}
}

// The commands for plain manifests and Docker change nothing if the new release rejects the policy.
func TestOtherUpgradesCheckThePolicyFirst(t *testing.T) {
	programs := standIns(t, map[string]string{
		"kubectl": `[ "$3" != get ] || cat "$POLICY"`,
		"go":      `shift 2; exec "$BINARY" "$@"`,
		"docker":  `[ "$1" = run ] && exec "$BINARY" policy check "$POLICY"; echo serve`,
	})
	for commands, lastStep := range map[string]string{
		commandsUnder(t, manifestsReadme, "## Upgrade")[0]:                               " set image ",
		commandsUnder(t, operationsPage, "### Upgrade with Docker or a plain binary")[0]: ".Config.Env",
	} {
		for policy, accepted := range map[string]bool{twoTiers: true, twoTiers + "\nmisspelled: 1": false} {
			dir := t.TempDir()
			writeFile(t, filepath.Join(dir, "policy.yaml"), policy)
			out := shell(t, dir, `ln -s "$DEPLOY" deploy; exec 3>&1; set +e; `+commands+"true", "POLICY=policy.yaml",
				"BINARY="+binary, "DEPLOY="+must(filepath.Abs(".."))(t), "PATH="+programs+":"+os.Getenv("PATH"))
			if strings.Contains(out, lastStep) != accepted {
				t.Errorf("with the policy %q, the commands run:\n%s", policy, out)
			}
		}
	}
}

// A running service may have its file from a drop-in, as a variable or as a flag.
func TestCheckFilesFindsTheFilesOfARunningService(t *testing.T) {
	dir := t.TempDir()
	shell(t, "../debian", `mkdir -p "$TO"/usr/{bin,share/sluice} "$TO/etc/sluice"; ln -s "$BINARY" "$TO/usr/bin/sluice"
		sed "s|/run/systemd/system|/|; s|\$DPKG_ROOT/etc|$TO/etc|" check-files >"$TO/usr/share/sluice/check-files"`,
		"TO="+dir, "BINARY="+binary)
	writeFile(t, filepath.Join(dir, "good"), twoTiers)
	writeFile(t, filepath.Join(dir, "bad"), "misspelled: 1")
	programs := standIns(t, map[string]string{"systemctl": `[ "$5" = sluice.service ] && echo "$NODE" || echo 0`})
	for _, c := range []struct{ envFile, variable, flags, want string }{
		{"", "", "", "accepted"},
		{"#SLUICE_POLICY=$PWD/bad", "$PWD/good", "", "accepted"},
		{"", "$PWD/bad", "", "rejected"},
		{`SLUICE_POLICY='$PWD/good' `, "$PWD/bad", "", "accepted"},
		{"SLUICE_POLICY=$PWD/good", "", "--policy $PWD/bad", "rejected"},
		{"SLUICE_POLICY=$PWD/bad", "", "--policy=$PWD/good", "accepted"},
	} {
		// The script's parent process stands in for the node.
		got := shell(t, dir, fmt.Sprintf(`echo "%s" >etc/sluice/env
			SLUICE_POLICY=%s sh -c 'NODE=$$ sh usr/share/sluice/check-files && echo accepted || echo rejected' node %s 3>&2`,
			c.envFile, c.variable, c.flags), "DPKG_ROOT=", "PATH="+programs+":"+os.Getenv("PATH"))
		if got != c.want+"\n" {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
