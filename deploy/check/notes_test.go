package check_test

import (
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
)

// notedCommands returns what the chart's notes say to paste.
func notedCommands(t *testing.T, v common.Values) string {
	t.Helper()
	rendered, err := render(v)
	if err != nil {
		t.Fatal(err)
	}
	_, after, _ := strings.Cut(rendered["sluice/templates/NOTES.txt"], "To check the cluster's health, run:\n")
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
		v, err := common.ReadValues([]byte(withTiers(test.values)))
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
		{"{}", "Only pods in the namespace limits can connect to ports 7070 and 7080.", "Prometheus"},
		{"networkPolicy: {gateways: any}", "Pods in every namespace can connect to ports 7070 and 7080.", "Prometheus"},
		{"{}", " sluice-nodes.limits.svc:7070\n", "sluice.limits.svc:7070"},
		{"{}", " sluice.limits.svc:7080\n", "sluice-nodes.limits.svc:7080"},
		{"config: {http: false}", "Only pods in the namespace limits can connect to port 7070.", "7080"},
		{"networkPolicy: {gateways: [{namespaceSelector: {}}]}", "Only the following peers can connect to ports 7070 and 7080:", "every namespace"},
		{"networkPolicy: {gateways: [{namespaceSelector: {}}]}", "\n  - namespaceSelector: {}\n", "every namespace"},
		{"networkPolicy: {gateways: []}", "No gateway can connect to ports 7070 and 7080", "every namespace"},
		{"networkPolicy: {enabled: false}", "To check the cluster's health", "networkPolicy"},
		{"serviceMonitor: {enabled: true}", "Add Prometheus to networkPolicy.operators", "collector"},
		{"{serviceMonitor: {enabled: true}, networkPolicy: {operators: [{podSelector: {}}]}}", "in the namespace limits", "networkPolicy.operators"},
		{"{}", "Traffic between nodes is not encrypted. To turn TLS on, set tls.peer. In a running cluster, also set tls.peer.mode", "To continue"},
		{"{}", "Traffic from gateways is not encrypted. To turn TLS on, set tls.gateways. In a running cluster, also set tls.gateways.mode", "accept both TLS and plain text"},
		{"tls: {gateways: {secret: a, mode: accept}}", "lists no more plain text callers, set tls.gateways.mode=require.", "Traffic from gateways is not encrypted"},
		{"tls: {gateways: {secret: a}}", "To check the cluster's health", "from gateways"},
		{"tls: {peer: {secret: a, mode: accept}}", "To continue turning TLS on, set tls.peer.mode=dial. To go back, clear tls.peer.secret and tls.peer.mode.", "Traffic between nodes is not encrypted"},
		{"tls: {peer: {secret: a, mode: dial}}", "To continue turning TLS on, set tls.peer.mode=require. To go back, set tls.peer.mode=accept.", "Traffic between nodes is not encrypted"},
		{"tls: {peer: {secret: a}}", "To check the cluster's health", "tls.peer"},
		{"secrets: {gossipKey: {mode: accept}}", "To continue turning encryption on, set secrets.gossipKey.mode=dial. To go back, clear secrets.gossipKey.name and secrets.gossipKey.mode.", "=require"},
		{"secrets: {gossipKey: {mode: dial}}", "To continue turning encryption on, set secrets.gossipKey.mode=require. To go back, set secrets.gossipKey.mode=accept.", "=dial"},
		{"secrets: {gossipKey: {name: ''}}", "Gossip is not encrypted. To encrypt it, set secrets.gossipKey", "To continue"},
		{"secrets: {gossipKey: {mode: require}}", "To check the cluster's health", "Gossip"},
		{"config: {traceEndpoint: 'collector:4317'}", "Add a rule to networkPolicy.extraEgress", "Prometheus"},
		{"policy: {document: {key_lookup: {url: 'http://app'}}}", "port 80 for key lookups", "WARNING"},
		{"policy: {document: {key_lookup: {url: 'http://app', changes_url: 'http://app:81'}}}", "port 81 for the feed", "WARNING"},
		{"policy: {existingConfigMap: a, lookup: {token: {name: b}}}", "WARNING: key lookups will fail", "ca_file"},
		{"policy: {existingConfigMap: a, lookup: {caSecret: b, port: 8443}}", "\n  ca_file: lookup-ca.crt\n", "WARNING"},
	} {
		values, err := common.ReadValues([]byte(withTiers(test.values)))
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
		v, err := common.ReadValues([]byte(values))
		if err != nil {
			t.Fatal(err)
		}
		rendered, err := render(v)
		if notes := rendered["sluice/templates/NOTES.txt"]; err != nil || strings.Contains(notes, "their quotas reset") != want {
			t.Errorf("%s: %v\n%s", values, err, notes)
		}
	}
}
