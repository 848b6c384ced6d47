package check_test

import (
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
)

// notedCommands returns what the chart's notes say to paste.
func notedCommands(t *testing.T, v chartutil.Values) string {
	t.Helper()
	rendered, err := render(v)
	if err != nil {
		t.Fatal(err)
	}
	_, after, _ := strings.Cut(rendered["sluice/templates/NOTES.txt"], "See whether all is well:\n")
	var commands strings.Builder
	for line := range strings.Lines(after) {
		if !strings.HasPrefix(line, "  ") {
			break
		}
		commands.WriteString(line)
	}
	if commands.Len() == 0 {
		t.Fatalf("the notes do not say how to look:\n%s", rendered["sluice/templates/NOTES.txt"])
	}
	return commands.String()
}

// In each branch the notes say how to look at the cluster, by commands that can be pasted as they are.
func TestNotesHaveWholeCommands(t *testing.T) {
	const status = "kubectl --namespace limits exec sluice-0 -- /sluice status"
	ownName := "  name=$(kubectl --namespace limits get secret a --output jsonpath='{.data.tls\\.crt}' | base64 --decode |\n" +
		"    openssl x509 -noout -ext subjectAltName | grep -o 'DNS:[^,]*' | head -n 1 | cut -d : -f 2)\n"
	for _, test := range []struct{ values, want string }{
		{"{}", "  " + status + "\n"},
		{"secrets: {adminTokens: {name: a}}", "  " + status + " --admin-token-file /etc/sluice/admin-tokens/tokens\n"},
		{"tls: {admin: {secret: a}}", ownName + "  " + status + " --admin-tls-ca /etc/sluice/tls-admin/tls.crt --admin-tls-name \"$name\"\n"},
		{"tls: {certManager: {enabled: true, issuer: {name: a}}}", "  " + status + " --admin-tls-ca /etc/sluice/tls-admin/tls.crt --admin-tls-name " + nodeName + "\n"},
		{"tls: {admin: {secret: a, clientCA: b}}", "  kubectl --namespace limits rollout status statefulset/sluice\n"},
	} {
		v, err := chartutil.ReadValues([]byte(test.values))
		if err != nil {
			t.Fatal(err)
		}
		if got := notedCommands(t, v); got != test.want {
			t.Errorf("%s:\n%swant\n%s", test.values, got, test.want)
		}
	}
}

// The notes say which clients reach the nodes, and which value to set for others.
func TestNotesSayWhoReachesTheNodes(t *testing.T) {
	for _, test := range []struct {
		values      string
		says, omits string
	}{
		{"{}", "Gateways reach ports 7070 and 7080 from every namespace.", "Prometheus"},
		{"config: {http: false}", "Gateways reach port 7070 from every namespace.", "7080"},
		{"networkPolicy: {gateways: [{podSelector: {}}]}", "Only these reach ports 7070 and 7080.", "every namespace"},
		{"networkPolicy: {gateways: [{podSelector: {}}]}", "\n  - podSelector: {}\n", "every namespace"},
		{"networkPolicy: {gateways: []}", "No gateway reaches ports 7070 and 7080", "every namespace"},
		{"networkPolicy: {enabled: false}", "See whether all is well", "networkPolicy"},
		{"serviceMonitor: {enabled: true}", "value networkPolicy.operators", "collector"},
		{"{serviceMonitor: {enabled: true}, networkPolicy: {operators: [{podSelector: {}}]}}", "from every namespace", "networkPolicy.operators"},
		{"{}", "The nodes' port is plain text: values tls.peer, and in a cluster that runs tls.peer.mode", "The next step"},
		{"{}", "The gateways' ports are plain text: values tls.gateways, and in a cluster that runs tls.gateways.mode", "take plain text too"},
		{"tls: {gateways: {secret: a, mode: accept}}", "names no caller that speaks it: value tls.gateways.mode=require.", "The gateways' ports are plain text"},
		{"tls: {gateways: {secret: a}}", "See whether all is well", "The gateways' ports"},
		{"tls: {peer: {secret: a, mode: accept}}", "The next step to turn TLS on: value tls.peer.mode=dial. To go back: no tls.peer.secret and no mode.", "The nodes' port is plain text"},
		{"tls: {peer: {secret: a, mode: dial}}", "The next step to turn TLS on: value tls.peer.mode=require. To go back: tls.peer.mode=accept.", "The nodes' port is plain text"},
		{"tls: {peer: {secret: a}}", "See whether all is well", "The nodes' port"},
		{"secrets: {gossipKey: {mode: accept}}", "The next step to encrypt it: value secrets.gossipKey.mode=dial. To go back: no secrets.gossipKey.name and no mode.", "=require"},
		{"secrets: {gossipKey: {mode: dial}}", "The next step to encrypt it: value secrets.gossipKey.mode=require. To go back: secrets.gossipKey.mode=accept.", "=dial"},
		{"secrets: {gossipKey: {name: ''}}", "Gossip is plain text: values secrets.gossipKey", "The next step"},
		{"secrets: {gossipKey: {mode: require}}", "See whether all is well", "Gossip"},
		{"config: {traceEndpoint: 'collector:4317'}", "value networkPolicy.extraEgress", "Prometheus"},
		{"policy: {document: {key_lookup: {url: 'http://app'}}}", "port 80 for key lookups", "WARNING"},
		{"policy: {existingConfigMap: a, lookup: {token: {name: b}}}", "WARNING: key lookups will fail", "ca_file"},
		{"policy: {existingConfigMap: a, lookup: {caSecret: b, port: 8443}}", "\n  ca_file: lookup-ca.crt\n", "WARNING"},
	} {
		values, err := chartutil.ReadValues([]byte(test.values))
		if err != nil {
			t.Fatal(err)
		}
		rendered, err := render(values)
		if err != nil {
			t.Fatalf("%s: %v", test.values, err)
		}
		notes := rendered["sluice/templates/NOTES.txt"]
		if !strings.Contains(notes, test.says) || strings.Contains(notes, test.omits) {
			t.Errorf("%s: want %q and no %q in\n%s", test.values, test.says, test.omits, notes)
		}
	}
}

func TestNotesAdviseVolumesForCalendarWindows(t *testing.T) {
	const monthly = "policy: {document: {tiers: {free: {meters: {tokens: [{limit: 9, per: calendar_month}]}}}}}\n"
	for values, want := range map[string]bool{"{}": false, monthly: true, monthly + "persistence: {enabled: true}": false} {
		v, err := chartutil.ReadValues([]byte(values))
		if err != nil {
			t.Fatal(err)
		}
		rendered, err := render(v)
		if notes := rendered["sluice/templates/NOTES.txt"]; err != nil || strings.Contains(notes, "resets their allowances") != want {
			t.Errorf("%s: %v\n%s", values, err, notes)
		}
	}
}
